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
   <bundle id="b2">
    <docker image="x" replicas="1" promoted-max="1" />
    <network control-port="9999" ip-range-start="10.0.2.1" />
   </bundle>
  </resources>
  <constraints>
      </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="b2-ip-10.0.2.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b2-ip-10.0.2.1_monitor_60000" operation="monitor" transition-key="13:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="913dcb35235e8aa39f6adf5aa84547b9" />
      <lrm_rsc_op id="b2-ip-10.0.2.1_last_0" operation="stop" transition-key="1:4:0:x" call-id="4" rc-code="1" op-status="0" interval="0" last-rc-change="1699999990" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="b2-ip-10.0.2.1_last_failure_0" operation="stop" transition-key="1:4:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1699999990" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b2-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b2-docker-0_last_0" operation="stop" transition-key="10:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="400892523fb72896b837aed55ec57498" />
      <lrm_rsc_op id="b2-docker-0_monitor_60000" operation="monitor" transition-key="17:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="ce2e90f54515e82566201b81bd518902" />
     </lrm_resource>
     <lrm_resource id="b2-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b2-0_last_0" operation="stop" transition-key="9:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="142f212cfbac9fe4edc65284722d868f" />
      <lrm_rsc_op id="b2-0_monitor_30000" operation="monitor" transition-key="15:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="58d5e7183482556cbebd478ecaf13204" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-shutdown" name="shutdown" value="1699999990" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
  <node_state id="b2-0" uname="b2-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b2-0">
    <lrm_resources>
          </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
