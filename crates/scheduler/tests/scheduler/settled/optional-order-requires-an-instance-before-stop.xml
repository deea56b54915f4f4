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
   <clone id="c0">
    <meta_attributes id="set-3">
     <nvpair id="set-3-globally-unique" name="globally-unique" value="true" />
    </meta_attributes>
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
   <primitive id="r2" class="ocf" provider="pacemaker" type="remote" />
  </resources>
  <constraints>
   <rsc_order id="ord-5" kind="Optional" first="c0" then="r2" then-action="stop" require-all="false" />
  </constraints>
  <rsc_defaults>
      </rsc_defaults>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p:0_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c0p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p:1_last_0" operation="stop" transition-key="6:-1:0:x" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r2" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r2_last_0" operation="start" transition-key="33:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-shutdown" name="shutdown" value="1699999990" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
  <node_state id="r2" uname="r2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="r2">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p:0_last_0" operation="stop" transition-key="4:-1:0:x" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0p:0_last_failure_0" operation="start" transition-key="1:4:0:x" call-id="4" rc-code="3" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c0p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p:1_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
