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
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <bundle id="b0">
    <meta_attributes id="set-5">
     <nvpair id="set-5-is-managed" name="is-managed" value="false" />
    </meta_attributes>
    <docker image="x" replicas="3" replicas-per-host="2" />
   </bundle>
   <primitive id="r1" class="ocf" provider="pacemaker" type="remote" />
   <clone id="c2">
    <meta_attributes id="set-6">
     <nvpair id="set-6-interleave" name="interleave" value="true" />
    </meta_attributes>
    <group id="cg2">
     <primitive id="c2m1" class="ocf" provider="pacemaker" type="Dummy" />
    </group>
   </clone>
  </resources>
  <constraints>
   <rsc_order id="sets-12">
    <resource_set id="sets-12-0" sequential="false">
     <resource_ref id="b0" />
     <resource_ref id="r1" />
    </resource_set>
    <resource_set id="sets-12-1">
     <resource_ref id="c2" />
    </resource_set>
   </rsc_order>
   <rsc_colocation id="col-13" score="INFINITY" rsc="r1" with-rsc="c2" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="monitor" transition-key="1:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="2:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="monitor" transition-key="3:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="start" transition-key="32:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c2m1:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c2m1_last_0" operation="monitor" transition-key="7:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="27:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="9:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="monitor" transition-key="10:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="11:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="r1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="r1_last_0" operation="monitor" transition-key="12:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c2m1:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c2m1_last_0" operation="monitor" transition-key="14:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="r1" uname="r1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="r1">
    <lrm_resources>
     <lrm_resource id="c2m1:0" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c2m1_last_0" operation="monitor" transition-key="26:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b0-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-0_last_0" operation="monitor" transition-key="22:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-1_last_0" operation="monitor" transition-key="23:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
     <lrm_resource id="b0-docker-2" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b0-docker-2_last_0" operation="monitor" transition-key="24:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
