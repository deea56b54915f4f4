//! What `crm_mon` prints, kept as snapshots.

use quorate_client::clock;
use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, Presence, TicketRecord};
use quorate_fixtures::{NOW, bad_day, cluster, eventful, node, started};
use quorate_status::activity::Role;
use quorate_status::report::{Report, Section, Selection};

use super::schema;
use crate::{crm_mon_xml, fixed};

/// What `crm_mon` prints for these arguments, with the fixtures' times as `DATE`.
pub(super) fn crm_mon(view: &(ClusterState, LocalView), line: &str) -> String {
    let text = fixed::crm_mon(view, line);
    let times = [0, NOW, NOW - 3000, NOW - 60_000].into_iter();
    let forms = times.flat_map(|at| [clock::iso, clock::date, clock::ctime].map(|form| form(at)));
    forms.fold(text, |text, time| text.replace(&time, "DATE"))
}

#[test]
fn crm_mon_by_node() {
    insta::assert_snapshot!(crm_mon(&cluster(), "-nr"));
}

#[test]
fn crm_mon_in_numbers() {
    insta::assert_snapshot!(crm_mon(&cluster(), "-brD"));
}

/// What is not shown unless one asks for it, of a cluster that has some of each.
#[test]
fn crm_mon_shows_what_it_is_asked_for() {
    let (mut state, local) = bad_day();
    state.document.text += "location off-w db-g -inf: w\nlocation likes-n1 ping-c 100: n1\n";
    state = ClusterState::decode(&state.encode()).unwrap();
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    for (name, value) in [
        ("galera-last-committed", "42"),
        ("fail-count-ping-p#monitor_20000", "2"),
        ("last-failure-ping-p#monitor_20000", "1799999940"),
        ("#host-facts", "{}"),
    ] {
        n2.transient.insert(name.into(), value.into());
    }
    n2.permanent.insert("rack".into(), "7".into());
    state.tickets.insert(
        "site".into(),
        TicketRecord {
            granted: true,
            last_granted: Some(NOW / 1000),
        },
    );
    let text = crm_mon(&(state, local), "--exclude=all -Atfc -m1 -L");
    insta::assert_snapshot!(text);
}

#[test]
fn crm_mon_names_a_lost_node_unclean() {
    let text = crm_mon(&bad_day(), "-n");
    assert!(text.contains("Node n1: UNCLEAN (offline)"), "{text}");
    assert!(
        text.contains("db-mysql-p_monitor_20000 on n1 'not running' (7): call=9"),
        "{text}"
    );
}

#[test]
fn crm_mon_as_xml_is_well_formed_and_one_resource_a_line() {
    let xml = crm_mon(&cluster(), "--output-as=xml");
    let line = xml.lines().find(|l| l.contains("id=\"db-ip-p\"")).unwrap();
    let places: Vec<usize> = [" id=", " role=", " active=", " orphaned=", " failed="]
        .iter()
        .map(|a| line.find(a).unwrap())
        .collect();
    assert!(places.is_sorted(), "{line}");
    insta::assert_snapshot!(xml);
}

/// Galera's agent greps for the name without a number, in a line that says Promoted, active and not failed.
#[test]
fn copies_that_are_alike_go_by_one_name_in_xml() {
    let (state, local) = cluster();
    let selection = Selection {
        sections: [Section::Resources].into(),
        ..Selection::default()
    };
    let xml = |is_unique| {
        let mut report = Report::new(&state, &local, &selection);
        let mut lines = report.picture.resources.iter_mut();
        let copy = lines.find(|r| r.id == "ping-p").unwrap();
        copy.active[0].id = "ping-p:0".to_owned();
        copy.active[0].role = Role::Promoted;
        copy.is_unique = is_unique;
        crm_mon_xml::draw(&report)
    };
    let promoted = |xml: String| {
        xml.lines()
            .find(|l| l.contains("Promoted"))
            .unwrap()
            .to_owned()
    };
    let line = promoted(xml(false));
    assert!(line.contains("resource id=\"ping-p\""), "{line}");
    let line = promoted(xml(true));
    assert!(line.contains("resource id=\"ping-p:0\""), "{line}");
}

/// The galera agent's `two_node_mode` counts these: two members, and both clean, or the survivor must not bootstrap.
#[test]
fn galera_counts_the_members_of_a_pair() {
    let counted = |presence| {
        let (mut state, local) = cluster();
        state.members.remove(&NodeName::from("w"));
        state.nodes.remove(&NodeName::from("w"));
        state.nodes.insert(NodeName::from("n2"), node(presence));
        let xml = crm_mon(&(state, local), "-1X");
        let nodes = xml.lines().filter(|line| line.contains("<node name="));
        let members: Vec<&str> = nodes.filter(|l| l.contains("type=\"member\"")).collect();
        let clean = members.iter().filter(|l| l.contains("unclean=\"false\""));
        (members.len(), clean.count())
    };
    assert_eq!(counted(Presence::Online), (2, 2));
    assert_eq!(counted(Presence::Lost), (2, 1));
    assert_eq!(counted(Presence::Fenced), (2, 2));
}

/// The agent's pattern would also find the wish (`target_role="Master"`), and no database would be bootstrapped.
#[test]
fn a_wish_to_be_promoted_is_no_promotion_in_xml() {
    let (mut state, local) = cluster();
    state.document.text += "primitive db galera\nms ms-db db meta target-role=Master\n";
    state = ClusterState::decode(&state.encode()).unwrap();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.resources.insert("db".into(), started("ocf").into());
    let xml = crm_mon(&(state, local), "-1X");
    let line = xml.lines().find(|l| l.contains("resource id=\"db\""));
    let line = line.expect("the database is there");
    assert!(line.contains("role=\"Unpromoted\""), "{line}");
    let mut resources = xml.lines().filter(|line| line.contains("resource"));
    assert!(
        !resources.any(|line| line.contains("Master") || line.contains("role=\"Promoted")),
        "{xml}"
    );
}

/// Against Pacemaker's own schema, where that is installed.
#[test]
fn crm_mon_as_xml_keeps_to_the_schema() {
    for view in [cluster(), bad_day(), eventful("")] {
        for options in [
            "",
            "-n",
            "-D",
            "--node=n2",
            "--resource=db-ip-p",
            "--exclude=all",
        ] {
            for format in ["-X", "--output-as=xml"] {
                schema::assert_valid(&crm_mon(&view, &format!("{format} {options}")));
            }
        }
    }
}
