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
   <primitive id="vm0" class="ocf" provider="pacemaker" type="Dummy">
    <meta_attributes id="set-5">
     <nvpair id="set-5-remote-node" name="remote-node" value="guest0" />
    </meta_attributes>
   </primitive>
   <clone id="c1">
    <meta_attributes id="set-6">
     <nvpair id="set-6-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c1p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
   <clone id="c2">
    <group id="cg2">
     <primitive id="c2m0" class="ocf" provider="pacemaker" type="Dummy" />
    </group>
   </clone>
  </resources>
  <constraints>
   <rsc_colocation id="sets-10" score="-INFINITY">
    <resource_set id="sets-10-0" sequential="false">
     <resource_ref id="vm0" />
     <resource_ref id="c1" />
    </resource_set>
    <resource_set id="sets-10-1">
     <resource_ref id="c2" />
    </resource_set>
   </rsc_colocation>
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="vm0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm0_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c2m0:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c2m0_last_0" operation="start" transition-key="31:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c2m0:0_last_0" operation="stop" transition-key="1:4:0:x" call-id="4" rc-code="5" op-status="0" interval="0" last-rc-change="1699999990" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest0_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-master-c1p" name="master-c1p" value="10" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
 </status>
</cib>
