//! What users read when something is wrong.

use quorate_model::diag::{
    Code, Diagnostic, Example, Severity, Source, apply_fixes, render_all, unified_diff,
};
use quorate_model::lint::{
    Account, AgentFact, AppArmorProfile, Facts, HostFacts, Member, check, check_xml,
};
use quorate_model::{metadata, services};

fn shown(text: &str, facts: &Facts) -> String {
    let (_, diagnostics) = check(text, facts);
    let source = Source {
        name: "test.crm",
        text,
    };
    let mut shown = render_all(&diagnostics, source, false);
    let fixed = apply_fixes(text, &diagnostics);
    if fixed != text {
        shown.push_str(&unified_diff(text, &fixed, "test.crm"));
    }
    shown
}

#[test]
fn errors_of_the_language() {
    let text = "\
primtive a Dummy
primitive 1a Dummy
primitive b
primitive c Dummy parms ip=1
primitive d ocf:: params x=1
primitive e Dummy params text=\"open
primitive e2 Dummy op
group g
group h b b
location l1 b inf node
location l2 b 12x: node
location l3 // inf: n
location l4 b rule #uname is n1
location l5 b rule a eq 1 and b eq 2 or c eq 3
colocation c1 inf: ( b ( c ) )
colocation c2 inf: ( b c ]
colocation c3 inf: b:Chief c
order o1 Mandatroy: b c
order o2 Mandatory: b
rsc_ticket t1 ticket b
role r write
role r2 read nonsense
alert al
tag t:
bundle bu docker image=x primitive b
xml <nonsense/>
xml <primitive id=\"x\"
monitor b
user u write x
property a=b c
";
    insta::assert_snapshot!(shown(text, &Facts::default()));
}

#[test]
fn references_to_nothing() {
    let text = "\
node n1
node n2
primitive db-a Dummy op monitor interval=10s
primitive db-b Dummy op monitor interval=10s operations $id-ref=nothing
primitive db-b Dummy
primitive db-c @nowhere op monitor interval=10s
group g db-a db-x
group g2 db-a
clone c g3
group g4 g
location l1 db-y 100: n1
location l2 db-a 100: n3
location l3 db-b rule $id-ref=l9
location l4 db-b rule #uname eq N2
colocation c1 inf: db-a gg
fencing_topology n9: st
tag t db-a zz
acl_target joe nobody
property stonith-enabled=false
rsc_defaults resource-stickiness=1
";
    insta::assert_snapshot!(shown(text, &Facts::default()));
}

#[test]
fn options_and_operations() {
    let text = "\
node n1
node n2
primitive a Dummy meta target-roll=Started is-managed=perhaps op monitor interval=0 op start timout=30 op stop timeout=long
primitive b Dummy op monitor interval=10s op monitor interval=10 role=Started
primitive f stonith:fence_x params pcmk_host_list=n1 password=secret op monitor interval=60s
clone c a meta clone-max=5 master-max=2
property stonith-enabeld=true no-quorum-policy=ignore stonith-enabled=no batch-limit=many
property detection-time=500ms fence-delay=3s
";
    insta::assert_snapshot!(shown(text, &Facts::default()));
}

/// An agent as its metadata describe it.
fn agent(text: &str) -> AgentFact {
    AgentFact::Known(Box::new(metadata::parse(text).expect("well formed")))
}

