<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <group id="g0">
    <primitive id="g0m0" class="ocf" provider="pacemaker" type="Dummy" />
    <primitive id="g0m1" class="ocf" provider="pacemaker" type="Dummy">
     <meta_attributes id="set-4">
      <nvpair id="set-4-maintenance-x" name="maintenance" value="true" />
     </meta_attributes>
    </primitive>
    <primitive id="g0m2" class="ocf" provider="pacemaker" type="Dummy" />
   </group>
  </resources>
  <constraints>
      </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="13:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g0m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g0m0_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g0m1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g0m1_last_0" operation="start" transition-key="16:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="g0m2" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g0m2_last_0" operation="stop" transition-key="12:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
