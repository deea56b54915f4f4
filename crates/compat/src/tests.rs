//! The calls that agents were seen to make, and what they must get for them.

mod by_hand;
mod crm_mon;
mod monitoring;
mod runbooks;
mod schema;
mod treatment;

use quorate_client::error::Error;
use quorate_core::api::admin::{Access, Lifetime, LocalView, Request, Response};
use quorate_core::base::ids::{LogIndex, NodeName, RaftId};
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{
    ClusterState, Member, MemberRole, MoveRecord, NodeStatus, OpRecord, Presence, ResourceRecord,
};

use super::cluster::{self, Body, Cluster, Said};
use super::{attrd_updater, attribute, cibadmin, crm_failcount, crm_node, crm_resource};

/// A cluster that answers from its state and remembers what it was asked to change; of that it takes up configurations.
struct Played {
    state: ClusterState,
    changes: Vec<Request>,
    /// Statements that others add just before the next ones.
    rivals: Vec<&'static str>,
}

impl Played {
    fn configure(&mut self, text: String) {
        self.state.document.text = text;
        self.state.document.revision += 1;
        // Through the encoding, which derives the configuration.
        self.state = ClusterState::decode(&self.state.encode()).unwrap();
    }
}

impl Cluster for Played {
    fn state(&mut self) -> Result<(ClusterState, LocalView), Error> {
        let local = LocalView {
            name: "n1".into(),
            leader: Some("n1".into()),
            has_quorum: true,
            wall_ms: 1_800_000_000_000,
            ..LocalView::default()
        };
        Ok((self.state.clone(), local))
    }

    fn ask(&mut self, request: &Request) -> Result<Response, Error> {
        if let Request::Attribute {
            node,
            name,
            access: Access::Get,
            lifetime,
            ..
        } = request
        {
            let status = &self.state.nodes.get(node);
            let value = status.and_then(|status| match lifetime {
                Lifetime::Reboot => status.transient.get(name),
                Lifetime::Private => status.private.get(name),
                Lifetime::Forever => status.permanent.get(name),
            });
            return Ok(Response::Value(value.cloned()));
        }
        if let Request::Clear { resource, node, .. } = request {
            let is_meant = |record: &MoveRecord| {
                record.resource == *resource
                    && node.as_ref().is_none_or(|node| record.node == *node)
            };
            if !self.state.moves.values().any(is_meant) {
                let (resource, advice) = (resource.clone(), String::new());
                return Err(quorate_core::api::reason::Refusal::NothingToClear {
                    resource,
                    advice,
                }
                .into());
            }
        }
        if let Request::Apply { text, based_on, .. } = request {
            if let Some(rival) = self.rivals.pop() {
                self.configure(format!("{}{rival}\n", self.state.document.text));
            }
            let document = &self.state.document;
            if *based_on != Some(document.revision) {
                return Ok(Response::Conflict {
                    revision: document.revision,
                    text: document.text.clone(),
                    who: "another".into(),
                });
            }
            self.configure(text.clone());
        }
        self.changes.push(request.clone());
        Ok(Response::Done {
            text: String::new(),
            index: LogIndex(1),
        })
    }
}

fn played() -> Played {
    let mut state = ClusterState::default();
    state.document.text = "property stonith-enabled=false\nprimitive db ocf:heartbeat:Dummy params state=/tmp/x \
                           meta target-role=Started\nprimitive ip ocf:heartbeat:IPaddr2 params ip=10.0.0.1\n\
                           group g db ip\n"
        .into();
    for (name, id) in [("n1", 1), ("n2", 2), ("n3", 3)] {
        let member = Member {
            raft_id: RaftId(id),
            role: MemberRole::Voter,
            ..Member::default()
        };
        state.members.insert(name.into(), member);
        let presence = if name == "n3" {
            Presence::Lost
        } else {
            Presence::Online
        };
        state.nodes.insert(
            name.into(),
            NodeStatus {
                presence,
                has_history: true,
                ..NodeStatus::default()
            },
        );
    }
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.transient.insert("rabbit-master".into(), "true".into());
    n1.transient
        .insert("fail-count-db#monitor_10000".into(), "3".into());
    n1.transient
        .insert("fail-count-db#start_0".into(), "INFINITY".into());
    n1.permanent.insert("cookie".into(), "secret".into());
    let start = OpRecord {
        key: "db_start_0".into(),
        operation: "start".into(),
        call_id: 4,
        ..OpRecord::default()
    };
    let record = ResourceRecord {
        class: "ocf".into(),
        provider: Some("heartbeat".into()),
        agent: "Dummy".into(),
        operations: [("db_last_0".to_owned(), start.into())].into(),
        ..ResourceRecord::default()
    };
    n1.resources.insert("db".into(), record.into());
    // Through the encoding, which derives the configuration.
    Played {
        state: ClusterState::decode(&state.encode()).unwrap(),
        changes: Vec::new(),
        rivals: Vec::new(),
    }
}