fn facts() -> Facts {
    let mut facts = Facts::default();
    facts.agents.insert(
        "ocf:heartbeat:mysql".to_owned(),
        agent(
            "<resource-agent name='mysql'><parameters>\
             <parameter name='binary'><content type='string'/></parameter>\
             <parameter name='config'><content type='string'/></parameter>\
             <parameter name='datadir' required='1'><shortdesc>Where the data are</shortdesc><content type='string'/></parameter>\
             <parameter name='max_slave_lag'><content type='integer'/></parameter>\
             <parameter name='socket' unique='1'><content type='string'/></parameter></parameters>\
             <actions><action name='start' timeout='120s'/><action name='stop' timeout='120s'/>\
             <action name='monitor' timeout='30s' interval='20s'/></actions></resource-agent>",
        ),
    );
    facts.agents.insert(
        "stonith:fence_ilo".to_owned(),
        agent("<resource-agent name='fence_ilo'/>"),
    );
    facts
        .agents
        .insert("ocf:heartbeat:Mising".to_owned(), AgentFact::Missing);
    facts.agents.insert(
        "systemd:odd".to_owned(),
        AgentFact::Unreadable("it printed nothing".to_owned()),
    );
    let account = |uid| {
        [("mysql".to_owned(), Account { uid, gid: uid })]
            .into_iter()
            .collect()
    };
    facts.hosts.push(HostFacts {
        node: "n1".to_owned(),
        enabled_units: ["mariadb.service".to_owned()].into_iter().collect(),
        accounts: account(107),
        apparmor: vec![AppArmorProfile {
            file: "/etc/apparmor.d/usr.sbin.mysqld".to_owned(),
            program: "/usr/sbin/mysqld".to_owned(),
            text: "/var/lib/mysql/** rwk,\n".to_owned(),
        }],
        missing_programs: ["modprobe".to_owned()].into_iter().collect(),
        missing_paths: [
            "/usr/sbin/mysqld",
            "/var/lib/pacemaker/lrm/secrets/f/password",
        ]
        .map(str::to_owned)
        .into(),
        ocf_agents: None,
        other_managers: ["pacemaker.service".to_owned()].into(),
        storage: quorate_model::lint::StorageFacts {
            mounts: [("/srv/db".to_owned(), "/dev/db/vol".to_owned())].into(),
            boot_lists: Some(Vec::new()),
            exposed_paths: vec!["/dev/sdb".to_owned()],
            ..Default::default()
        },
    });
    facts.hosts.push(HostFacts {
        node: "n2".to_owned(),
        accounts: account(112),
        ..HostFacts::default()
    });
    facts
}

#[test]
fn agents_and_hosts() {
    let text = "\
node n1
node n2
primitive fs ocf:heartbeat:Filesystem \\
    params device=/dev/sdb1 directory=/data fstype=ext4 \\
    op monitor interval=20s
primitive db ocf:heartbeat:mysql \\
    params binary=/usr/sbin/mysqld datadir=/data/mysql sokcet=/run/s max_slave_lag=long \\
    op monitor interval=20s timeout=5s \\
    op start timeout=30
primitive db2 ocf:heartbeat:mysql params socket=/run/x op monitor interval=20s timeout=30s \\
    op stop timeout=120 op start timeout=120
primitive db3 ocf:heartbeat:mysql params datadir=/d socket=/run/x op monitor interval=20s timeout=30s op reload timeout=5
primitive gone ocf:heartbeat:Mising op monitor interval=10s
primitive odd systemd:odd op monitor interval=10s
property stonith-enabled=false
rsc_defaults resource-stickiness=100
";
    insta::assert_snapshot!(shown(text, &facts()));
}

/// Two values for one parameter would be a worse text than the one with the slip.
#[test]
fn a_slip_is_not_corrected_into_a_parameter_that_is_set_already() {
    let fixed = |parameters: &str| {
        let text = format!("primitive db ocf:heartbeat:mysql params {parameters}\n");
        let (_, diagnostics) = check(&text, &facts());
        apply_fixes(&text, &diagnostics)
    };
    assert!(fixed("sokcet=/run/x").contains(" socket=/run/x"));
    assert!(fixed("socket=/run/x sokcet=/run/y").contains("socket=/run/x sokcet=/run/y"));
}

/// An agent that the distribution installs under another provider is there, on this host as on the others.
#[test]
fn an_agent_under_another_provider_is_not_missing_elsewhere() {
    let text = "primitive mq ocf:rabbitmq:rabbitmq-server-ha op monitor interval=30s timeout=60s\n";
    let on_n2 = |agents: &[&str]| {
        let host = HostFacts {
            node: "n2".to_owned(),
            ocf_agents: Some(agents.iter().map(|name| (*name).to_owned()).collect()),
            ..HostFacts::default()
        };
        let facts = Facts {
            hosts: vec![host],
            ..Facts::default()
        };
        shown(text, &facts)
    };
    let missing = "is not installed on `n2`";
    let there = on_n2(&["heartbeat:rabbitmq-server-ha"]);
    assert!(!there.contains(missing), "{there}");
    let not = on_n2(&["heartbeat:rabbitmq-cluster"]);
    assert!(not.contains(missing), "{not}");
}

