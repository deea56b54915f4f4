//! `quorate agent`: what an agent sees when it is called by hand.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::cluster::daemons::single;

/// The variables of each traced call of an action, as the library of the agents writes them down.
fn environments(traces: &Path, action: &str) -> Vec<BTreeSet<String>> {
    let files = fs::read_dir(traces.join("Dummy")).into_iter().flatten();
    let wanted = files.flatten().filter(|file| {
        let name = file.file_name().to_string_lossy().into_owned();
        name.starts_with(&format!("d1.{action}."))
    });
    let read = |file: fs::DirEntry| {
        // A shell may write line ends as `\n`.
        let text = fs::read_to_string(file.path())
            .unwrap()
            .replace("\\n", "\n");
        let lines = text.lines().filter(|line| line.starts_with("OCF_RESKEY_"));
        // Only the cluster has anything to tell other instances of; and each call has its own place for traces.
        let own = ["OCF_RESKEY_CRM_meta_notify_", "OCF_RESKEY_trace_dir"];
        lines
            .filter(|line| !own.iter().any(|name| line.starts_with(name)))
            .map(str::to_owned)
            .collect()
    };
    wanted.map(read).collect()
}

/// Agents of clones refuse to work without what the clone around them says (`galera`: how many may be promoted).
#[test]
fn an_agent_called_by_hand_sees_what_it_sees_from_the_cluster() {
    if !Path::new("/usr/lib/ocf/resource.d/heartbeat/Dummy").exists() {
        eprintln!("SKIPPED: this test needs the package resource-agents");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let (theirs, ours) = (root.path().join("cluster"), root.path().join("hand"));
    let text = format!(
        "primitive d1 ocf:heartbeat:Dummy params state=\"{}\" trace_ra=1 trace_dir=\"{}\" \
         op start interval=0 timeout=31s op monitor interval=7s timeout=32s OCF_CHECK_LEVEL=5 \
         op monitor interval=9s role=Promoted timeout=33s meta resource-stickiness=7\n\
         clone c1 d1 meta promotable=true notify=true promoted-max=3 clone-max=5 interleave=true\n\
         property stonith-enabled=false\n",
        root.path().join("d1.state").display(),
        theirs.display()
    );
    let file = root.path().join("clone.crm");
    fs::write(&file, text).unwrap();
    let node = single(root.path());
    // Every agent can be traced, whatever it says of its parameters.
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--no-host"]);
    let recurring = "OCF_RESKEY_CRM_meta_interval=7000";
    let is_recurring = |seen: &BTreeSet<String>| seen.contains(recurring);
    node.until("a recurring monitor", |_| {
        environments(&theirs, "monitor").iter().any(is_recurring)
    });
    for action in ["start", "monitor"] {
        let place = format!("trace_dir={}", ours.display());
        node.good(&["agent", "d1", action, "--param", &place, "--yes"]);
        let by_hand = environments(&ours, action).remove(0);
        assert!(by_hand.contains("OCF_RESKEY_CRM_meta_promoted_max=3"));
        let by_cluster = environments(&theirs, action);
        let same_kind = |seen: &&BTreeSet<String>| action == "start" || is_recurring(seen);
        assert_eq!(
            by_cluster.iter().find(same_kind),
            Some(&by_hand),
            "{action}"
        );
    }
}