fn call(cluster: &mut Played, body: Body, line: &str) -> Said {
    let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    body(&arguments, cluster).unwrap_or_else(|said| said)
}

#[track_caller]
fn check(body: Body, line: &str, out: &str, code: u8) {
    let said = call(&mut played(), body, line);
    assert_eq!(
        (said.out.as_str(), said.code),
        (out, code),
        "{line}: {}",
        said.err
    );
}

#[track_caller]
fn changes(body: Body, line: &str) -> Request {
    let mut cluster = played();
    let said = call(&mut cluster, body, line);
    assert_eq!(
        (said.out.as_str(), said.code),
        ("", 0),
        "{line}: {}",
        said.err
    );
    cluster.changes.pop().expect("a change")
}

#[track_caller]
#[allow(clippy::needless_pass_by_value, reason = "literals")]
fn sets(body: Body, line: &str, expected: (&str, &str, Access, Lifetime)) {
    match changes(body, line) {
        Request::Attribute {
            node,
            name,
            access,
            lifetime,
            ..
        } => {
            assert_eq!(
                (node.0.as_str(), name.as_str(), access, lifetime),
                expected,
                "{line}"
            );
        }
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn rabbitmq_reads_and_sets_its_attributes() {
    let tool = attribute::crm_attribute;
    check(
        tool,
        "-N n1 -l reboot --name rabbit-master --query",
        "scope=status  name=rabbit-master value=true\n",
        0,
    );
    check(tool, "-N n1 -l reboot --name nosuch --query", "", 105);
    check(
        tool,
        "-N n9 -l reboot --name rabbit-master --query",
        "",
        105,
    );
    let set = |text: &str| Access::Set(text.into());
    sets(
        tool,
        "-N n2 -l reboot --name rabbit-start-time --update 1700000000",
        (
            "n2",
            "rabbit-start-time",
            set("1700000000"),
            Lifetime::Reboot,
        ),
    );
    sets(
        tool,
        "-N n2 -l reboot --name rabbit-master --delete",
        ("n2", "rabbit-master", Access::Delete, Lifetime::Reboot),
    );
    sets(
        tool,
        "-n master-p_rabbitmq-server --lifetime forever -N n1 -l reboot -v 100",
        (
            "n1",
            "master-p_rabbitmq-server",
            set("100"),
            Lifetime::Reboot,
        ),
    );
}

#[test]
fn galera_reads_bare_values_and_sets_its_score() {
    let tool = attribute::crm_attribute;
    check(
        tool,
        "-N n1 -l reboot --name rabbit-master --quiet",
        "true\n",
        0,
    );
    check(
        tool,
        "-N n1 -l reboot --name galera-last-committed --quiet",
        "",
        105,
    );
    sets(
        tool,
        "-N n1 -l reboot --name galera-bootstrap -v true",
        (
            "n1",
            "galera-bootstrap",
            Access::Set("true".into()),
            Lifetime::Reboot,
        ),
    );
    sets(
        tool,
        "-N n1 -l reboot --name galera-bootstrap -D",
        ("n1", "galera-bootstrap", Access::Delete, Lifetime::Reboot),
    );
    let ask = |line: &str| {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        attribute::parse(&arguments, Some("galera:1")).unwrap()
    };
    let promoted = ask("-p -N n1 -v 100");
    assert_eq!(
        (promoted.name.as_str(), promoted.scope),
        ("master-galera", attribute::Scope::Status)
    );
    assert_eq!(ask("-p -D -N n1").command, attribute::Command::Delete);
    assert_eq!(ask("--promotion=db -N n1").name, "master-db");
}

#[test]
fn crm_master_scores_the_resource_that_it_is_called_for() {
    let ask = |line: &str| {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        attribute::parse(
            &attribute::master_arguments(&arguments, Some("p_rabbit:2"))?,
            None,
        )
    };
    let given = ask("-N n2 -l reboot -v 1000").unwrap();
    assert_eq!(
        (given.name.as_str(), given.scope),
        ("master-p_rabbit", attribute::Scope::Status)
    );
    assert_eq!(ask("-v 10").unwrap().scope, attribute::Scope::Nodes);
    assert_eq!(ask("-r other -Q -G").unwrap().name, "master-other");
    assert!(attribute::master_arguments(&["-D".to_owned()], None).is_err());
}

#[test]
fn options_of_the_cluster() {
    let tool = attribute::crm_attribute;
    check(
        tool,
        "--type=crm_config --name=stonith-enabled --query --quiet --default=true",
        "false\n",
        0,
    );
    check(
        tool,
        "--type=crm_config --name=no-quorum-policy --query",
        "",
        105,
    );
    check(
        tool,
        "-n nosuch -d 7",
        "scope=crm_config  name=nosuch value=7\n",
        0,
    );
    match changes(
        tool,
        "--type crm_config --name db_REPL_INFO -s mysql_replication -v n1|mysql-bin.1|107",
    ) {
        Request::Apply { text, based_on, .. } => {
            let line = "property mysql_replication: db_REPL_INFO=\"n1|mysql-bin.1|107\"\n";
            assert!(text.ends_with(line), "{text}");
            assert_eq!(based_on, Some(0));
        }
        other => panic!("{other:?}"),
    }
    check(tool, "--bogus", "", 64);
    check(tool, "-N n1 -l sometimes -n x", "", 64);
}

#[test]
fn attrd_updater_reads_any_node() {
    let tool = attrd_updater::run;
    check(
        tool,
        "-p --name rabbit-master --node n1 --query",
        "name=\"rabbit-master\" host=\"n1\" value=\"true\"\n",
        0,
    );
    check(
        tool,
        "-n rabbit-master -Q",
        "name=\"rabbit-master\" host=\"n1\" value=\"true\"\n",
        0,
    );
    check(tool, "-p --name rabbit-master --node n2 --query", "", 78);
    check(
        tool,
        "-n rabbit-master -Q -A",
        "name=\"rabbit-master\" host=\"n1\" value=\"true\"\n",
        0,
    );
    sets(
        tool,
        "-p --name x --node n2 --update 5",
        ("n2", "x", Access::Set("5".into()), Lifetime::Private),
    );
    sets(
        tool,
        "-D -n pingd -d 5",
        ("n1", "pingd", Access::Delete, Lifetime::Reboot),
    );
    sets(
        tool,
        "-n pingd -v 1000 -d 5s",
        ("n1", "pingd", Access::Set("1000".into()), Lifetime::Reboot),
    );
    sets(
        tool,
        "-n count -U count++",
        ("n1", "count", Access::Add(1), Lifetime::Reboot),
    );
    check(tool, "-Q", "", 64);
}

#[test]
fn crm_node_tells_who_is_there() {
    let tool = crm_node::run;
    check(tool, "-l -p", "n1 n2 \n", 0);
    check(tool, "-p -l", "1 n1 member\n2 n2 member\n3 n3 lost\n", 0);
    check(tool, "-n", "n1\n", 0);
    check(tool, "-q", "1\n", 0);
    check(tool, "-i", "1\n", 0);
    check(tool, "-N 2", "n2\n", 0);
    check(tool, "-N 9", "", 105);
    check(tool, "", "", 64);
}

/// `ocf_local_nodename` takes the second word of a line with Pacemaker's name, and asks `crm_node` from 1.1.8 on.
#[test]
fn pacemakerd_has_a_version_and_no_daemon() {
    let version = cluster::version();
    let (_, rest) = version.split_once("Pacemaker ").unwrap();
    assert_eq!(rest.split(' ').next(), Some("2.1.5"));
    check(cluster::pacemakerd, "-f", "", 64);
}

#[test]
fn fail_counts() {
    check(
        crm_failcount::run,
        "-G -r db -N n1",
        "scope=status  name=fail-count-db value=INFINITY\n",
        0,
    );
    check(
        crm_failcount::run,
        "-G -r db -n monitor -I 10s -q",
        "3\n",
        0,
    );
    check(crm_failcount::run, "-G -r ip -q", "0\n", 0);
    assert!(matches!(
        changes(crm_failcount::run, "-D -r db -N n2"),
        Request::Cleanup { .. }
    ));
}

#[test]
fn standby() {
    let tool = attribute::crm_standby;
    check(
        tool,
        "-G -N n1",
        "scope=status  name=standby value=off\n",
        0,
    );
    assert!(matches!(
        changes(tool, "-v on -N n2"),
        Request::Standby { .. }
    ));
    assert!(matches!(changes(tool, "-D -N n2"), Request::Standby { .. }));
}

#[test]
fn crm_resource_locates_and_reads() {
    let tool = crm_resource::run;
    check(tool, "-W -r db", "resource db is running on: n1\n", 0);
    check(tool, "-r g --locate", "resource g is running on: n1\n", 0);
    check(tool, "-W -r ip", "", 0);
    check(tool, "-W -r nosuch", "", 105);
    check(tool, "-r db -g state", "/tmp/x\n", 0);
    check(tool, "-r db -m -g target-role", "Started\n", 0);
    check(tool, "-Q -r db -z -g cpu", "", 0);
    check(tool, "-l", "db\nip\n", 0);
    assert!(matches!(
        changes(tool, "-C -r db -N n1"),
        Request::Cleanup { .. }
    ));
    assert!(matches!(
        changes(tool, "--move -r g -N n2"),
        Request::Move { .. }
    ));
    // `pgsql` keeps a copy that lags behind off its node so.
    assert!(matches!(
        changes(tool, "-B -r g -N n1"),
        Request::Ban { node: Some(node), .. } if node.0 == "n1"
    ));
    // `azure-events` waits until none is pending.
    let operations = call(&mut played(), tool, "--list-operations -N n1").out;
    assert!(
        operations.contains("db_start_0 (node=n1, call=4, rc=0"),
        "{operations}"
    );
    assert!(operations.ends_with(": complete\n"), "{operations}");
    insta::assert_snapshot!(call(&mut played(), tool, "-L").out, @r"
    Full List of Resources:
      * Resource Group: g:
        * db	(ocf:heartbeat:Dummy):	 Started n1 (reached migration-threshold on n1)
        * ip	(ocf:heartbeat:IPaddr2):	 Stopped
    ");
}

/// `NodeUtilization` tells what its node can carry, `VirtualDomain` what its guest needs: the scheduler counts with both.
#[test]
fn capacities_and_needs_decide_where_a_resource_runs() {
    let (node, resource) = (attribute::crm_attribute as Body, crm_resource::run as Body);
    let mut cluster = played();
    cluster.configure(
        "# mine\nnode n1 attributes rack=7\nproperty stonith-enabled=false placement-strategy=utilization\n\
         primitive vm ocf:heartbeat:Dummy\n"
            .into(),
    );
    let mut said = |body: Body, line: &str| {
        let said = call(&mut cluster, body, line);
        (said.out, said.code)
    };
    let done = || (String::new(), 0);
    let query = "--quiet -t nodes --node n1 -z -n cpu";
    assert_eq!(said(node, query), (String::new(), 105));
    for line in [
        "-t nodes --node n1 -z -n cpu -v 3",
        "-t nodes --node n2 -z -n cpu -v 7",
        "-t nodes --node n2 -z -n cpu -v cpu++",
        "-t nodes --node n2 -z -n cpu -v 8",
    ] {
        assert_eq!(said(node, line), done(), "{line}");
    }
    assert_eq!(said(node, query), ("3\n".into(), 0));
    assert_eq!(
        said(node, "-N n2 -z -n cpu -G"),
        ("scope=nodes  name=cpu value=8\n".into(), 0)
    );
    assert_eq!(said(resource, "-r vm:0 -z -p cpu -v 4"), done());
    assert_eq!(said(resource, "-Q -r vm -z -g cpu"), ("4\n".into(), 0));
    assert_eq!(cluster.changes.len(), 4, "what is so already is no change");
    assert_eq!(
        cluster.state.document.text,
        "# mine\nnode n1 attributes rack=7 \\\n\tutilization cpu=3\n\
         property stonith-enabled=false placement-strategy=utilization\n\
         primitive vm ocf:heartbeat:Dummy \\\n\tutilization cpu=4\nnode n2 utilization cpu=8\n"
    );
    let place = |state: &ClusterState| {
        let cib = facts::cib(state, Quorum::Has, 1_800_000_000_000);
        let plan =
            quorate_scheduler::schedule(&cib, &quorate_status::inputs::options(1_800_000_000));
        let mut placements = plan.placements.into_iter();
        placements
            .find(|one| one.resource == "vm")
            .unwrap()
            .next
            .clone()
    };
    assert_eq!(place(&cluster.state).as_deref(), Some("n2"));
    call(&mut cluster, node, "-N n2 -z -n cpu -D");
    assert_eq!(place(&cluster.state), None, "no node can carry it");
    let line = "--resource=vm --utilization --delete-parameter=cpu";
    assert_eq!(call(&mut cluster, resource, line), Said::nothing());
    assert!(place(&cluster.state).is_some());
    for line in [
        "-N n1 -z -n cpu -v many",
        "-N n1 -z -l reboot -n cpu -v 1",
        "-t crm_config -z -n cpu",
    ] {
        check(node, line, "", 64);
    }
    check(node, "-N n9 -z -n cpu -v 1", "", 105);
}

/// Agents of all nodes begin at once, and the operator may be at work, too.
#[test]
fn a_change_of_the_configuration_keeps_what_others_changed() {
    let mut cluster = played();
    cluster.rivals = vec!["node n2 utilization cpu=2", "# a remark"];
    let line = "-t nodes --node n1 -z -n cpu -v 1";
    let said = call(&mut cluster, attribute::crm_attribute, line);
    assert_eq!(said, Said::nothing());
    assert_eq!(cluster.changes.len(), 1);
    let end = "# a remark\nnode n2 utilization cpu=2\nnode n1 utilization cpu=1\n";
    let text = &cluster.state.document.text;
    assert!(text.ends_with(end), "{text}");
}

#[test]
fn crm_resource_sets_parameters_and_takes_them_out() {
    let after = |line: &str| {
        let mut cluster = played();
        cluster.configure(
            "primitive db Dummy params state=/tmp/x meta target-role=Started\nprimitive ip Dummy\ngroup g db ip\n\
             primitive web Dummy\nclone webs web\nxml <primitive id=\"x\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>\n"
                .into(),
        );
        let before = cluster.state.document.text.clone();
        let said = call(&mut cluster, crm_resource::run, line);
        let after = cluster.state.document.text;
        assert_eq!(said.code == 0, said.err.is_empty(), "{line}: {said:?}");
        let changed = after.lines().filter(|line| !before.contains(line));
        (changed.collect::<Vec<_>>().join("|"), said.code)
    };
    for (line, changed, code) in [
        (
            "-r db -p state -v /tmp/y",
            "primitive db Dummy params state=/tmp/y meta target-role=Started",
            0,
        ),
        (
            "-r db --set-parameter=fake --parameter-value=\"a",
            "primitive db Dummy params state=/tmp/x fake=\"\\\"a\" meta target-role=Started",
            0,
        ),
        (
            "-r db -d state",
            "primitive db Dummy meta target-role=Started",
            0,
        ),
        ("-r db -d nosuch", "", 0),
        // The clone's, since what is cloned has none of its own; the member's follows the group's.
        (
            "-r web -m -p priority -v 5",
            "clone webs web \\|\tmeta priority=5",
            0,
        ),
        (
            "-r g -m -p target-role -v Stopped",
            "primitive db Dummy params state=/tmp/x meta target-role=Stopped|group g db ip \\|\tmeta target-role=Stopped",
            0,
        ),
        ("-r db -p target-role -v Stopped", "", 64),
        ("-r db -p state", "", 64),
        ("-r nosuch -p state -v x", "", 105),
        ("-r x -p state -v x", "", 1),
    ] {
        assert_eq!(after(line), (changed.to_owned(), code), "{line}");
    }
}

#[test]
fn cibadmin_shows_what_agents_look_for() {
    let tool = cibadmin::run;
    check(
        tool,
        "-Q --xpath //node_state[@crmd='online']//nvpair[@name='rabbit-master']",
        "<nvpair id=\"status-n1-rabbit-master\" name=\"rabbit-master\" value=\"true\"/>\n",
        0,
    );
    check(tool, "-Q --xpath //nosuch", "", 105);
    check(tool, "-D -X x", "", 78);
    let whole = call(&mut played(), tool, "-Q").out;
    let parsed = quorate_model::xml::read::read(&whole);
    assert!(whole.contains("<primitive id=\"db\""), "{whole}");
    assert!(parsed.is_ok(), "{whole}");
}