#[test]
fn what_is_known_to_hurt() {
    let text = "\
node n1
node n2
primitive ping ocf:pacemaker:ping params host_list=10.0.0.1 op monitor interval=10s timeout=60s
primitive a Dummy op monitor interval=10s timeout=20s
primitive b Dummy op monitor interval=10s timeout=20s on-fail=ignore
primitive c Dummy op monitor interval=10s timeout=20s meta is-managed=false
primitive d Dummy op monitor interval=30s timeout=20s meta migration-threshold=10 failure-timeout=30s
primitive e Dummy op monitor interval=10s timeout=20s op stop interval=0 timeout=400s params fake state=x
primitive vip IPaddr2 params ip=10.0.0.7 nic=bond1:200 op monitor interval=10s timeout=20s
primitive web Dummy params fake=\"--bind-address=10.0.0.7\" op monitor interval=10s timeout=20s
group g web vip
primitive k1 Dummy op monitor interval=10s timeout=20s
primitive k2 Dummy op monitor interval=10s timeout=20s
clone ck1 k1
clone ck2 k2
primitive f1 stonith:external/ipmi params hostname=N1 ipaddr=10.0.0.1 userid=x passwd=/etc/p op monitor interval=60s
primitive f2 stonith:fence_ipmilan params ip=10.0.0.2 pcmk_host_list=\"n2 n3\" method=cycle op monitor interval=60s
location cli-ban-a-on-n1 a -inf: n1
location nowhere1 c -inf: n1
location nowhere2 c -inf: n2
order o1 a b
order o2 b d
order o3 d a
order o4 ck1 ck2
colocation j1 inf: a b
colocation j2 -inf: b a
colocation j3 -inf: web vip
colocation j4 inf: e g
property stonith-enabled=true maintenance-mode=true no-quorum-policy=stop
rsc_defaults resource-stickiness=1
";
    insta::assert_snapshot!(shown(text, &Facts::default()));
}

/// A running cluster of two.
fn members() -> Vec<Member> {
    let names = ["n1", "n2"].into_iter();
    names
        .map(|name| Member {
            name: name.to_owned(),
            is_witness: false,
        })
        .collect()
}

#[test]
fn members_that_the_text_does_not_name_are_judged_too() {
    let text = "primitive a Dummy op monitor interval=10s\nlocation l a 100: n3\n\
                primitive f stonith:fence_ipmilan params ip=10.0.0.1 pcmk_host_list=n1\n";
    let facts = Facts {
        members: members(),
        ..Facts::default()
    };
    let found = check(text, &facts).1;
    let has = |code: Code, words: &str| {
        let mut found = found.iter();
        found.any(|d| d.code == code && d.message.contains(words))
    };
    assert!(has(Code::NodeWithoutFencing, "`n2`"));
    assert!(has(Code::UnknownNode, "`n3`"));
}

/// What a rule's own example leads to.
fn found_in(example: Example) -> Vec<Diagnostic> {
    match example {
        Example::Statements(text) => check(text, &Facts::default()).1,
        Example::Xml(text) => {
            check_xml(text, &Facts::default())
                .expect("an information base")
                .1
        }
        Example::OnHost(_, text) => {
            let mut facts = facts();
            facts.members = members();
            check(text, &facts).1
        }
        Example::File(name, text) => {
            let kind = services::Kind::of(name).expect("a known kind of file");
            let file = services::File {
                name,
                text,
                kind,
                readers: services::Readers::default(),
            };
            services::check(file, &services::Surroundings::default())
        }
    }
}

