<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="3" uname="n3" />
  </nodes>
  <resources>
   <clone id="c0">
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
  </resources>
  <constraints>
   <rsc_ticket id="tick-8" ticket="T" rsc="c0" loss-policy="freeze" />
  </constraints>
 </configuration>
 <status>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0p:0_last_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="4" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0p:0_last_failure_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="4" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="3">
    <instance_attributes id="status-3">
     <nvpair id="status-3-shutdown" name="shutdown" value="1699999990" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
 </status>
</cib>
