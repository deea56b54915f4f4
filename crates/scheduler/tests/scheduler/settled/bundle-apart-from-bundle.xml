<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-enable-startup-probes" name="enable-startup-probes" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="2" uname="n2" />
   <node id="3" uname="n3" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <bundle id="b0">
    <docker image="x" replicas="1" />
   </bundle>
   <bundle id="b3">
    <docker image="x" replicas="2" promoted-max="1" />
    <network control-port="9999" />
    <primitive id="c3in" class="ocf" provider="pacemaker" type="Stateful" />
   </bundle>
  </resources>
  <constraints>
   <rsc_colocation id="col-8" score="-INFINITY" rsc="b3" with-rsc="b0" />
   <rsc_location id="loc-10" rsc="b3" role="Slave" score="INFINITY" node="n3" />
  </constraints>
 </configuration>
 <status>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="1:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b3-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b3-docker-0_last_0" operation="start" transition-key="25:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="b4996f2be929b656addf9c67feea4e3f" />
      <lrm_rsc_op id="b3-docker-0_monitor_60000" operation="monitor" transition-key="26:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="499bd001b32c54493aeb877e643682eb" />
     </lrm_resource>
     <lrm_resource id="b3-0" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="b3-0_last_0" operation="start" transition-key="21:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="5c18bb6b69831b01eefe5d1325845f9e" />
      <lrm_rsc_op id="b3-0_monitor_30000" operation="monitor" transition-key="22:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="1d6728db859dc071d31b727db83dfb14" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="start" transition-key="2:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
      <lrm_rsc_op id="b0-docker-0_monitor_60000" operation="monitor" transition-key="3:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="41066d3d35e1b297cb8cd860063da359" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="b3-0" uname="b3-0" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="b3-0">
    <lrm_resources>
     <lrm_resource id="c3in:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c3in_last_0" operation="start" transition-key="31:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