#[test]
fn every_rule_finds_something_in_its_example() {
    let mut silent = Vec::new();
    for code in Code::ALL {
        let Some(example) = code.example() else {
            continue;
        };
        let found = found_in(example);
        let codes: Vec<&str> = found.iter().map(|d| d.code.as_str()).collect();
        if !codes.contains(&code.as_str()) {
            silent.push(format!("{}: its example has {codes:?}", code.as_str()));
        }
    }
    assert!(silent.is_empty(), "{}", silent.join("\n"));
    // Rules of the language and of the configuration all have one; a text that is too large would be.
    let of_configuration = Code::ALL
        .iter()
        .take_while(|code| **code != Code::HaproxyAddress);
    let without: Vec<&str> = of_configuration
        .filter(|code| code.example().is_none() && **code != Code::TooLarge)
        .map(|code| code.as_str())
        .collect();
    assert!(without.is_empty(), "no example: {without:?}");
}

#[test]
fn a_target_pattern_that_cannot_be_read_is_an_error_at_its_place() {
    let crm = "primitive f stonith:fence_apc\nfencing_topology pattern:n[1-2] f pattern:n(1 f f\n";
    let xml = "<cib><configuration><fencing-topology><fencing-level id=\"l\" index=\"1\" target-pattern=\"n(1\" devices=\"f\"/>\
               </fencing-topology></configuration></cib>";
    let of_xml = check_xml(xml, &Facts::default()).expect("an information base");
    for (text, found) in [(crm, check(crm, &Facts::default()).1), (xml, of_xml.1)] {
        let found: Vec<_> = found
            .iter()
            .filter(|d| d.code == Code::BadPattern)
            .collect();
        let [one] = found.as_slice() else {
            panic!("{found:?}")
        };
        assert_eq!(one.severity, Severity::Error);
        let place = one.span.expect("a place");
        assert!(text[place.start..place.end].ends_with("n(1"));
    }
}

/// Behind a `!` it would otherwise apply to every resource.
#[test]
fn a_constraint_whose_pattern_cannot_be_read_is_an_error() {
    let text = "primitive vm Dummy\nlocation l /!^vm(/ -inf: n1\nlocation k /^v\\w+$/ 100: n1\n";
    let (_, found) = check(text, &Facts::default());
    let found: Vec<_> = found
        .iter()
        .filter(|d| d.code == Code::BadPattern)
        .collect();
    let [one] = found.as_slice() else {
        panic!("{found:?}")
    };
    assert!(one.message.contains("^vm("), "{}", one.message);
}

