<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
   <node id="3" uname="n3" />
   <node id="4" uname="n4" />
  </nodes>
  <resources>
   <clone id="c0">
    <meta_attributes id="set-4">
     <nvpair id="set-4-interleave" name="interleave" value="true" />
    </meta_attributes>
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Dummy" />
   </clone>
   <clone id="c1">
    <meta_attributes id="set-5">
     <nvpair id="set-5-globally-unique" name="globally-unique" value="true" />
     <nvpair id="set-5-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c1p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
  </resources>
  <constraints>
   <rsc_order id="ord-6" first="c0" then="c1" then-action="demote" />
   <rsc_ticket id="tick-7" ticket="T" rsc="c0" loss-policy="stop" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:0_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:1_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:2_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:3" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:3_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="8:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:0_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:1_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:2_last_0" operation="monitor" transition-key="11:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:3" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:3_last_0" operation="monitor" transition-key="12:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="14:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:0_last_0" operation="monitor" transition-key="15:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:1_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:2_last_0" operation="monitor" transition-key="17:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:3" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:3_last_0" operation="monitor" transition-key="18:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="4">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="20:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:0_last_0" operation="monitor" transition-key="21:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:1_last_0" operation="monitor" transition-key="22:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:2" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:2_last_0" operation="monitor" transition-key="23:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:3" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p:3_last_0" operation="monitor" transition-key="24:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
