//! A small cluster written by hand, and what is said of it.

use quorate_model::cib::Cib;
use quorate_model::xml::read::read;
use quorate_scheduler::Options;
use quorate_scheduler::pacemaker::{Request, simulate};

pub const NOW: i64 = 1_700_000_000;

/// A cluster under construction.
#[derive(Default)]
pub struct Cluster {
    pub options: String,
    pub nodes: String,
    pub configuration: String,
    pub status: String,
}

pub fn pair(name: &str, value: &str) -> String {
    format!(r#"<nvpair id="n-{name}-{value}" name="{name}" value="{value}"/>"#)
}

/// A result: `task`, its number, what came of it.
pub fn op(rsc: &str, task: &str, interval: u32, call: i32, rc: i32) -> String {
    let expected = if task == "monitor" && interval == 0 {
        7
    } else {
        0
    };
    let id = if interval == 0 {
        format!("{rsc}_last_0")
    } else {
        format!("{rsc}_{task}_{interval}")
    };
    format!(
        r#"<lrm_rsc_op op-digest="" id="{id}" operation_key="{rsc}_{task}_{interval}" operation="{task}" call-id="{call}"
        rc-code="{rc}" op-status="{}" interval="{interval}" transition-key="1:{call}:{expected}:x"/>"#,
        if rc == 193 { -1 } else { 0 }
    )
}

pub fn history(rsc: &str, ops: &str) -> String {
    format!(r#"<lrm_resource id="{rsc}" class="ocf" provider="x" type="D">{ops}</lrm_resource>"#)
}

pub fn runs(rsc: &str) -> String {
    history(rsc, &op(rsc, "start", 0, 2, 0))
}

pub fn absent(rsc: &str) -> String {
    history(rsc, &op(rsc, "monitor", 0, 1, 7))
}

pub fn dummy(id: &str, inner: &str) -> String {
    format!(r#"<primitive id="{id}" class="ocf" provider="x" type="D">{inner}</primitive>"#)
}

pub fn meta(of: &str, pairs: &str) -> String {
    format!(r#"<meta_attributes id="{of}-meta">{pairs}</meta_attributes>"#)
}

impl Cluster {
    pub fn new() -> Self {
        Self {
            options: pair("fencing-enabled", "false"),
            ..Self::default()
        }
    }

    pub fn node(mut self, name: &str, extra: &str, transient: &str, histories: &[String]) -> Self {
        self.nodes += &format!(r#"<node id="id-{name}" uname="{name}">{extra}</node>"#);
        self.status += &format!(
            r#"<node_state id="id-{name}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">
            <transient_attributes id="t-{name}">{transient}</transient_attributes>
            <lrm id="id-{name}"><lrm_resources>{}</lrm_resources></lrm></node_state>"#,
            histories.concat()
        );
        self
    }

    /// The node named last is down, in good order.
    pub fn down(mut self) -> Self {
        let at = self.status.rfind("<node_state").expect("a node");
        let state = self.status.split_off(at);
        self.status += &state
            .replacen(
                "in_ccm=\"true\" crmd=\"online\"",
                "in_ccm=\"false\" crmd=\"offline\"",
                1,
            )
            .replacen(
                "join=\"member\" expected=\"member\"",
                "join=\"down\" expected=\"down\"",
                1,
            );
        self
    }

    pub fn resources(mut self, text: &str) -> Self {
        self.configuration = format!("<resources>{text}</resources>") + &self.configuration;
        self
    }

    pub fn constraints(mut self, text: &str) -> Self {
        self.configuration += &format!("<constraints>{text}</constraints>");
        self
    }

    pub fn cib(&self) -> Cib {
        let xml = format!(
            r#"<cib have-quorum="1" validate-with="pacemaker-3.9"><configuration><crm_config>
            <cluster_property_set id="o">{}</cluster_property_set></crm_config><nodes>{}</nodes>{}</configuration>
            <status>{}</status></cib>"#,
            self.options, self.nodes, self.configuration, self.status
        );
        read(&xml).expect("a CIB")
    }

    /// What is said of it, without blanks that only align.
    pub fn text(&self) -> String {
        let request = Request {
            options: Options {
                now: NOW,
                ..Options::default()
            },
            ..Request::default()
        };
        let text = simulate(&self.cib(), &request).text;
        let lines = text
            .lines()
            .map(|l| l.split_whitespace().collect::<Vec<_>>().join(" "));
        lines.collect::<Vec<_>>().join("\n")
    }

    #[track_caller]
    pub fn says(&self, line: &str) {
        let text = self.text();
        assert!(
            text.lines().any(|l| l.trim() == line),
            "no '{line}' in\n{text}"
        );
    }

    #[track_caller]
    pub fn never_says(&self, part: &str) {
        let text = self.text();
        assert!(!text.contains(part), "'{part}' in\n{text}");
    }
}
