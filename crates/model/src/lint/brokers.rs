//! Message brokers and caches: how many, where, under which name.

use super::Linter;
use super::view::pairs;
use crate::cib::SetKind;
use crate::diag::{Code, Diagnostic};
use crate::services;

/// Agents that distributions install under another provider than their authors: name, author's, distribution's.
const ELSEWHERE: &[(&str, &str, &str)] = &[("rabbitmq-server-ha", "rabbitmq", "heartbeat")];

/// How far the promotion scores of `rabbitmq-server-ha` can be apart where both brokers are well.
const SCORES_APART: i64 = 1000;

fn stickiness(text: Option<&str>) -> i64 {
    let text = text.unwrap_or_default().trim_start_matches('+');
    match text.to_ascii_lowercase().as_str() {
        "inf" | "infinity" => i64::MAX,
        number => number.parse().unwrap_or(0),
    }
}

/// The provider and name under which a distribution has an agent that its authors called so.
pub(super) fn installed_as(agent: &str) -> Option<String> {
    let (provider, name) = agent.split_once(':')?;
    let moved = ELSEWHERE
        .iter()
        .find(|moved| (moved.0, moved.1) == (name, provider))?;
    Some(format!("{}:{name}", moved.2))
}

impl Linter<'_> {
    pub(super) fn brokers(&mut self) {
        let mut found = Vec::new();
        let defaults = &self.configuration.resource_defaults;
        let always = defaults.iter().filter(|set| set.rule.is_none());
        let mut defaults = always.flat_map(|set| &set.pairs);
        let default_stickiness = defaults
            .find(|pair| pair.name == "resource-stickiness")
            .and_then(|pair| pair.value.as_deref());
        for view in self.views.iter().filter(|view| !view.is_template) {
            let id = &view.primitive.id;
            let place = self.spans.near(id, "class");
            let agent = view.agent_type();
            let own = view.primitive.provider.as_deref().unwrap_or("");
            if let Some((name, _, installed)) = ELSEWHERE
                .iter()
                .find(|(name, author, _)| *name == agent && *author == own)
            {
                found.push(
                    Diagnostic::new(
                        Code::AgentElsewhere,
                        format!("Debian installs `ocf:{own}:{name}` as `ocf:{installed}:{name}`"),
                    )
                    .at(place, "Quorate accepts both names")
                    .because("the agent moved from RabbitMQ to the resource-agents package")
                    .help(format!(
                        "`ocf:{installed}:{name}` also works under other cluster managers"
                    ))
                    .about(id.clone()),
                );
            }
            let ctl = view.parameter("ctl").and_then(|pair| pair.value.as_deref());
            if agent == "rabbitmq-server-ha" && ctl.is_none_or(|ctl| ctl == "/usr/sbin/rabbitmqctl")
            {
                found.push(
                    Diagnostic::new(
                        Code::BrokersEmptied,
                        format!("`{id}` can lose its messages if all hosts fail at once"),
                    )
                    .at(place, "the agent resets brokers that wait for each other")
                    .because(
                        "a broker waits for the brokers that stopped after it, but the agent \
                         promotes one before it starts the others; unless that broker stopped \
                         last, the messages on all brokers are deleted",
                    )
                    .help("set ctl=/usr/local/sbin/ocf-rabbitmqctl (from the examples), so that the first promoted broker does not wait")
                    .about(id.clone()),
                );
            }
            let policy = view.parameter("set_policy");
            let is_mirrored = |text: &String| text.contains("ha-mode");
            if let Some(pair) = policy.filter(|pair| pair.value.as_ref().is_some_and(is_mirrored)) {
                let pair_id = pair.id.as_deref().unwrap_or(id);
                let span = self.spans.near(pair_id, "value");
                found.push(services::mirrored_queues(span).about(id.clone()));
            }
            if agent == "rabbitmq-server-ha" && view.is_promotable() {
                let said = view.meta("resource-stickiness").or(default_stickiness);
                if stickiness(said) < SCORES_APART {
                    found.push(
                        Diagnostic::new(
                            Code::PromotionWanders,
                            format!("a healthy broker of `{id}` can be demoted unnecessarily"),
                        )
                        .at(
                            place,
                            format!("`resource-stickiness={}` is too low", said.unwrap_or("0")),
                        )
                        .because(
                            "the agent scores the longest-running broker 1000 and the others 100 \
                             or less, and resets all uptimes when a broker joins; after any \
                             broker failure, the promoted role may move again",
                        )
                        .help("add `meta resource-stickiness=1000`")
                        .about(id.clone()),
                    );
                }
            }
            if matches!(agent, "rabbitmq-server-ha" | "rabbitmq-cluster") {
                let limit = view.clone.and_then(|clone| {
                    pairs(&clone.sets, SetKind::Meta)
                        .find(|pair| pair.name == "clone-max")
                        .and_then(|pair| pair.value.as_deref()?.parse::<usize>().ok())
                });
                let clone = view.clone.map_or(id.as_str(), |clone| &clone.id);
                let nodes = match self.places(&[id, clone]).len() {
                    0 => self.database_servers(),
                    nodes => nodes,
                };
                let brokers = match (limit, nodes) {
                    (Some(limit), 0) => limit,
                    (Some(limit), nodes) => limit.min(nodes),
                    (None, nodes) => nodes,
                };
                if brokers == 2 {
                    found.push(
                        Diagnostic::new(Code::TwoBrokers, format!("`{id}` runs only two brokers"))
                            .at(place, "cannot tolerate a broker failure")
                            .because(
                                "one broker of two has no majority: pause_minority stops it, and \
                                 quorum queues (which replace mirrored queues in RabbitMQ 4.0) \
                                 become unavailable",
                            )
                            .help("add a third broker, on the witness host if necessary, and set clone-max=3")
                            .about(id.clone()),
                    );
                }
            }
        }
        self.found.append(&mut found);
    }
}

#[cfg(test)]
mod tests {
    use crate::diag::Code;
    use crate::lint::{Facts, check};

    fn has(code: Code, text: &str) -> bool {
        let (_, found) = check(text, &Facts::default());
        found.iter().any(|one| one.code == code)
    }

    #[test]
    fn a_policy_among_the_parameters_is_read_too() {
        let brokers = |policy: &str| {
            format!(
                "primitive mq ocf:heartbeat:rabbitmq-cluster params set_policy='ha-all . {policy}'\nclone mqs mq\n"
            )
        };
        assert!(has(Code::MirroredQueues, &brokers(r#"{"ha-mode":"all"}"#)));
        assert!(!has(Code::MirroredQueues, &brokers(r#"{"max-length":9}"#)));
    }

    #[test]
    fn a_healthy_broker_is_held_by_a_stickiness_of_a_thousand() {
        let brokers = |defaults: &str, own: &str| {
            format!(
                "primitive mq ocf:heartbeat:rabbitmq-server-ha\nms mqs mq meta {own} notify=true\n{defaults}"
            )
        };
        let wanders = |defaults, own| has(Code::PromotionWanders, &brokers(defaults, own));
        assert!(wanders("", "") && wanders("", "resource-stickiness=100"));
        assert!(
            !wanders("", "resource-stickiness=1000")
                && !wanders("", "resource-stickiness=INFINITY")
        );
        assert!(!wanders("rsc_defaults resource-stickiness=2000\n", ""));
        assert!(wanders(
            "rsc_defaults resource-stickiness=2000\n",
            "resource-stickiness=1"
        ));
        // What holds at times is no default.
        let at_times = "rsc_defaults rule #uname eq n1 resource-stickiness=2000\n";
        assert!(wanders(at_times, ""));
    }
}
