<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
   <node id="3" uname="n3" />
  </nodes>
  <resources>
   <bundle id="b1">
    <docker image="x" replicas="3" />
    <network control-port="9999" />
    <primitive id="c1in" class="ocf" provider="pacemaker" type="Dummy">
     <instance_attributes id="of-c1in-instance_attributes">
      <nvpair id="of-c1in-instance_attributes-fake-x" name="fake" value="changed" />
     </instance_attributes>
    </primitive>
   </bundle>
  </resources>
  <constraints>
      </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="start" transition-key="28:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ef47e934fbabc93370113ea57eb57622" />
      <lrm_rsc_op id="b1-docker-0_monitor_60000" operation="monitor" transition-key="29:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="20958ed225f2af16bed940d76936e16c" />
     </lrm_resource>
     <lrm_resource id="b1-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-1_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="84dd6e6c7ddc02265878bd860230f0c8" />
     </lrm_resource>
     <lrm_resource id="b1-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-2_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a0fbe46e7e290a391cbf5188d872b47a" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="start" transition-key="22:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
      <lrm_rsc_op id="b1-0_monitor_30000" operation="monitor" transition-key="23:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="d2d136cd51def3623c58548ea3c98d37" />
     </lrm_resource>
     <lrm_resource id="b1-1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-1_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="5c18bb6b69831b01eefe5d1325845f9e" />
     </lrm_resource>
     <lrm_resource id="b1-2" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-2_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="0bcc50652c59a6fe2c9933d36c760f8b" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ef47e934fbabc93370113ea57eb57622" />
     </lrm_resource>
     <lrm_resource id="b1-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-1_last_0" operation="stop" transition-key="8:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="84dd6e6c7ddc02265878bd860230f0c8" />
      <lrm_rsc_op id="b1-docker-1_monitor_60000" operation="monitor" transition-key="31:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="f67623489735e20f5b19e53652ae978c" />
     </lrm_resource>
     <lrm_resource id="b1-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-2_last_0" operation="monitor" transition-key="13:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a0fbe46e7e290a391cbf5188d872b47a" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
     </lrm_resource>
     <lrm_resource id="b1-1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-1_monitor_30000" operation="monitor" transition-key="25:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="1d6728db859dc071d31b727db83dfb14" />
      <lrm_rsc_op id="b1-1_last_0" operation="stop" transition-key="1:4:0:x" call-id="4" rc-code="4" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="b1-1_last_failure_0" operation="stop" transition-key="1:4:0:x" call-id="4" rc-code="4" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b1-2" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-2_last_0" operation="monitor" transition-key="14:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="0bcc50652c59a6fe2c9933d36c760f8b" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="2">
    <instance_attributes id="status-2">
     <nvpair id="status-2-fail-count-b1-1.stop_0" name="fail-count-b1-1#stop_0" value="INFINITY" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ef47e934fbabc93370113ea57eb57622" />
     </lrm_resource>
     <lrm_resource id="b1-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-1_last_0" operation="monitor" transition-key="18:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="84dd6e6c7ddc02265878bd860230f0c8" />
     </lrm_resource>
     <lrm_resource id="b1-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-2_last_0" operation="start" transition-key="32:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a0fbe46e7e290a391cbf5188d872b47a" />
      <lrm_rsc_op id="b1-docker-2_monitor_60000" operation="monitor" transition-key="33:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="effeda4fd945e83a85a98b93afd2ab59" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="monitor" transition-key="17:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
     </lrm_resource>
     <lrm_resource id="b1-1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-1_last_0" operation="monitor" transition-key="19:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="5c18bb6b69831b01eefe5d1325845f9e" />
     </lrm_resource>
     <lrm_resource id="b1-2" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-2_last_0" operation="start" transition-key="26:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="0bcc50652c59a6fe2c9933d36c760f8b" />
      <lrm_rsc_op id="b1-2_monitor_30000" operation="monitor" transition-key="27:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="ca0c151fd8982f9f71e7f9d90bc96568" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b1-0" uname="b1-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b1-0">
    <lrm_resources>
     <lrm_resource id="c1in:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1in_last_0" operation="start" transition-key="9:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="45ec96a0cf251f4c8f72524c4221fa82" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b1-1" uname="b1-1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b1-1">
    <lrm_resources>
     <lrm_resource id="c1in:1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1in_last_0" operation="start" transition-key="40:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b1-2" uname="b1-2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b1-2">
    <lrm_resources>
     <lrm_resource id="c1in:2" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1in_last_0" operation="start" transition-key="10:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="45ec96a0cf251f4c8f72524c4221fa82" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
