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
   <clone id="c0">
    <meta_attributes id="set-2">
     <nvpair id="set-2-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Stateful">
     <operations>
      <op id="c0p-monitor-11s" name="monitor" interval="11s" role="Master" />
     </operations>
    </primitive>
   </clone>
  </resources>
  <constraints>
      </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="9" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="191" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="c0p_monitor_11000" operation="monitor" transition-key="11:-1:8:x" call-id="2" rc-code="8" op-status="0" interval="11000" last-rc-change="1700000001" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
