<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options" />
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <clone id="c1">
    <meta_attributes id="set-3">
     <nvpair id="set-3-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c1p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
   <bundle id="b2">
    <docker image="x" replicas="2" promoted-max="1" />
    <network control-port="9999" />
    <primitive id="c2in" class="ocf" provider="pacemaker" type="Stateful" />
   </bundle>
  </resources>
  <constraints>
   <rsc_colocation id="col-7" score="-INFINITY" rsc="b2" rsc-role="Slave" with-rsc="c1" with-rsc-role="Master" influence="false" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="8:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="c1p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c1p_last_0" operation="promote" transition-key="14:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="b2-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b2-docker-0_last_0" operation="monitor" transition-key="4:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="d489f226cffb73b84e9f896b02cc6503" />
     </lrm_resource>
     <lrm_resource id="b2-docker-1" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b2-docker-1_last_0" operation="monitor" transition-key="6:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="284eeb8dafa209b4710bc0f21a1d94b4" />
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
