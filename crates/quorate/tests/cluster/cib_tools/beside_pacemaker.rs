//! The same commands with Pacemaker's tools on a file, with Quorate's on a file, and with Quorate's on a cluster.

use quorate_model::xml::Element;

use super::{Shell, configured, is_installed};

/// Arguments of `cibadmin`, applied in this order.
const CIBADMIN: &str = r#"
-Q -o tags
-Q -o alerts -n
-Q -e -A '//primitive[contains(@type, "umm") and not(@class="stonith")]'
-Q -A '//resource_set[position()=2]/*/@id | //obj_ref'
-Q -A //nosuch
-C -o resources -X '<resources><primitive id="x" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="x-m"><nvpair id="x-t" name="target-role" value="Stopped"/></meta_attributes></primitive></resources>'
-C -o resources -X '<primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/>'
-C -o resources -X '<primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>'
-C -o constraints -X '<primitive id="y" class="ocf" provider="heartbeat" type="Dummy"/>'
-C -X '<primitive id="y" class="ocf" provider="heartbeat" type="Dummy"/>'
-C -o resources -X '<primitive id="y"/>'
-C -o resources -X '<group id="y"/>'
-C -o resources
-C -o resources -x missing.xml
-C -o constraints -X '<rsc_location id="k" rsc="y" node="n1" score="5"/>'
-C -o constraints -X '<rsc_location id="k" rsc="a" node="n1" score="lots"/>'
-C -o constraints -X '<rsc_location id="k" rsc="a" node="n1" score="1" role="Boss"/>'
-C -o constraints -X '<rsc_location id="k" rsc="a" node="n1" score="1" colour="red"/>'
-C -o constraints -X '<rsc_order id="k" first="a" then="g" kind="Sometimes"/>'
-C -o constraints -X '<rsc_location id="k" rsc="a"><rule id="r" score="1"><expression id="e" attribute="rack" operation="eq" value="a"/></rule></rsc_location>'
-M -X '<expression id="e" value="b"/>'
-M -X '<nvpair id="nosuch" value="1"/>'
-M -X '<primitive id="x"><meta_attributes id="x-m"><nvpair id="x-p" name="priority" value="1"/></meta_attributes></primitive>'
-M -X '<rsc_colocation id="co" score="score+=5"/>'
-M -X '<primitive id="c" description="a &quot;quoted&quot; # text"/>'
-M -c -o rsc_defaults -X '<meta_attributes id="d"><nvpair id="d-p" name="priority" value="1"/></meta_attributes>'
-R -X '<rsc_colocation id="co" rsc="x" with-rsc="a" score="6"/>'
-R -o constraints -X '<rsc_location id="nosuch" rsc="a" node="n1" score="6"/>'
-R -X '<cib epoch="0"/>'
-D -X '<rsc_order id="o" kind="Mandatory"/>'
-D -X '<rsc_order id="o"/>'
-D -X '<primitive id="a"/>'
-D -X '<constraints/>'
-D -o constraints -X '<constraints><rsc_location id="l"/></constraints>'
-D -A '//nosuch'
-d -A '//rsc_location'
-d -f -A '//rsc_location | //alerts'
"#;

const CRM_TICKET: &str = "\
-w
-t site -c
-t nosuch -c
-t nosuch -l
-t site -G nosuch
-t site -G nosuch -d default
-t site -r
-r -f
-t site -r -f
-t other -r -f
-l
-L
-q
-t site -q";

/// Tickets have no order.
fn lines(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    if text.contains("other") {
        lines.sort_unstable();
    }
    lines
}

fn has_pacemaker() -> bool {
    is_installed(&[
        "/usr/sbin/cibadmin",
        "/usr/sbin/crm_diff",
        "/usr/sbin/crm_ticket",
        "/usr/sbin/crm_verify",
    ])
}

#[test]
fn cibadmin_and_crm_ticket_have_the_results_of_the_real_tools() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = has_pacemaker().then(|| configured(root.path())).flatten() else {
        return;
    };
    let shell = Shell::on(&node);
    // The real tool validates the dump against its schema.
    shell.good("cibadmin -Q --secrets | tee real.xml > own.xml; /usr/sbin/crm_verify -x real.xml");
    let ways = ["CIB_file=real.xml /usr/sbin/", "CIB_file=own.xml ", ""];
    let cibadmin = CIBADMIN
        .trim()
        .lines()
        .map(|line| format!("cibadmin {line}"));
    for command in cibadmin.chain(CRM_TICKET.lines().map(|line| format!("crm_ticket {line}"))) {
        let [real, others @ ..] = ways.map(|way| shell.run(&format!("{way}{command}")));
        for own in others {
            assert_eq!(own.code, real.code, "{command}: {own:?}");
            assert!(
                real.code != 0 || lines(&own.out) == lines(&real.out),
                "{command}: {own:?} {real:?}"
            );
        }
    }
    let [real, others @ ..] = ways.map(|way| {
        let secrets = if way.is_empty() { "--secrets" } else { "" };
        Element::parse(&shell.good(&format!("{way}cibadmin -Q -o configuration {secrets}")))
            .unwrap()
    });
    for own in others {
        assert!(own.is_equivalent(&real), "{}\n{}", own.text(), real.text());
    }
}

#[test]
fn patches_and_verdicts_agree_with_the_real_tools() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = has_pacemaker().then(|| configured(root.path())).flatten() else {
        return;
    };
    let shell = Shell::on(&node);
    shell.good(
        r#"cibadmin -Q --secrets | tee old.xml > new.xml
        export CIB_file=new.xml
        cibadmin -R -X '<tag id="both"><obj_ref id="g"/><obj_ref id="f"/><obj_ref id="a"/></tag>'
        cibadmin -R -X '<rsc_ticket id="t" ticket="other" rsc="g"/>'
        cibadmin -D -X '<alerts/>'"#,
    );
    let new = Element::parse(&shell.good("cat new.xml")).unwrap();
    for (maker, user) in [("", "/usr/sbin/"), ("/usr/sbin/", "")] {
        assert_eq!(
            shell
                .run(&format!(
                    "{maker}crm_diff -o old.xml -n new.xml > patch.xml"
                ))
                .code,
            1
        );
        let patched = shell.good(&format!("{user}crm_diff -o old.xml -p patch.xml"));
        assert!(
            Element::parse(&patched).unwrap().is_equivalent(&new),
            "{maker}: {patched}"
        );
    }
    for command in [
        "crm_diff -o old.xml -n old.xml",
        r#"crm_diff -u -o old.xml -N "$(sed 's/ epoch=./&9/' old.xml)""#,
        "crm_diff -c -o new.xml -p patch.xml",
        "crm_diff -c -u -o old.xml -n new.xml",
        "crm_diff -o missing.xml -n new.xml",
        "crm_verify",
        "crm_verify -x old.xml",
        "crm_verify -p < <(cibadmin --empty)",
        "crm_verify -x missing.xml",
        "crm_verify -X '<resources/>'",
        "crm_verify -p < <(sed 's/with-rsc=\"a\"/with-rsc=\"z\"/' old.xml)",
        "crm_verify -p < <(sed 's/score=\"10\"/score=\"ten\"/' old.xml)",
        "crm_verify -p < <(sed 's/value=\"Started\"/value=\"Running\"/' old.xml)",
    ] {
        let [own, real] = ["", "/usr/sbin/"].map(|way| shell.run(&format!("{way}{command}")));
        assert_eq!(own.code, real.code, "{command}: {own:?} {real:?}");
    }
}
