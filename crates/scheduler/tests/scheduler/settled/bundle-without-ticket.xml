<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
   <node id="3" uname="n3" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <bundle id="b0">
    <docker image="x" replicas="1" />
    <network control-port="9999" ip-range-start="10.0.0.1" />
    <primitive id="c0in" class="ocf" provider="pacemaker" type="Dummy" />
   </bundle>
   <group id="g2">
    <primitive id="g2m0" class="ocf" provider="pacemaker" type="Dummy" />
   </group>
   <primitive id="r3" class="ocf" provider="pacemaker" type="remote" />
  </resources>
  <constraints>
   <rsc_ticket id="tick-8" ticket="T" rsc="b0" loss-policy="stop" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="33:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-ip-10.0.0.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b0-ip-10.0.0.1_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a171f570632907ddcb3a654a73f9b62a" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ce290d008cc323899be6f7aef9c57559" />
     </lrm_resource>
     <lrm_resource id="g2m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g2m0_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r3" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r3_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="8:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-ip-10.0.0.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b0-ip-10.0.0.1_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a171f570632907ddcb3a654a73f9b62a" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ce290d008cc323899be6f7aef9c57559" />
     </lrm_resource>
     <lrm_resource id="g2m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g2m0_last_0" operation="monitor" transition-key="13:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r3" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r3_last_0" operation="start" transition-key="62:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="15:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-ip-10.0.0.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b0-ip-10.0.0.1_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a171f570632907ddcb3a654a73f9b62a" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="17:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ce290d008cc323899be6f7aef9c57559" />
     </lrm_resource>
     <lrm_resource id="g2m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g2m0_last_0" operation="start" transition-key="57:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r3" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r3_last_0" operation="monitor" transition-key="21:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="r3" uname="r3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="r3">
    <lrm_resources>
     <lrm_resource id="b0-ip-10.0.0.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b0-ip-10.0.0.1_last_0" operation="monitor" transition-key="29:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="a171f570632907ddcb3a654a73f9b62a" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="30:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ce290d008cc323899be6f7aef9c57559" />
     </lrm_resource>
     <lrm_resource id="g2m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g2m0_last_0" operation="monitor" transition-key="32:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
