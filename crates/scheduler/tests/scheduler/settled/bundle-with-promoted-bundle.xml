<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
  </nodes>
  <resources>
   <bundle id="b1">
    <docker image="x" replicas="3" />
    <network control-port="9999" />
    <primitive id="c1in" class="ocf" provider="pacemaker" type="Dummy">
     <meta_attributes id="set-3">
      <nvpair id="set-3-target-role" name="target-role" value="Stopped" />
     </meta_attributes>
    </primitive>
   </bundle>
   <bundle id="b2">
    <docker image="x" replicas="1" promoted-max="1" />
    <network control-port="9999" ip-range-start="10.0.2.1" />
    <primitive id="c2in" class="ocf" provider="pacemaker" type="Stateful" />
   </bundle>
  </resources>
  <constraints>
   <rsc_location id="in-5" rsc="b1" score="100" node="n1" />
   <rsc_location id="in-6" rsc="b2" score="0" node="n1" />
   <rsc_colocation id="col-10" score="INFINITY" rsc="b1" with-rsc="b2" with-rsc-role="Master" influence="false" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="start" transition-key="44:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ef47e934fbabc93370113ea57eb57622" />
      <lrm_rsc_op id="b1-docker-0_monitor_60000" operation="monitor" transition-key="45:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="20958ed225f2af16bed940d76936e16c" />
     </lrm_resource>
     <lrm_resource id="b1-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-1_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="84dd6e6c7ddc02265878bd860230f0c8" />
     </lrm_resource>
     <lrm_resource id="b1-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-2_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a0fbe46e7e290a391cbf5188d872b47a" />
     </lrm_resource>
     <lrm_resource id="b2-ip-10.0.2.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b2-ip-10.0.2.1_last_0" operation="start" transition-key="54:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="dd816a25b75443c3d1868d5eee2cb07d" />
      <lrm_rsc_op id="b2-ip-10.0.2.1_monitor_60000" operation="monitor" transition-key="55:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="913dcb35235e8aa39f6adf5aa84547b9" />
     </lrm_resource>
     <lrm_resource id="b2-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b2-docker-0_last_0" operation="start" transition-key="58:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="400892523fb72896b837aed55ec57498" />
      <lrm_rsc_op id="b2-docker-0_monitor_60000" operation="monitor" transition-key="59:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="ce2e90f54515e82566201b81bd518902" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="start" transition-key="38:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
      <lrm_rsc_op id="b1-0_monitor_30000" operation="monitor" transition-key="39:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="d2d136cd51def3623c58548ea3c98d37" />
     </lrm_resource>
     <lrm_resource id="b2-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b2-0_last_0" operation="start" transition-key="56:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="142f212cfbac9fe4edc65284722d868f" />
      <lrm_rsc_op id="b2-0_monitor_30000" operation="monitor" transition-key="57:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="58d5e7183482556cbebd478ecaf13204" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b2-0" uname="b2-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b2-0">
    <lrm_resources>
     <lrm_resource id="c2in:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c2in_last_0" operation="start" transition-key="64:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b1-0" uname="b1-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b1-0">
    <lrm_resources>
     <lrm_resource id="c1in:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1in_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
