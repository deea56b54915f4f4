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
   <primitive id="vm0" class="ocf" provider="pacemaker" type="Dummy">
    <meta_attributes id="set-7">
     <nvpair id="set-7-remote-node" name="remote-node" value="guest0" />
    </meta_attributes>
   </primitive>
   <group id="g1">
    <primitive id="g1m0" class="ocf" provider="pacemaker" type="Dummy" />
    <primitive id="g1m1" class="ocf" provider="pacemaker" type="Dummy">
     <meta_attributes id="set-9">
      <nvpair id="set-9-critical" name="critical" value="false" />
     </meta_attributes>
    </primitive>
   </group>
  </resources>
  <constraints>
   <rsc_location id="loc-10" rsc="vm0" score="INFINITY" node="n2" />
   <rsc_colocation id="col-11" score="100" rsc="vm0" with-rsc="g1" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="stop" transition-key="6:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="vm0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm0_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m0_last_0" operation="start" transition-key="11:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m1_last_0" operation="start" transition-key="14:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest0_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="vm0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm0_last_0" operation="start" transition-key="17:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m0_last_0" operation="stop" transition-key="10:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m1_last_0" operation="stop" transition-key="13:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest0_last_0" operation="start" transition-key="26:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="guest0_monitor_30000" operation="monitor" transition-key="27:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="02a5bcf940fc8d3239701acb11438d6a" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="7:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="vm0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm0_last_0" operation="monitor" transition-key="12:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m0_last_0" operation="monitor" transition-key="13:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m1_last_0" operation="monitor" transition-key="14:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest0_last_0" operation="monitor" transition-key="15:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="guest0" uname="guest0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="guest0">
    <lrm_resources>
     <lrm_resource id="g1m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m0_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g1m1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g1m1_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
