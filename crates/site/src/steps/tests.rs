use super::files::{self, File};
use super::restart::Unit;
use super::*;
use crate::ErrorKind;
use crate::blueprint::tests::example;
use crate::host::scripted::Scripted;
use crate::services::tests::{PASSWORD, inputs};

fn create(run: &Run<'_>) -> Result<()> {
    run.perform(thing(run))
}

fn thing<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let step = Step::new("c1", "thing").log(cmd!["log"]).patience_s(0);
    run.ensure_that(&step, &cmd!["exists"], "create it", &cmd!["create"])
}

#[test]
fn a_step_changes_once_and_a_plan_never() {
    let inputs = inputs(&example());
    let hosts = Scripted::default().after("c1: create").on("exists", "yes");
    let plan = hosts.run(&inputs);
    let steps = in_turn([thing(&plan), follow_up(|| create(&plan))]);
    assert!(hosts.calls("").is_empty());
    assert_eq!(plan.preview(steps, false).unwrap()[0].summary, "create it");
    assert!(hosts.calls("create").is_empty());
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
    let error = create(&hosts.run(&inputs(&example()))).unwrap_err();
    assert_eq!(
        error.message,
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
        let run = hosts.run(&inputs);
        run.perform(files::write(&run, &Step::new("c1", "files"), vec![file]))
    };
    let hosts = edited();
    write(&hosts).unwrap();
    hosts.assert_order(&["mark_if restart.app", "keep_edited_file", "replace_file"]);

    let mut hosts = edited();
    hosts.refuses = true;
    assert_eq!(write(&hosts).unwrap_err().kind, ErrorKind::NotConfirmed);
    assert!(hosts.calls("replace_file").is_empty());
}

#[test]
fn a_failed_restart_leaves_the_other_hosts_alone_and_stays_due() {
    let hosts = Scripted::default()
        .on("holds", "yes")
        .failing("restart app --node c1", "start failed");
    let (inputs, unit) = (inputs(&example()), Unit::systemd("app"));
    let run = hosts.run(&inputs);
    let result =
        run.perform(unit.in_turn(&run, "restart", |host| unit.restart_on(&run, "c1", host)));
    assert!(result.unwrap_err().message.contains("start failed"));
    assert_eq!(hosts.calls("quorate --yes restart").len(), 1);
    assert!(hosts.calls("unmark").is_empty());
}

#[test]
fn a_plan_postpones_a_check_that_cannot_run_yet_but_not_a_finding() {
    let (inputs, hosts) = (inputs(&example()), Scripted::default());
    let run = hosts.run(&inputs);
    let preview = |error: Error, is_provisional| {
        let step = Step::new("c1", "thing").usually("create it");
        let steps = step.ensure(move || Err(error.clone()), || unreachable!());
        run.preview(steps, is_provisional)
            .map(|changes| changes[0].summary.clone())
    };
    assert_eq!(
        preview(Error::failed("no answer"), false).unwrap(),
        "create it, if needed"
    );
    let finding = Error::diagnosed("it belongs to another", "remove it");
    assert!(preview(finding.clone(), true).is_ok());
    assert_eq!(
        preview(finding, false).unwrap_err().advice(),
        "remove it, then run `quorate up` again; it continues where it stopped"
    );
}
