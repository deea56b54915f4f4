<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-symmetric-cluster" name="symmetric-cluster" value="false" />
    <nvpair id="set-1-have-watchdog" name="have-watchdog" value="true" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="4" uname="n4" />
  </nodes>
  <resources>
   <primitive id="p0" class="ocf" provider="pacemaker" type="Dummy" />
   <clone id="c1">
    <meta_attributes id="set-7">
     <nvpair id="set-7-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c1p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
  </resources>
  <constraints>
   <rsc_location id="in-9" rsc="c1" score="0" node="n4" />
   <rsc_order id="ord-10" first="p0" then="c1" then-action="start" symmetrical="false" />
   <rsc_order id="ord-11" first="p0" then="c1" />
   <rsc_location id="loc-12" rsc="c1" role="Master" score="500" node="n4" />
  </constraints>
 </configuration>
 <status>
  <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="4">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p_last_0" operation="promote" transition-key="15:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
