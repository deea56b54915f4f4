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
   <primitive id="r0" class="ocf" provider="pacemaker" type="remote">
    <instance_attributes id="set-2">
     <nvpair id="set-2-reconnect_interval" name="reconnect_interval" value="60s" />
    </instance_attributes>
   </primitive>
  </resources>
  <constraints />
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="r0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r0_last_0" operation="stop" transition-key="1:5:0:x" call-id="5" rc-code="5" op-status="0" interval="0" last-rc-change="1699999990" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="r0_last_failure_0" operation="stop" transition-key="1:5:0:x" call-id="5" rc-code="5" op-status="0" interval="0" last-rc-change="1699999990" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
