<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2">
    <instance_attributes id="set-2">
     <nvpair id="set-2-a" name="a" value="1" />
    </instance_attributes>
   </node>
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <bundle id="b0">
    <docker image="x" replicas="3" />
    <network control-port="9999" />
    <primitive id="c0in" class="ocf" provider="pacemaker" type="Dummy" />
   </bundle>
   <primitive id="r1" class="ocf" provider="pacemaker" type="remote">
    <instance_attributes id="set-4">
     <nvpair id="set-4-reconnect_interval" name="reconnect_interval" value="60s" />
    </instance_attributes>
   </primitive>
  </resources>
  <constraints>
   <rsc_location id="loc-5" rsc="r1">
    <rule id="loc-5-r" score="100">
     <date_expression id="loc-5-r-0" operation="in_range" end="2023-12-24 12:00:00Z" />
     <expression id="loc-5-r-1" attribute="a" operation="lte" value="2" type="string" />
    </rule>
   </rsc_location>
   <rsc_colocation id="col-7" score="100" rsc="r1" with-rsc="b0" />
   <rsc_location id="loc-8" rsc="b0" score="-100" node="n2" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="1:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="start" transition-key="27:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a97d87d1fc7000e9aa1170f821440ce3" />
      <lrm_rsc_op id="b0-docker-0_monitor_60000" operation="monitor" transition-key="28:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="8d657652002b4e4a0dc56d89c35fa40a" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="63ff209c592ab084c3c808db031c75a2" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="053bedca33230e7627ac6bbc31a6f1b8" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="start" transition-key="40:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="1dbaa1569a09b2a43b8d2b8037a48749" />
     </lrm_resource>
     <lrm_resource id="b0-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b0-0_last_0" operation="start" transition-key="21:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
      <lrm_rsc_op id="b0-0_monitor_30000" operation="monitor" transition-key="22:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="d2d136cd51def3623c58548ea3c98d37" />
     </lrm_resource>
     <lrm_resource id="b0-1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b0-1_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="1dce1ab553eca0988bc4748f554e8de1" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="20:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a97d87d1fc7000e9aa1170f821440ce3" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="monitor" transition-key="12:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="63ff209c592ab084c3c808db031c75a2" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="14:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="053bedca33230e7627ac6bbc31a6f1b8" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="1dbaa1569a09b2a43b8d2b8037a48749" />
     </lrm_resource>
     <lrm_resource id="b0-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b0-0_last_0" operation="monitor" transition-key="11:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="bc31fa28204fb25cb8cda1b7a200fd7d" />
     </lrm_resource>
     <lrm_resource id="b0-1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b0-1_last_0" operation="start" transition-key="12:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="1dce1ab553eca0988bc4748f554e8de1" />
      <lrm_rsc_op id="b0-1_monitor_30000" operation="monitor" transition-key="13:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="edd75cfe92c4bf1ea32ba1cd0ab28a23" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="r1" uname="r1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="r1">
    <lrm_resources>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="17:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a97d87d1fc7000e9aa1170f821440ce3" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="start" transition-key="18:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="63ff209c592ab084c3c808db031c75a2" />
      <lrm_rsc_op id="b0-docker-1_monitor_60000" operation="monitor" transition-key="19:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="c27cefc8f8bb466a238ef1d6db10334b" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="19:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="053bedca33230e7627ac6bbc31a6f1b8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b0-0" uname="b0-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b0-0">
    <lrm_resources>
     <lrm_resource id="c0in:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0in_last_0" operation="start" transition-key="33:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0in:0_last_0" operation="stop" transition-key="1:3:0:x" call-id="3" rc-code="9" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0in:0_last_failure_0" operation="stop" transition-key="1:3:0:x" call-id="3" rc-code="9" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b0-1" uname="b0-1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b0-1">
    <lrm_resources>
     <lrm_resource id="c0in:1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0in_last_0" operation="start" transition-key="26:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
