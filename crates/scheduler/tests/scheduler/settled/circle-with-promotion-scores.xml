<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="set-1-stonith-enabled" name="stonith-enabled" value="false" />
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="3" uname="n3" />
   <node id="4" uname="n4" />
  </nodes>
  <resources>
   <clone id="c0">
    <meta_attributes id="set-6">
     <nvpair id="set-6-clone-max" name="clone-max" value="2" />
     <nvpair id="set-6-promotable" name="promotable" value="true" />
    </meta_attributes>
    <primitive id="c0p" class="ocf" provider="pacemaker" type="Stateful" />
   </clone>
   <primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy">
    <meta_attributes id="set-8">
     <nvpair id="set-8-remote-node" name="remote-node" value="guest1" />
    </meta_attributes>
   </primitive>
  </resources>
  <constraints>
   <rsc_colocation id="col-9" score="100" rsc="c0" rsc-role="Slave" with-rsc="vm1" />
   <rsc_colocation id="col-10" score="1" rsc="vm1" with-rsc="c0" with-rsc-role="Slave" />
  </constraints>
 </configuration>
 <status>
  <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="3">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="promote" transition-key="19:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm1_last_0" operation="start" transition-key="47:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest1_last_0" operation="start" transition-key="49:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
      <lrm_rsc_op id="guest1_monitor_30000" operation="monitor" transition-key="50:-1:0:x" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1700000001" op-digest="02a5bcf940fc8d3239701acb11438d6a" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
   <transient_attributes id="3">
    <instance_attributes id="status-3">
     <nvpair id="status-3-master-c0p" name="master-c0p" value="1000000" />
    </instance_attributes>
   </transient_attributes>
  </node_state>
  <node_state id="4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="4">
    <lrm_resources>
     <lrm_resource id="c0p:1" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="start" transition-key="21:-1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
      <lrm_rsc_op id="vm1_last_0" operation="monitor" transition-key="15:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
     <lrm_resource id="guest1" class="ocf" provider="pacemaker" type="remote">
      <lrm_rsc_op id="guest1_last_0" operation="monitor" transition-key="16:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="guest1" uname="guest1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="guest1">
    <lrm_resources>
     <lrm_resource id="c0p:0" class="ocf" provider="pacemaker" type="Stateful">
      <lrm_rsc_op id="c0p_last_0" operation="monitor" transition-key="5:-1:7:x" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1700000001" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" />
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
 </status>
</cib>
