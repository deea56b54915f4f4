<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="0" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-no-quorum-policy" name="no-quorum-policy" value="demote" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <clone id="c3">
    <meta_attributes id="set-4">
     <nvpair id="set-4-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c3p" class="ocf" provider="pacemaker" type="Stateful">
     <meta_attributes id="set-5">
      <nvpair id="set-5-requires" name="requires" value="nothing" />
     </meta_attributes>
     <operations>
      <op id="c3p-monitor-11s" name="monitor" interval="11s" role="Master" />
     </operations>
    </primitive>
   </clone>
  </resources>
  <constraints>
   <rsc_location id="in-10" rsc="c3" score="100" node="n1" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="1:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c3p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c3p_last_0" operation="promote" transition-key="24:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c3p_monitor_11000" operation="monitor" transition-key="25:-1:8:x" call-id="4" rc-code="8" op-status="0" interval="11000" last-rc-change="1700000001" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-master-c3p" name="master-c3p" value="1000000" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
 </status>
</cib>
