//! What becomes of a drill that does not come to its end.

use std::cell::RefCell;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::daemons::{alone, single_with_resource, state_of};

/// His session may run over the very address that moves.
#[test]
fn a_drill_that_loses_its_operator_leaves_no_standby() {
    let _alone = alone();
    let root = tempfile::tempdir().unwrap();
    let Some((node, _)) = single_with_resource(root.path()) else {
        return;
    };
    let begin = || {
        node.command(&["--yes", "drill", "standby"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()
            .unwrap()
    };
    let drill = RefCell::new(begin());
    node.until("n1 in standby", |s| {
        let is_standby = state_of(s, "n1") == "standby";
        // A drill is refused while the leader has entries on their way into the log, as it may have just after a start.
        if !is_standby && drill.borrow_mut().try_wait().unwrap().is_some() {
            drill.replace(begin()).wait().unwrap();
        }
        is_standby
    });
    let mut drill = drill.into_inner();
    // All that was started at his terminal.
    let group = format!("-{}", drill.id());
    let killed = Command::new("kill").args(["-HUP", "--", &group]).status();
    assert!(killed.unwrap().success());
    assert!(!drill.wait().unwrap().success());
    node.until("n1 online again", |s| state_of(s, "n1") == "online");
}
