<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-symmetric-cluster" name="symmetric-cluster" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <bundle id="b1">
    <docker image="x" replicas="1" />
    <network control-port="9999" ip-range-start="10.0.1.1" />
    <primitive id="c1in" class="ocf" provider="pacemaker" type="Dummy" />
   </bundle>
  </resources>
  <constraints>
   <rsc_location id="in-5" rsc="b1" score="0" node="n2" />
  </constraints>
  <rsc_defaults>
   <meta_attributes id="set-7">
    <nvpair id="set-7-migration-threshold" name="migration-threshold" value="1" />
   </meta_attributes>
  </rsc_defaults>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="b1-ip-10.0.1.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b1-ip-10.0.1.1_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="c8708a77b67f6337e82d6d23990024c6" />
     </lrm_resource>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ae87f0b9e006e3a7203971d1e12adc0f" />
     </lrm_resource>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="323eabb6039a228811402b2c999d9186" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="b1-ip-10.0.1.1" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="b1-ip-10.0.1.1_last_0" operation="stop" transition-key="7:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="c8708a77b67f6337e82d6d23990024c6" />
      <lrm_rsc_op id="b1-ip-10.0.1.1_monitor_60000" operation="monitor" transition-key="13:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="d2a1435f2b99284e25eee66939cd6ccf" />
     </lrm_resource>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="stop" transition-key="4:-1:0:x" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="ae87f0b9e006e3a7203971d1e12adc0f" />
      <lrm_rsc_op id="b1-docker-0_monitor_60000" operation="monitor" transition-key="17:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="d3028277e0f0bc6a0e7986be8fcb3f47" />
     </lrm_resource>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b1-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b1-0_last_0" operation="stop" transition-key="8:-1:0:x" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="323eabb6039a228811402b2c999d9186" />
      <lrm_rsc_op id="b1-0_monitor_30000" operation="monitor" transition-key="15:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="2e4a69e17a08c6b3410ecd2408cd94e2" />
      <lrm_rsc_op id="b1-0_last_failure_0" operation="monitor" transition-key="1:4:0:x" call-id="4" rc-code="4" op-status="0" interval="30000" last-rc-change="1699999900" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="2">
    <instance_attributes id="status-2">
     <nvpair id="status-2-fail-count-b1-0.monitor_30000" name="fail-count-b1-0#monitor_30000" value="1" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
  <node_state id="b1-0" uname="b1-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b1-0">
    <lrm_resources>
     <lrm_resource id="c1in:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c1in_last_0" operation="start" transition-key="22:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
