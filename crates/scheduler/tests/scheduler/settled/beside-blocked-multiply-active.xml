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
  </nodes>
  <resources>
   <primitive id="p0" class="ocf" provider="pacemaker" type="Dummy">
    <meta_attributes id="set-5">
     <nvpair id="set-5-multiple-active" name="multiple-active" value="block" />
    </meta_attributes>
   </primitive>
   <primitive id="r1" class="ocf" provider="pacemaker" type="remote" />
  </resources>
  <constraints>
   <rsc_colocation id="col-10" score="500" rsc="r1" with-rsc="p0" influence="false" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="p0_last_failure_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="r1_migrate_from_0" operation="migrate_from" transition-key="20:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" migrate_source="n2" migrate_target="n1" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="start" transition-key="24:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="stop" transition-key="16:-1:0:x" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="r1_migrate_to_0" operation="migrate_to" transition-key="19:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" migrate_source="n2" migrate_target="n1" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="r1" uname="r1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="r1">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