/// The cluster does not ask it: the node that it was for is fenced by nobody.
#[test]
fn a_stopped_fence_device_protects_nobody() {
    let text = |one: &str, all: &str| {
        format!(
            "node n1\nnode n2\nprimitive db Dummy\n\
             primitive st-n1 stonith:external/ipmi params hostname=n1{one}\n\
             primitive st-n2 stonith:external/ipmi params hostname=n2\n\
             property stonith-enabled=true\n{all}"
        )
    };
    let found = |text: String| {
        let (_, mut found) = check(&text, &Facts::default());
        found.retain(|d| matches!(d.code, Code::NodeWithoutFencing | Code::NoFenceDevice));
        let name = "test.crm";
        render_all(&found, Source { name, text: &text }, false)
    };
    assert!(found(text("", "")).contains(" 0 warnings"));
    let stopped = " meta target-role=Stopped";
    insta::assert_snapshot!(found(text(stopped, "")), @r"
    warning[node-without-fencing]: node `n1` has no fence device
     --> test.crm:1:6
      |
    1 | node n1
      |      ^^ its resources stay blocked if it fails
      |
      = note: its device `st-n1` is stopped, and stopped devices are not used for fencing
      = help: run `quorate start st-n1`, or remove `target-role=Stopped` from the configuration

    test.crm: 0 errors, 1 warning, 0 notes
    ");
    insta::assert_snapshot!(found(text("", "rsc_defaults target-role=Stopped\n")), @r"
    warning[no-fence-device]: all fence devices are stopped: st-n1, st-n2
     --> test.crm:4:11
      |
    4 | primitive st-n1 stonith:external/ipmi params hostname=n1
      |           ^^^^^ stopped devices are not used for fencing
      |
      = note: fencing is enabled (the default), so the resources of a failed node stay blocked
      = help: run `quorate start st-n1`, or remove `target-role=Stopped` from the configuration
      = help: or accept the risk of split brain: `property stonith-enabled=false`

    test.crm: 0 errors, 1 warning, 0 notes
    ");
    // What is said closest to it counts.
    let started = " meta target-role=Started";
    assert!(!found(text(started, "rsc_defaults target-role=Stopped\n")).contains("`n1`"));
}

#[test]
fn a_stop_fences_nobody_where_no_device_works() {
    let warns = |device: &str| {
        let text = format!(
            "node a\nnode b\n{device}\nprimitive fs Filesystem op monitor interval=20s op stop timeout=240s\n"
        );
        let (_, found) = check(&text, &Facts::default());
        found.iter().any(|d| d.code == Code::StopFencesNode)
    };
    assert!(warns(
        "primitive f stonith:fence_ipmilan params ip=10.0.0.1"
    ));
    assert!(!warns(
        "primitive f stonith:fence_ipmilan params ip=10.0.0.1 meta target-role=Stopped"
    ));
    assert!(!warns(
        "rsc_template f stonith:fence_ipmilan params ip=10.0.0.1"
    ));
}

#[test]
fn a_text_that_is_too_large_is_one_finding() {
    let text = format!("primitive a Dummy params x={}\n", "y".repeat(33 << 20));
    let (_, found) = check(&text, &Facts::default());
    assert_eq!(found[0].code, Code::TooLarge);
}

#[test]
fn every_code_explains_itself() {
    for code in Code::ALL {
        assert!(
            code.explanation().len() > 20,
            "{} has no explanation",
            code.as_str()
        );
        assert_eq!(Code::from_name(code.as_str()), Some(*code));
    }
}

/// The galera agent compares names word by word: each server of its list must be a node, under its name or the map's.
#[test]
fn databases_that_no_node_stands_for() {
    let statements = |parameters: &str| {
        format!(
            "node n1\nnode n2\nproperty stonith-enabled=true\nprimitive db galera params {parameters} \
             op monitor interval=20s timeout=60s\nms ms-db db meta notify=true\n"
        )
    };
    let found = |parameters: &str| {
        let (_, found) = check(&statements(parameters), &Facts::default());
        let names = found.iter().filter(|d| d.code == Code::GaleraMembers);
        names.map(|d| d.message.clone()).collect::<Vec<_>>()
    };
    let list = "wsrep_cluster_address=gcomm://";
    assert_eq!(found(&format!("{list}n1,n2")), [""; 0]);
    let addresses = format!("{list}10.0.0.1,10.0.0.2");
    assert_eq!(
        found(&addresses),
        ["`db` lists servers that match no node: 10.0.0.1, 10.0.0.2"]
    );
    let map = "cluster_host_map=n1:10.0.0.1;";
    assert_eq!(found(&format!("{addresses} {map}n2:10.0.0.2")), [""; 0]);
    assert_eq!(
        found(&format!("{list}n1,n2 cluster_host_map=n1:n1")),
        ["`db` lists servers that match no node: n2"],
        "the agent asks the map alone"
    );
    assert_eq!(
        found(&format!("{addresses} {map}m2:10.0.0.2")),
        ["`cluster_host_map` of `db` contains unknown nodes: m2"]
    );
}

/// More copies than nodes, a role that breaks the agent, and names that are not the cluster's.
#[test]
fn databases_that_do_not_fit_their_cluster() {
    let text = "\
node controller01
node controller02
primitive galera ocf:heartbeat:galera \\
    params wsrep_cluster_address=\"gcomm://controller01,controller03\" \\
    cluster_host_map=\"controller01:controller01.domain;controller3:controller03\" \\
    op monitor interval=20s timeout=60s
ms ms-galera galera meta clone-max=3 promoted-max=3 notify=true target-role=Master interleave=true
property stonith-enabled=false
rsc_defaults resource-stickiness=1
";
    insta::assert_snapshot!(shown(text, &Facts::default()));
}

#[test]
fn a_password_file_that_is_missing() {
    let file = "/etc/quorate/ipmi-password";
    let text = format!(
        "primitive f stonith:external/ipmi params hostname=n1 passwd_method=file passwd={file} op monitor interval=60s\n"
    );
    let facts = Facts {
        hosts: vec![HostFacts {
            node: "n2".to_owned(),
            missing_paths: [file.to_owned()].into(),
            ..HostFacts::default()
        }],
        ..Facts::default()
    };
    let (_, found) = check(&text, &facts);
    let missing = found.iter().find(|d| d.code == Code::MissingFile).unwrap();
    assert!(
        missing.message.contains("does not exist on `n2`"),
        "{missing:?}"
    );
}

#[test]
fn a_masked_password_is_none_in_clear_text() {
    let is_clear = |password: &str| {
        let text =
            format!("primitive f stonith:external/ipmi params hostname=n1 passwd={password}\n");
        let (_, found) = check(&text, &Facts::default());
        found.iter().any(|d| d.code == Code::PasswordInClear)
    };
    assert!(is_clear("secret"));
    assert!(!is_clear("********"));
}

/// Galera wants to hear a member three times before it may be suspected.
#[test]
fn an_arbitrator_that_would_not_start() {
    let found = |options: &str| {
        let text =
            format!("primitive g garbd params options=\"'{options}'\" op monitor interval=20s\n");
        let (_, found) = check(&text, &Facts::default());
        found.iter().any(|d| d.code == Code::GaleraSetting)
    };
    assert!(found("evs.suspect_timeout=PT2S"));
    assert!(!found(
        "evs.suspect_timeout=PT2S;evs.keepalive_period=PT0.5S"
    ));
    assert!(!found("evs.suspect_timeout=PT3S"));
}

/// Findings of these rules, as severity and message.
fn findings(text: &str, codes: &[Code]) -> Vec<String> {
    let (_, found) = check(text, &Facts::default());
    let found = found.iter().filter(|d| codes.contains(&d.code));
    found
        .map(|d| format!("{:?}: {}", d.severity, d.message))
        .collect()
}

/// Volume groups and databases have names in capitals.
#[test]
fn only_words_of_documentation_are_refused_as_placeholders() {
    let found = |value: &str| {
        let text = format!("primitive a Dummy params state={value}\n");
        findings(&text, &[Code::Placeholder])
    };
    for value in [
        "MYSQL_VIP",
        "SERVER2_IPMI_IP",
        "YOUR_DISK",
        "DISK_NAME_HERE",
        "\"<disk>\"",
        "changeme",
    ] {
        let bare = value.trim_matches('"');
        let told = format!("Error: `{bare}` is a placeholder, not a value");
        assert_eq!(found(value), [told]);
    }
    for value in ["VG_DATA", "/dev/VG_DATA/LV_0"] {
        let told = "Warning: `VG_DATA` looks like a placeholder";
        assert_eq!(found(value), [told]);
    }
    for value in [
        "vg_data",
        "QAS_ASCS20",
        "HA1_D00_SAPHOST",
        "/usr/sap/PRD/SYS/profile/PRD_ERS10",
    ] {
        assert!(found(value).is_empty(), "{value}");
    }
}

#[test]
fn an_order_of_actions_that_never_happen_is_told() {
    let text = "\
primitive drbd ocf:linbit:drbd params drbd_resource=r0
ms ms-drbd drbd
primitive fs Dummy
primitive db Dummy
";
    let codes = [Code::OrderWithoutAction];
    for order in [
        "order o Mandatory: ms-drbd:promote fs:start",
        "order o Mandatory: ms-drbd:stop fs",
        "order o Mandatory: fs:start ms-drbd:promote",
        "order o Mandatory: fs db",
    ] {
        let found = findings(&format!("{text}{order}\n"), &codes);
        assert!(found.is_empty(), "{order}: {found:?}");
    }
    for (order, corrected) in [
        ("ms-drbd:promote fs", "ms-drbd:promote fs:start"),
        ("ms-drbd:promote fs:promote", "ms-drbd:promote fs:start"),
        ("ms-drbd:demote fs", "ms-drbd:demote fs:stop"),
        ("fs:promote db:start", "fs:start db:start"),
    ] {
        let text = format!("{text}order o Mandatory: {order}\n");
        assert_eq!(findings(&text, &codes).len(), 1, "{order}");
        let (_, found) = check(&text, &Facts::default());
        let own: Vec<_> = found.into_iter().filter(|d| d.code == codes[0]).collect();
        assert_eq!(apply_fixes(&text, &own), text.replace(order, corrected));
    }
}

#[test]
fn a_colocation_against_its_order_is_told() {
    let text = "primitive fs Dummy\nprimitive db Dummy\nclone c db\norder o fs db\n";
    let codes = [Code::ColocationAgainstOrder];
    let once = text.replace("clone c db\n", "");
    for (text, colocation, count) in [
        (once.as_str(), "fs db", 1),
        (&once, "db fs", 0),
        (
            &once.replace("order o fs db", "order o fs:stop db:stop"),
            "fs db",
            0,
        ),
        (text, "fs db", 0),
    ] {
        let text = format!("{text}colocation w inf: {colocation}\n");
        assert_eq!(findings(&text, &codes).len(), count, "{text}");
    }
}

/// The survivor has no quorum: nothing starts elsewhere.
#[test]
fn without_fencing_neither_of_two_servers_goes_on_alone() {
    let two = "node n1\nnode n2\nprimitive a Dummy\nproperty stonith-enabled=false\n";
    let codes = [Code::FencingOff];
    assert_eq!(
        findings(two, &codes),
        ["Warning: fencing is disabled, so this two-node cluster cannot survive a node failure"]
    );
    assert_eq!(
        findings(&format!("{two}node n3\n"), &codes),
        ["Warning: fencing is disabled"]
    );
    let facts = Facts {
        members: ["n1", "n2", "w"]
            .map(|name| Member {
                name: name.to_owned(),
                is_witness: name == "w",
            })
            .to_vec(),
        ..Facts::default()
    };
    let (_, found) = check(two, &facts);
    let own = found.iter().find(|d| d.code == Code::FencingOff);
    assert_eq!(own.expect("found").message, "fencing is disabled");
}

#[test]
fn a_pair_needs_a_device_that_proves_a_power_off_or_is_trusted() {
    let (trusted, unproven) = (Code::TrustedDevice, Code::PairWithoutPowerFencing);
    for (agent, parameters, expected) in [
        ("fence_sbd", "devices=/dev/a", None),
        ("fence_kdump", "", Some(unproven)),
        ("fence_kdump", "pcmk_trust_success=true", Some(unproven)),
        ("external/ec2", "", Some(unproven)),
        ("external/ec2", "pcmk_trust_success=true", Some(trusted)),
        ("fence_brocade", "pcmk_trust_success=true", Some(unproven)),
    ] {
        let text = format!(
            "node n1\nnode n2\nprimitive a Dummy op monitor interval=10s\n\
             primitive f stonith:{agent} params pcmk_host_list=\"n1 n2\" {parameters}\n"
        );
        let codes = check(&text, &Facts::default())
            .1
            .into_iter()
            .map(|it| it.code);
        let found = Vec::from_iter(codes.filter(|it| [trusted, unproven].contains(it)));
        assert_eq!(found, Vec::from_iter(expected), "{text}");
    }
}

#[test]
fn a_device_that_works_without_the_servers_power_needs_no_second_level() {
    for (agent, expected) in [
        ("fence_ipmilan", true),
        ("fence_sbd", false),
        ("fence_mpath", false),
        ("fence_brocade", false),
    ] {
        let text = format!(
            "node n1\nnode n2\nnode n3\nprimitive a Dummy op monitor interval=10s\n\
             primitive f stonith:{agent} params pcmk_host_list=\"n1 n2 n3\"\n"
        );
        let found = check(&text, &Facts::default()).1;
        let has_note = found.iter().any(|it| it.code == Code::SingleFencePath);
        assert_eq!(has_note, expected, "{agent}");
    }
}
