<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-enable-startup-probes" name="enable-startup-probes" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="n1" />
   <node id="2" uname="n2" />
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_xvm" />
   <clone id="c0">
    <meta_attributes id="set-7">
     <nvpair id="set-7-interleave" name="interleave" value="true" />
    </meta_attributes>
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Dummy" />
   </clone>
   <bundle id="b1">
    <docker image="x" replicas="1" />
   </bundle>
  </resources>
  <constraints>
   <rsc_order id="ord-16" first="b1" then="c0" require-all="false" />
  </constraints>
 </configuration>
 <status>
  <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="b1-docker-0" class="ocf" provider="heartbeat" type="docker">
      <lrm_rsc_op id="b1-docker-0_last_0" operation="start" transition-key="17:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="8f77148f44786da43989cd6d3b5ab27e" />
      <lrm_rsc_op id="b1-docker-0_monitor_60000" operation="monitor" transition-key="18:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000001" op-digest="41066d3d35e1b297cb8cd860063da359" />
     </lrm_resource>
     <lrm_resource id="c0p:3" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="c0p_last_0" operation="start" transition-key="12:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="fence" class="stonith" type="fence_xvm">
      <lrm_rsc_op id="fence_last_0" operation="start" transition-key="8:-1:0:x" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
