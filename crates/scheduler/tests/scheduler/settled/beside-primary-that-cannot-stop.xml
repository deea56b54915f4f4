<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="2" uname="n2" />
  </nodes>
  <resources>
   <group id="g0">
    <primitive id="g0m0" class="ocf" provider="pacemaker" type="Dummy" />
   </group>
   <primitive id="p1" class="ocf" provider="pacemaker" type="Dummy" />
   <primitive id="p2" class="ocf" provider="pacemaker" type="Dummy" />
  </resources>
  <constraints>
   <rsc_colocation id="col-5" score="INFINITY" rsc="tagged" with-rsc="p1" node-attribute="a" />
   <rsc_ticket id="tick-6" ticket="T" rsc="p2" loss-policy="fence" />
   <rsc_order id="ord-8" kind="Mandatory" first="p2" then="p1" then-action="stop" symmetrical="false" />
  </constraints>
  <tags>
   <tag id="tagged">
    <obj_ref id="g0" />
    <obj_ref id="p1" />
   </tag>
  </tags>
 </configuration>
 <status>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="g0m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g0m0_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="p2" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p2_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="p1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p1_last_0" operation="start" transition-key="19:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
