<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
  </nodes>
  <resources>
   <primitive id="p0" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
     <op id="p0-monitor-10s" name="monitor" interval="10s" />
    </operations>
   </primitive>
  </resources>
  <constraints />
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="5" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="p0_last_failure_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="5" op-status="0" interval="0" last-rc-change="1699999970" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="p0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="p0_last_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="9" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="p0_last_failure_0" operation="start" transition-key="1:2:0:x" call-id="2" rc-code="9" op-status="0" interval="0" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
