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
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
   <clone id="c1">
    <meta_attributes id="set-4">
     <nvpair id="set-4-interleave" name="interleave" value="true" />
    </meta_attributes>
    <primitive id="c1p" class="ocf" provider="pacemaker" type="Dummy" />
   </clone>
  </resources>
  <constraints>
   <rsc_order id="ord-5" first="c1" then="c0" then-action="stop" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="stop" transition-key="6:-1:0:x" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1p_last_0" operation="stop" transition-key="32:-1:0:x" call-id="-1" rc-code="193" op-status="-1" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c1p:0_last_0" operation="stop" transition-key="1:0:0:x" call-id="0" rc-code="1" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c1p:0_last_failure_0" operation="stop" transition-key="1:0:0:x" call-id="0" rc-code="1" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
