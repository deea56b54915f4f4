//! `CIB_file` and `CIB_shadow`.

use super::{Shell, configured};

#[test]
fn no_tool_changes_the_cluster_when_a_file_is_selected() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    // The daemon writes these by itself, the empty set of transient attributes at some time after its start.
    let own = "<cib |<lrm_rsc_op |transient_attributes|<instance_attributes id=.status-n1./>";
    let cluster = || {
        shell.good(&format!(
            "cibadmin -Q | grep -Ev '{own}'; ls -R var/backups"
        ))
    };
    let before = cluster();
    shell.good("cibadmin -Q > shadow.test");
    // Each command, and an XPath that matches after it.
    for (command, result) in [
        (
            "crm configure primitive p ocf:heartbeat:Dummy",
            "//primitive[@id='p']",
        ),
        (
            "crm -w resource stop a",
            "//primitive[@id='a']//nvpair[@value='Stopped']",
        ),
        ("crm node standby n1", "//node//nvpair[@name='standby']"),
        ("crm_resource -r a -p fake -v 1", "//nvpair[@name='fake']"),
        (
            "crm_resource -r g --ban -N n1",
            "//rsc_location[@id='cli-ban-g-on-n1']",
        ),
        (
            "crm_resource -r g --clear",
            "//constraints[not(rsc_location[@rsc='g'])]",
        ),
        (
            "crm_attribute -n batch-limit -v 3",
            "//crm_config//nvpair[@name='batch-limit']",
        ),
        (
            "crm_attribute -N n1 -l reboot -n x -v 1",
            "//status//nvpair[@name='x']",
        ),
        (
            "attrd_updater -N n1 -n y -U 1",
            "//status//nvpair[@name='y']",
        ),
        (
            "crm_ticket -t site -r -f",
            "//ticket_state[@granted='false']",
        ),
        ("cibadmin -D -X '<tags/>'", "//configuration[not(tags)]"),
    ] {
        shell.good(&format!("CIB_file=shadow.test {command}"));
        shell.good(&format!(
            "CIB_shadow=test CIB_shadow_dir=. cibadmin -Q -A \"{result}\""
        ));
    }
    for command in [
        "crm_resource --cleanup -r a",
        "crm_resource --refresh",
        "crm_resource --wait",
        "crm resource restart c",
        "crm_node --remove n1 --force",
        "stonith_admin --confirm n1",
    ] {
        let ended = shell.run(&format!("CIB_file=shadow.test {command}"));
        assert_ne!(ended.code, 0, "{command}: {ended:?}");
    }
    for (variable, what) in [
        ("CIB_file=missing.xml", "cannot read missing.xml"),
        ("CIB_file=", "empty"),
        ("CIB_file=../cluster.crm", "cannot read"),
        ("CIB_shadow=missing CIB_shadow_dir=.", "shadow.missing"),
        ("CIB_port=1234", "remote administration"),
    ] {
        shell.fails(&format!("{variable} crm_standby -N n1 -v on"), 105, what);
        shell.fails(&format!("{variable} crm resource stop a"), 1, what);
    }
    shell.fails(
        "CIB_file=<(cibadmin -Q) crm_standby -N n1 -v on",
        1,
        "not a regular file",
    );
    shell.good("cibadmin -Q | gzip > cib.gz; CIB_file=cib.gz cibadmin -Q -o tags");
    shell.fails("CIB_file=cib.gz crm_standby -N n1 -v on", 1, "compressed");
    assert_eq!(cluster(), before);
}

#[test]
fn crm_mon_reads_a_dump_as_it_reads_the_cluster() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    let lines = "crm_mon -1 -r --output-as=xml | grep -E '<(resource|node|current_dc|ticket) ' | sed 's/ pending=\"Monitoring\"//'";
    let live = shell.good(lines);
    assert!(live.contains("role=\"Started\""), "{live}");
    // As `crm_mon_no_validation` of the resource agents calls it.
    let pipe = "CIB_file=<(cibadmin -Q | sed 's/validate-with=\"[^\"]*\"/validate-with=\"none\"/')";
    assert_eq!(shell.good(&format!("{pipe} {lines}")), live);
    let renamed = "cibadmin -Q | sed 's/\"n1\"/\"n9\"/g' | CIB_file=/proc/self/fd/0 crm_mon -1";
    assert!(shell.good(renamed).contains("Started n9"));
}
