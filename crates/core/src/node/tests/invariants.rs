//! What the daemon does about an invariant that does not hold.

use super::Cluster;
use crate::api::event::{Effect, Event, LogLevel};
use crate::base::ids::Term;

#[test]
fn a_broken_invariant_is_logged_once_and_the_node_keeps_running() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], "");
    cluster.elect_node("n2");
    cluster.run(1_000);
    let mut now = cluster.clock("n1");
    let host = cluster.hosts.get_mut("n1");
    let node = host.and_then(|it| it.node.as_mut()).expect("it lives");
    node.term = Term(node.term.0 + 1);
    let mut errors = Vec::new();
    for _ in 0..3 {
        now.mono = now.mono.plus(11_000);
        for effect in node.step(now, Event::Tick) {
            assert!(!matches!(effect, Effect::Halt { .. }));
            if let Effect::Log {
                level: LogLevel::Error,
                text,
            } = effect
            {
                errors.push(text);
            }
        }
    }
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert!(
        errors[0].contains("the executor knows the current term"),
        "{errors:?}"
    );
}
