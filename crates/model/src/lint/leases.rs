//! Resources with `requires=lease`.

use super::Linter;
use crate::diag::{Code, Diagnostic};
use crate::lease::{self, Unfit, VOTERS_MIN};

impl Linter<'_> {
    /// Whether the nodes are known, and too few for leases or for a watchdog.
    pub(super) fn lacks_voters(&self) -> bool {
        (1..VOTERS_MIN).contains(&self.servers().len().max(self.facts.members.len()))
    }

    /// The primitives that wait for the fencing of a lost node.
    pub(super) fn unleased(&self) -> Vec<&str> {
        let covered = lease::covered(self.configuration);
        let services = self
            .views
            .iter()
            .filter(|it| !it.is_fence_device() && !it.is_template);
        let lacks_voters = self.lacks_voters();
        services
            .map(|it| it.primitive.id.as_str())
            .filter(|id| lacks_voters || !covered.contains_key(id))
            .collect()
    }

    pub(super) fn unused_leases(&mut self) {
        for (id, address) in lease::requested(self.configuration) {
            let (why, help) = match address {
                Err(Unfit::Uses(name)) => (
                    format!("a lease does not cover a resource with `{name}=true`"),
                    "remove `requires=lease`",
                ),
                Err(Unfit::Address) => (
                    "its address is not one literal IP address on one node".to_owned(),
                    "write the address without a rule, and do not clone the resource",
                ),
                Err(Unfit::Listeners) => (
                    "its `lease-listeners` are not all ports or loopback addresses".to_owned(),
                    "write them without a rule, such as lease-listeners=\"8080 127.0.0.2\"",
                ),
                Ok(_) if self.lacks_voters() && !self.facts.members.is_empty() => (
                    "a lease needs three voters".to_owned(),
                    "add a third voter: `quorate join --witness`",
                ),
                Ok(_) => continue,
            };
            let diagnostic = Diagnostic::new(
                Code::LeaseUnused,
                format!("`{id}` has `requires=lease`, but waits for fencing"),
            );
            self.push(
                diagnostic
                    .at(self.spans.get(id, ""), why)
                    .help(help)
                    .about(id),
            );
        }
    }

    pub(super) fn lease_only(&mut self) {
        let diagnostic = Diagnostic::new(Code::LeaseOnly, "there is no fence device, so all failovers rely on leases")
            .because("nothing resets a hung host, a resource that fails to stop waits for an operator, and a resource without `requires=lease` is not started")
            .help("add fence devices if the hosts have any");
        self.push(diagnostic);
    }
}
