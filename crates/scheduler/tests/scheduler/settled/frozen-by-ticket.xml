<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
  </nodes>
  <resources>
   <group id="g0">
    <primitive id="g0m0" class="ocf" provider="pacemaker" type="Dummy">
     <operations>
      <op id="g0m0-monitor-10s" name="monitor" interval="10s" on-fail="block" />
     </operations>
    </primitive>
   </group>
  </resources>
  <constraints>
   <rsc_ticket id="tick-13" ticket="T" rsc="g0" loss-policy="freeze" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="g0m0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="g0m0_last_0" operation="monitor" transition-key="1:-1:7:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
