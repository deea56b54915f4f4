//! The options of `crm_resource` and `crm_attribute` that runbooks use. The expected output is that of Pacemaker 2.1.5
//! for the same configuration, except for the wording of reasons.

use quorate_core::api::admin::{Access, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::MoveRecord;

use super::{Body, Played, call, played};
use crate::{attribute, crm, crm_failcount, crm_node, crm_resource};

const TEXT: &str = "\
node n1 attributes rack=7 utilization cpu=4
rsc_template t Dummy params fake=tf passwd=tiger op monitor interval=10
primitive db @t params state=/tmp/x
primitive fs Dummy
group g db fs
primitive ip Dummy params rule #uname eq n2 fake=two meta is-managed=false
primitive web Dummy meta target-role=Stopped
primitive pg ocf:pacemaker:Stateful
clone c pg meta promotable=true clone-max=2
primitive spare ocf:heartbeat:Dummy
location l1 g 100: n1
location l2 ip rule -inf: #uname eq n2
colocation co1 inf: ip g
colocation co2 50: g c:Promoted
colocation co3 inf: web ip
property stonith-enabled=false \\
\tbatch-limit=5
rsc_defaults rule date gt 2001-01-01 priority=7
";

const RESOURCE: Body = crm_resource::run;
const ATTRIBUTE: Body = attribute::crm_attribute;

/// `db` runs on n1, where its start and its monitor have fail counts.
fn cluster() -> Played {
    let mut cluster = played();
    cluster.configure(TEXT.into());
    cluster
}

#[track_caller]
fn prints(body: Body, line: &str) -> String {
    let said = call(&mut cluster(), body, line);
    assert_eq!(said.code, 0, "{line}: {}", said.err);
    said.out
}

/// The lines that the calls add to the configuration (`+`) and remove from it (`-`).
#[track_caller]
fn edits(body: Body, lines: &[&str]) -> String {
    let mut cluster = cluster();
    for line in lines {
        let said = call(&mut cluster, body, line);
        assert_eq!(said.code, 0, "{line}: {}", said.err);
    }
    let only_in = |one: &str, other: &str, sign: char| -> Vec<String> {
        let own = one
            .lines()
            .filter(|line| !other.lines().any(|it| it == *line));
        own.map(|line| format!("{sign}{}", line.trim())).collect()
    };
    let after = &cluster.state.document.text;
    [only_in(TEXT, after, '-'), only_in(after, TEXT, '+')]
        .concat()
        .join("\n")
}

/// The requests of a call, in short.
#[track_caller]
fn requests(cluster: &mut Played, body: Body, line: &str) -> Vec<String> {
    let said = call(cluster, body, line);
    assert_eq!(said.code, 0, "{line}: {}", said.err);
    let name = |node: Option<NodeName>| node.map_or("-".to_owned(), |node| node.0);
    let short = |request| match request {
        Request::Move { resource, node, .. } => format!("move {resource} {}", name(node)),
        Request::Ban { resource, node, .. } => format!("ban {resource} {}", name(node)),
        Request::Clear { resource, node, .. } => format!("clear {resource} {}", name(node)),
        Request::Cleanup { resource, node, .. } => {
            format!("cleanup {} {}", resource.unwrap_or_default(), name(node))
        }
        Request::Attribute {
            name,
            access: Access::Delete,
            ..
        } => format!("delete {name}"),
        Request::Attribute { name, access, .. } => format!("{name} {access:?}"),
        Request::Apply { .. } => "apply".to_owned(),
        other => format!("{other:?}"),
    };
    cluster.changes.drain(..).map(short).collect()
}

#[test]
fn constraints_are_listed_with_their_chains() {
    insta::assert_snapshot!(prints(RESOURCE, "-A -r ip"), @r"
    Locations:
      * Node n2 (score=-INFINITY, id=l2-rule, rsc=ip)
    Resources colocated with ip:
      * web (score=INFINITY, id=co3)
    Resources ip is colocated with:
      * g (score=INFINITY, id=co1)
        * Locations:
          * Node n1 (score=100, id=l1, rsc=g)
        * Resources g is colocated with:
          * c (score=50, with role=Promoted, id=co2)
    ");
    assert!(!prints(RESOURCE, "-a -r ip").contains("co2"));
    assert_eq!(prints(RESOURCE, "-a -r db"), prints(RESOURCE, "-a -r g"));
    assert_eq!(prints(RESOURCE, "-a -r db --force"), "");
}

#[test]
fn why_names_the_setting() {
    for (line, expected) in [
        ("-Y -r db", "Resource db is running\n"),
        ("-Y -N n1", "Resource db is running on host n1\n"),
        ("-Y -r db -N n2", "Resource db is not running on host n2\n"),
        (
            "-Y -r web",
            "Resource web is not running\n'web' should remain stopped",
        ),
        ("-Y -r ip", "Resource ip is not running\n'ip' is unmanaged"),
    ] {
        let out = prints(RESOURCE, line);
        assert!(out.starts_with(expected), "{line}: {out}");
    }
    assert!(
        prints(RESOURCE, "-Y -r web --output-as=xml")
            .contains("<check id=\"web\" remain_stopped=\"true\"/>")
    );
}

#[test]
fn queries_of_definitions() {
    assert_eq!(
        prints(RESOURCE, "-l"),
        "db\nfs\nip\nweb\npg:0\npg:1\nspare\n"
    );
    assert!(prints(RESOURCE, "-q -r db").contains("value=\"tf\""));
    assert!(!prints(RESOURCE, "-q -r db").contains("tiger"));
    assert!(!prints(RESOURCE, "-w -r db").contains("value=\"tf\""));
    assert_eq!(
        prints(RESOURCE, "-r db -m -g priority"),
        "7\n",
        "the rule holds"
    );
    assert_eq!(
        prints(RESOURCE, "-r ip -g fake"),
        "",
        "the rule does not hold"
    );
    assert!(
        prints(RESOURCE, "-r db -g state --output-as=xml")
            .contains("<item name=\"state\">/tmp/x</item>")
    );
}

#[test]
fn parameters_in_named_sets_and_along_colocations() {
    let set = "-r spare -p fake -v 1 -s mine";
    let added = edits(RESOURCE, &[set]);
    assert!(
        added.contains("mine") && added.contains("fake=1"),
        "{added}"
    );
    assert_eq!(edits(RESOURCE, &[set, "-r spare -d fake -s other"]), added);
    assert_eq!(edits(RESOURCE, &[set, "-r spare -d fake -s mine"]), "");
    assert!(edits(RESOURCE, &["-r pg -m -p priority -v 1"]).contains("+clone c"));
    assert!(edits(RESOURCE, &["-r pg -m -p priority -v 1 -f"]).contains("+primitive pg"));
    let recursive = edits(RESOURCE, &["-r g -m -p priority -v 1 --recursive"]);
    for statement in ["+group g", "+primitive ip", "+primitive web"] {
        assert!(recursive.contains(statement), "{recursive}");
    }
    assert!(!recursive.contains("clone c"), "{recursive}");
    assert_eq!(
        edits(RESOURCE, &["-D -r spare -t primitive"]),
        "-primitive spare ocf:heartbeat:Dummy"
    );
}

#[test]
fn moves_follow_the_current_node() {
    for (line, expected) in [
        ("-M -r db", &["ban db n1"][..]),
        ("-M -r db -N n2", &["move db n2"]),
        ("-M -r db -N n2 --force", &["move db n2", "ban db n1"]),
        ("-M -r db -N n1 --force", &["move db n1"]),
    ] {
        assert_eq!(requests(&mut cluster(), RESOURCE, line), expected, "{line}");
    }
}

#[test]
fn moves_of_the_promoted_role_are_constraints_that_clear_removes() {
    let (moved, banned) = ("-M -r c -N n2 --promoted", "-B -r c -N n1 --master -u PT1H");
    assert_eq!(
        edits(RESOURCE, &[moved, banned]),
        "+location cli-prefer-c c role=Promoted inf: n2\n\
         +location cli-ban-c-on-n1 c rule $role=Promoted -inf: #uname eq n1 and date lt \"2027-01-15T09:00:00Z\""
    );
    assert_eq!(edits(RESOURCE, &[moved, banned, "-U -r c"]), "");
    assert_eq!(
        edits(RESOURCE, &[moved, banned, "-U -r c -N n1"]),
        edits(RESOURCE, &[moved])
    );
    assert_eq!(edits(RESOURCE, &[moved, banned, "-U -r c -N n1 -f"]), "");
    assert_eq!(
        edits(RESOURCE, &[moved, "-M -r c -N n1"]),
        "",
        "a later move replaces it"
    );
    assert_eq!(
        edits(RESOURCE, &[banned, "-U -e"]),
        edits(RESOURCE, &[banned])
    );
}

#[test]
fn clear_expired_keeps_what_is_in_force() {
    let mut cluster = cluster();
    let old = "location cli-ban-ip-on-n1 ip rule -inf: #uname eq n1 and date lt \"2020-01-01 00:00:00Z\"\n";
    cluster.configure(format!("{TEXT}{old}"));
    for (node, expires_wall_ms) in [("n1", Some(5)), ("n2", None)] {
        let record = MoveRecord {
            resource: "db".into(),
            node: node.into(),
            score: "-INFINITY".into(),
            expires_wall_ms,
            who: String::new(),
        };
        cluster
            .state
            .moves
            .insert(format!("cli-ban-db-on-{node}"), record);
    }
    assert_eq!(
        requests(&mut cluster, RESOURCE, "-U --expired"),
        ["clear db n1", "apply"]
    );
    assert_eq!(cluster.state.document.text, TEXT);
}

#[test]
fn a_cleanup_of_one_operation_keeps_the_other_fail_counts() {
    let only_monitor = [
        "delete fail-count-db#monitor_10000",
        "delete last-failure-db#monitor_10000",
    ];
    let mut cluster = cluster();
    assert_eq!(
        requests(&mut cluster, RESOURCE, "-C -r db -n monitor -I 10s"),
        only_monitor
    );
    assert_eq!(
        requests(
            &mut cluster,
            crm_failcount::run,
            "-D -r db -n monitor -I 10"
        ),
        only_monitor
    );
    assert!(requests(&mut cluster, RESOURCE, "-C -r db -n stop").is_empty());
    let n1 = cluster.state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.transient.remove("fail-count-db#start_0");
    assert_eq!(
        requests(&mut cluster, RESOURCE, "-C -r db -n monitor -I 10s"),
        ["cleanup db n1"]
    );
    let n1 = cluster.state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.transient
        .insert("fail-count-fs#start_0".into(), "2".into());
    assert_eq!(
        requests(&mut cluster, RESOURCE, "-C -r db --force"),
        only_monitor
    );
    assert_eq!(
        requests(&mut cluster, RESOURCE, "-C -r db"),
        ["cleanup db -"]
    );
    assert_eq!(
        call(&mut cluster, crm_failcount::run, "-G -q -r g").out,
        "5\n"
    );
}

#[test]
fn attributes_by_pattern_or_all() {
    assert_eq!(
        prints(ATTRIBUTE, "-N n1 -G"),
        "scope=nodes  name=cookie value=********\nscope=nodes  name=rack value=7\n"
    );
    assert_eq!(prints(ATTRIBUTE, "-N n1 -P ^r -q"), "7\n");
    assert_eq!(prints(ATTRIBUTE, "-N n1 -z -G -q"), "4\n");
    assert_eq!(prints(ATTRIBUTE, "-G -q"), "false\n5\n");
    assert!(
        prints(ATTRIBUTE, "-N n1 -P rack --output-as=xml")
            .contains("<attribute name=\"rack\" value=\"7\" scope=\"nodes\"/>")
    );
    assert_eq!(
        requests(
            &mut cluster(),
            ATTRIBUTE,
            "-N n1 -l reboot -P ^fail-count -D"
        ),
        [
            "delete fail-count-db#monitor_10000",
            "delete fail-count-db#start_0"
        ]
    );
}

#[test]
fn options_and_defaults_are_set_and_deleted() {
    assert_eq!(
        edits(ATTRIBUTE, &["-n batch-limit -D"]),
        "-property stonith-enabled=false \\\n-batch-limit=5\n+property stonith-enabled=false"
    );
    assert_eq!(
        edits(ATTRIBUTE, &["-N n1 -n rack -D"]),
        "-node n1 attributes rack=7 utilization cpu=4\n+node n1 utilization cpu=4"
    );
    let default = "-t op_defaults -n timeout -v 30";
    assert_eq!(edits(ATTRIBUTE, &[default]), "+op_defaults timeout=\"30\"");
    assert_eq!(
        edits(ATTRIBUTE, &[default, "-t op_defaults -n timeout -D"]),
        ""
    );
    assert_eq!(
        edits(ATTRIBUTE, &["-n x -v 1 -s mine", "-n x -v 2"]),
        "+property mine: x=2"
    );
    assert!(
        edits(ATTRIBUTE, &["-i cib-bootstrap-options-batch-limit -v 6"])
            .ends_with("+batch-limit=6")
    );
    // An agent's property that is already in the default set stays there.
    assert!(edits(ATTRIBUTE, &["-n x -v 1", "-n x -v 2 -s mine"]).ends_with("+x=2"));
}

#[test]
fn mistakes_change_nothing() {
    for (body, line, code) in [
        (RESOURCE, "-M -r db -N n1", 108),
        (RESOURCE, "-M -r web", 64),
        (RESOURCE, "-B -r db -N n1 --promoted", 64),
        (RESOURCE, "-W -r db -N n9", 105),
        (RESOURCE, "-C -r nosuch", 105),
        (RESOURCE, "-C db", 64),
        (RESOURCE, "-C -r db -n monitor -I often", 64),
        (RESOURCE, "-D -r web -t primitive", 78),
        (RESOURCE, "-D -r spare -t group", 105),
        (RESOURCE, "-F -r web -N n1", 7),
        (RESOURCE, "--force-start -r g", 3),
        (RESOURCE, "--wait -T soon", 64),
        (RESOURCE, "-C --output-as=yaml", 64),
        (RESOURCE, "--list-cts", 64),
        (ATTRIBUTE, "-N n1 -P r -D", 64),
        (ATTRIBUTE, "-v 1", 64),
        (ATTRIBUTE, "-N n9 -n rack -d 1", 105),
        (ATTRIBUTE, "-n batch-limit -s other", 105),
        (ATTRIBUTE, "-t tickets -n a -v 1", 64),
        (attribute::crm_standby, "-v of", 64),
        (crm_failcount::run, "-G -r db -N n9", 105),
        (crm_node::run, "-R n2", 64),
    ] {
        let mut cluster = cluster();
        let said = call(&mut cluster, body, line);
        assert_eq!(said.code, code, "{line}: {said:?}");
        assert!(cluster.changes.is_empty(), "{line}");
    }
}

#[test]
fn the_manual_names_every_option_and_command() {
    let page = include_str!("../../../../docs/reference/crm-tools.md");
    let options = [
        crm::OPTIONS,
        crm_resource::OPTIONS,
        attribute::OPTIONS,
        crm_failcount::OPTIONS,
        crm_node::OPTIONS,
    ];
    for option in options.into_iter().flatten() {
        let is_alias = option.help.starts_with("Older");
        assert!(
            is_alias || page.contains(&format!("--{}", option.long[0])),
            "{:?}",
            option.long
        );
    }
    for name in crm::command_names() {
        assert!(page.contains(&format!("`{name}")), "{name}");
    }
}
