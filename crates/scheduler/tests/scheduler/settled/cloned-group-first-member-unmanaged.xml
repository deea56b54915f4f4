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
   <clone id="c0">
    <group id="cg0">
     <primitive id="c0m0" class="ocf" provider="pacemaker" type="Stateful">
      <meta_attributes id="set-6">
       <nvpair id="set-6-migration-threshold" name="migration-threshold" value="1" />
       <nvpair id="set-6-maintenance-x" name="maintenance" value="true" />
      </meta_attributes>
     </primitive>
     <primitive id="c0m1" class="ocf" provider="pacemaker" type="Stateful" />
    </group>
   </clone>
  </resources>
  <constraints />
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="29:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c0m0:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0m0_last_0" operation="start" transition-key="55:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c0m1:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0m1_last_0" operation="stop" transition-key="14:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-fail-count-c0m0.monitor_10000" name="fail-count-c0m0#monitor_10000" value="1" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
 </status>
</cib>
