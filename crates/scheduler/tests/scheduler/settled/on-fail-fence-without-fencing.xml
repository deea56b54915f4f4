<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="2" uname="n2" />
   <node id="3" uname="n3">
    <instance_attributes id="set-3">
     <nvpair id="set-3-maintenance-x" name="maintenance" value="true" />
    </instance_attributes>
   </node>
  </nodes>
  <resources>
   <clone id="c1">
    <group id="cg1">
     <primitive id="c1m0" class="ocf" provider="pacemaker" type="Dummy">
      <operations>
       <op id="c1m0-stop-0" name="stop" interval="0" on-fail="fence" />
      </operations>
     </primitive>
    </group>
   </clone>
  </resources>
  <constraints>
      </constraints>
 </configuration>
 <status>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="c1m0:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1m0_last_0" operation="stop" transition-key="24:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="c1m0:1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1m0_last_0" operation="start" transition-key="31:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c1m0:1_last_0" operation="stop" transition-key="1:3:0:x" call-id="3" rc-code="1" op-status="4" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c1m0:1_last_failure_0" operation="stop" transition-key="1:3:0:x" call-id="3" rc-code="1" op-status="4" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
