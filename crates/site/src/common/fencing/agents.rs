//! What is known about particular fence agents: their packages, and a blueprint's settings for them.

use crate::distribution::{Family, FenceAgents};
use crate::file::Site;

/// The agent, its package where each has its own, and what it needs on Debian where they share one.
const PACKAGES: [(&str, &str, &[&str]); 18] = [
    ("fence_apc", "fence-agents-apc", &[]),
    ("fence_apc_snmp", "fence-agents-apc-snmp", &["snmp"]),
    ("fence_aws", "fence-agents-aws", &["python3-boto3"]),
    (
        "fence_azure_arm",
        "fence-agents-azure-arm",
        &["python3-azure"],
    ),
    ("fence_gce", "fence-agents-gce", &["python3-googleapi"]),
    ("fence_idrac", "fence-agents-ipmilan", &[]),
    ("fence_ilo4", "fence-agents-ipmilan", &[]),
    ("fence_ilo5", "fence-agents-ipmilan", &[]),
    ("fence_imm", "fence-agents-ipmilan", &[]),
    ("fence_ipmilan", "fence-agents-ipmilan", &[]),
    ("fence_mpath", "fence-agents-mpath", &[]),
    ("fence_pve", "fence-agents-pve", &[]),
    (
        "fence_redfish",
        "fence-agents-redfish",
        &["python3-requests"],
    ),
    ("fence_sbd", "fence-agents-sbd", &[]),
    ("fence_scsi", "fence-agents-scsi", &[]),
    ("fence_virsh", "fence-agents-virsh", &["openssh-client"]),
    ("fence_vmware_rest", "fence-agents-vmware-rest", &[]),
    (
        "fence_vmware_soap",
        "fence-agents-vmware-soap",
        &["python3-suds"],
    ),
];

/// The packages that provide an agent.
pub fn packages(site: &Site, agent: &str) -> Vec<&'static str> {
    let (known, table) = (
        PACKAGES.iter().find(|it| it.0 == agent),
        site.distribution(),
    );
    match (&table.fence_agents, known) {
        _ if agent.contains('/') => vec!["cluster-glue"],
        (FenceAgents::Apart, Some((_, own, _))) => vec![own],
        (FenceAgents::Apart, None) => vec!["fence-agents"],
        (FenceAgents::Together(all), Some((.., more))) if table.family == Family::Debian => {
            [all, *more].concat()
        }
        (FenceAgents::Together(all), _) => all.to_vec(),
    }
}

/// A choice of `quorate blueprint --fence`.
#[derive(Debug, serde::Serialize)]
pub struct Preset {
    /// The option's value.
    pub name: &'static str,
    agent: &'static str,
    /// What the operator must know.
    comment: &'static str,
    /// Its secret, as the operator knows it. Without one it has no user.
    pub password: Option<&'static str>,
    /// The default user.
    pub user: &'static str,
    /// As in a TOML table.
    parameters: &'static str,
    /// The value of `plug` for a host, with `{node}` for its name. Without one, each host has a BMC.
    plug: Option<&'static str>,
    /// Longer than the pauses with which the platform moves or maintains a machine.
    pub detection_ms: u64,
}

const BMC: Preset = Preset {
    name: "ipmi",
    agent: "fence_ipmilan",
    comment: "The BMCs' password is in the secrets file.",
    password: Some("the password of the BMCs"),
    user: "admin",
    parameters: "lanplus = true",
    plug: None,
    detection_ms: 1000,
};

const CLOUD: Preset = Preset {
    password: None,
    plug: Some("{node}"),
    detection_ms: 6000,
    ..BMC
};

/// All choices; the first is the default. A value in angle brackets is refused until the operator replaces it.
pub static PRESETS: [Preset; 10] = [
    BMC,
    Preset {
        name: "redfish",
        agent: "fence_redfish",
        comment: "The BMCs' password is in the secrets file. If the hosts do not trust the BMCs' certificates, add ssl_insecure = true.",
        parameters: "ipport = 443",
        ..BMC
    },
    Preset {
        name: "libvirt",
        agent: "fence_virsh",
        comment: "`plug` is a host's domain. Every host needs the ssh key. With several hypervisors, give each host its own `ip` beside `plug`.",
        parameters: "ip = \"<hypervisor>\", username = \"root\", identity_file = \"/root/.ssh/id_ed25519\"",
        ..CLOUD
    },
    Preset {
        name: "proxmox",
        agent: "fence_pve",
        comment: "`plug` is a host's VM ID. The user's password is in the secrets file. Use an address that outlives one Proxmox node. If the hosts do not trust its certificate, add ssl_insecure = true.",
        password: Some("the password of the Proxmox user"),
        user: "root@pam",
        parameters: "ip = \"<proxmox-address>\", vmtype = \"qemu\", pve_node_auto = true",
        plug: Some("<vm-id-of-{node}>"),
        ..CLOUD
    },
    Preset {
        name: "vmware",
        agent: "fence_vmware_rest",
        comment: "`plug` is the name of a host's virtual machine. The user's password is in the secrets file. If the hosts do not trust vCenter's certificate, add ssl_insecure = true.",
        password: Some("the password of the vCenter user"),
        user: "administrator@vsphere.local",
        parameters: "ip = \"<vcenter>\", ssl = true",
        ..CLOUD
    },
    Preset {
        name: "aws",
        agent: "fence_aws",
        comment: "`plug` is a host's instance ID. The instances' role must allow ec2:DescribeInstances, StopInstances and StartInstances.",
        parameters: "region = \"<region>\", power_timeout = 240, pcmk_off_timeout = \"300s\", pcmk_reboot_timeout = \"600s\"",
        plug: Some("<instance-id-of-{node}>"),
        ..CLOUD
    },
    Preset {
        name: "azure",
        agent: "fence_azure_arm",
        comment: "`plug` is the name of a host's virtual machine. Their managed identities must be allowed to read, power off and start them.",
        parameters: "msi = true, resourceGroup = \"<resource-group>\", subscriptionId = \"<subscription-id>\", power_timeout = 240, \
                     pcmk_off_timeout = \"300s\", pcmk_reboot_timeout = \"900s\"",
        detection_ms: 12_000,
        ..CLOUD
    },
    Preset {
        name: "gce",
        agent: "fence_gce",
        comment: "`plug` is the name of a host's instance. Their service account must be allowed to get, stop and start them.",
        parameters: "project = \"<project>\", zone = \"<zone>\", power_timeout = 240, pcmk_off_timeout = \"300s\", pcmk_reboot_timeout = \"600s\"",
        ..CLOUD
    },
    Preset {
        name: "sbd",
        agent: "fence_sbd",
        comment: "Set up SBD on every host first, as the guide to fencing through shared disks describes.",
        parameters: "devices = \"<sbd-device>\", pcmk_reboot_timeout = \"120s\"",
        detection_ms: BMC.detection_ms,
        ..CLOUD
    },
    Preset {
        name: "none",
        agent: "",
        comment: "There are no fence devices. The services fail over on a lease, and nothing resets a hung host.",
        parameters: "",
        detection_ms: BMC.detection_ms,
        ..CLOUD
    },
];
