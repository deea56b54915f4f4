//! Where things go, and what is tried on the way: small clusters for single rules of placement.

use crate::cluster::{Cluster, absent, dummy, history, meta, op, pair, runs};

/// A promotable clone that is promoted on `b`, where it may not be, and an address that goes with it.
fn promoted_where_it_may_not_be(managed: &str) -> Cluster {
    let promoted = history("st", &op("st", "promote", 0, 3, 0));
    Cluster::new()
        .node("a", "", "", &[absent("st"), absent("ip")])
        .node("b", "", "", &[promoted, runs("ip")])
        .resources(&format!(
            r#"<clone id="all">{}{}</clone>{}"#,
            meta(
                "all",
                &(pair("promotable", "true") + &pair("is-managed", managed))
            ),
            dummy("st", ""),
            dummy("ip", "")
        ))
        .constraints(
            r#"<rsc_location id="l" rsc="all" node="b" score="-INFINITY"/>
            <rsc_colocation id="c" rsc="ip" with-rsc="all" with-rsc-role="Promoted" score="INFINITY"/>"#,
        )
}

#[test]
fn what_goes_with_a_promoted_instance_that_is_not_managed_stays_beside_it() {
    promoted_where_it_may_not_be("false").never_says("Stop ip");
    promoted_where_it_may_not_be("true").says("* Stop ip ( b ) due to node availability");
}

#[test]
fn an_instance_with_a_failed_member_gives_way_to_one_without() {
    let group = format!(
        r#"<group id="g">{}{}</group>"#,
        dummy("p", ""),
        dummy("q", "")
    );
    let failed = history("q:0", &op("q:0", "monitor", 10_000, 3, 1));
    let cluster = Cluster::new()
        .node(
            "a",
            "",
            "",
            &[runs("p:0"), failed, runs("p:1"), runs("q:1")],
        )
        .resources(&format!(
            r#"<clone id="all">{}{group}</clone>"#,
            meta(
                "all",
                &(pair("globally-unique", "true")
                    + &pair("clone-max", "2")
                    + &pair("clone-node-max", "2"))
            )
        ));
    cluster.says("* Recover q:0 ( a )");
    // With room for one only it is the sound one that stays.
    let text = cluster.configuration.replace(
        r#"name="clone-node-max" value="2""#,
        r#"name="clone-node-max" value="1""#,
    );
    let cluster = Cluster {
        configuration: text,
        ..cluster
    };
    cluster.says("* Stop p:0 ( a ) due to node availability");
    cluster.never_says("Stop p:1");
}

#[test]
fn instances_that_keep_away_from_a_clone_keep_away_from_all_of_it() {
    let clone = |id: &str, inner: &str| {
        let interleave = meta(id, &pair("interleave", "true"));
        format!(
            r#"<clone id="{id}">{interleave}{}</clone>"#,
            dummy(inner, "")
        )
    };
    let both = [runs("p"), runs("q")];
    let text = Cluster::new()
        .node("a", "", "", &both)
        .node("b", "", "", &both)
        .node("c", "", "", &both)
        .resources(&(clone("ps", "p") + &clone("qs", "q")))
        .constraints(
            r#"<rsc_colocation id="k" rsc="qs" with-rsc="ps" score="-INFINITY"/>
            <rsc_location id="l" rsc="ps" node="a" score="-INFINITY"/>"#,
        )
        .text();
    let after = "* Clone Set: qs [q]:\n* Started: [ a ]\n* Stopped: [ b c ]";
    assert!(text.contains(after), "{text}");
}

#[test]
fn no_instance_starts_beside_one_that_has_failed_and_is_left_alone() {
    let monitor =
        r#"<operations><op id="m" name="monitor" interval="10s" on-fail="block"/></operations>"#;
    let failed = op("p", "start", 0, 2, 0) + &op("p", "monitor", 10_000, 3, 1);
    let cluster = Cluster::new()
        .node("a", "", "", &[history("p", &failed)])
        .node("b", "", "", &[absent("p")])
        .node("c", "", "", &[absent("p")])
        .down()
        .resources(&format!(
            r#"<clone id="all">{}</clone>"#,
            dummy("p", monitor)
        ));
    assert_eq!(cluster.text().matches("* Start p").count(), 1);
    cluster.never_says("p start on a");
}

#[test]
fn a_replica_goes_to_what_needs_it_and_avoids_only_the_promoted_instance() {
    let options = pair("promotable", "true") + &pair("clone-max", "2");
    let stopped = [absent("db"), absent("reports")];
    let score = |value| {
        let pair = pair("master-db", value);
        format!(r#"<instance_attributes id="score">{pair}</instance_attributes>"#)
    };
    // The IDs decide which of two equally strong colocations is applied first.
    for id in ["apart", "separate"] {
        let cluster = Cluster::new()
            .node("a", "", &score("5"), &stopped)
            .node("b", "", &score("10"), &stopped)
            .node("c", "", &score("5"), &stopped)
            .resources(&format!(
                r#"<clone id="dbs">{}{}</clone>{}"#,
                meta("dbs", &options),
                dummy("db", ""),
                dummy("reports", "")
            ))
            .constraints(&format!(
                r#"<rsc_location id="not-b" rsc="reports" node="b" score="-INFINITY"/>
                <rsc_location id="not-c" rsc="reports" node="c" score="-INFINITY"/>
                <rsc_colocation id="{id}" rsc="reports" with-rsc="dbs" with-rsc-role="Promoted" score="-INFINITY"/>
                <rsc_colocation id="beside" rsc="reports" with-rsc="dbs" score="INFINITY"/>"#
            ));
        cluster.says("* Start reports ( a )");
        cluster.says("* Promoted: [ b ]");
    }
}
