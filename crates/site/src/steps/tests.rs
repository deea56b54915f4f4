use super::files::{self, File};
use super::restart::Unit;
use super::*;
use crate::blueprint::tests::example;
use crate::host::scripted::Scripted;
use crate::services::tests::{PASSWORD, inputs};

fn create(run: &Run<'_>) -> Result<()> {
    let step = Step::new("c1", "thing").log(cmd!["log"]).patience_s(0);
    run.ensure_that(&step, &cmd!["exists"], "create it", &cmd!["create"])
}

#[test]
fn a_step_changes_once_and_a_plan_never() {
    let inputs = inputs(&example());
    let hosts = Scripted::default().after("c1: create").on("exists", "yes");
    let mut plan = hosts.run(&inputs);
    plan.is_plan = true;
    create(&plan).unwrap();
    assert!(hosts.calls("create").is_empty());
    assert_eq!(plan.into_changes()[0].summary, "create it");
    for changes in [1, 0] {
        let run = hosts.run(&inputs);
        create(&run).unwrap();
        assert_eq!(run.into_changes().len(), changes);
    }
    assert_eq!(hosts.calls("create").len(), 1);
}

#[test]
fn a_change_without_effect_fails_with_the_log_and_without_secrets() {
    let hosts = Scripted::default().on("output_of log", &format!("denied: {PASSWORD}\n"));
    let problem = create(&hosts.run(&inputs(&example()))).unwrap_err();
    assert_eq!(
        problem.message,
        "c1: step `thing` failed: still to do: create it\nfrom the log on c1:\n  | denied: ******"
    );
}

#[test]
fn an_edited_file_is_kept_and_its_restart_is_marked_before_it_is_replaced() {
    let edited = || {
        Scripted::default()
            .on("examine_file", "edited same b2xk\n")
            .after("replace_file")
            .on("examine_file", "known same bmV3\n")
    };
    let write = |hosts: &Scripted| {
        let file = File::verbatim("/etc/app.conf", "new").restarting(Unit::systemd("app"));
        let inputs = inputs(&example());
        files::write(&hosts.run(&inputs), &Step::new("c1", "files"), &[file])
    };
    let hosts = edited();
    write(&hosts).unwrap();
    hosts.assert_order(&["mark_if restart.app", "keep_edited_file", "replace_file"]);

    let mut hosts = edited();
    hosts.refuses = true;
    assert_eq!(write(&hosts).unwrap_err().kind, ProblemKind::NotConfirmed);
    assert!(hosts.calls("replace_file").is_empty());
}

#[test]
fn a_failed_restart_leaves_the_other_hosts_alone_and_stays_due() {
    let hosts = Scripted::default()
        .on("holds", "yes")
        .failing("restart app --node c1", "start failed");
    let (inputs, unit) = (inputs(&example()), Unit::systemd("app"));
    let run = hosts.run(&inputs);
    let result = unit.in_turn(&run, "restart", |host| unit.restart_on(&run, "c1", host));
    assert!(result.unwrap_err().message.contains("start failed"));
    assert_eq!(hosts.calls("quorate --yes restart").len(), 1);
    assert!(hosts.calls("unmark").is_empty());
}
