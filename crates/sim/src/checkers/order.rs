//! Invariant 5: order constraints hold in the world, and one thing at a time is done to a resource.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::event::Outcome;
use quorate_core::state::marks::is_local;

use super::Checker;
use crate::time::{SECOND, Time};
use crate::truth::{Constraint, Demand, Fact, Host, Part, Stage, Truth};

/// What was decided before a monitor failed may begin for so long after it: the news is on its way. Where it does not get
/// through, the lease ends, and nothing begins.
const NEWS_TIME: Time = 2 * SECOND;

/// What was decided before a machine lost its power, or stopped what it ran by itself, may begin elsewhere for so long after it: others
/// have to hear of it, or to miss it, first.
const LOSS_TIME: Time = 4 * SECOND;

/// Follows what each machine's agents reported, and what is there beside that.
#[derive(Debug, Default)]
pub struct Order {
    /// What started and was not stopped since, by what the agents said.
    up: BTreeSet<(Host, Part)>,
    /// When a monitor found that what was up had gone.
    gone: BTreeMap<(Host, Part), Time>,
    /// When what was up went with its machine's power, or was stopped by a node that had lost the others.
    lost: BTreeMap<(Host, Part), Time>,
    /// Stops and demotions under way that nobody else knows of.
    own: BTreeSet<(Host, String)>,
    /// What a node that had lost the others has failed to stop, in a cluster without fencing: nobody can end it, nor what it needs there.
    stranded: BTreeSet<(Host, String)>,
    /// What a monitor has denied although it is there: nobody can know better before the next one.
    denied: BTreeSet<(Host, Part)>,
    /// What a monitor has not found well, or has failed to be reloaded, since it was started: a good monitor afterwards does not undo that.
    failed: BTreeSet<(Host, Part)>,
    /// Starts, stops, promotions and demotions under way.
    busy: BTreeMap<(Host, String), String>,
    /// Where each was started last, and by which transition.
    begun: BTreeMap<Part, (String, Host)>,
}

fn changes(action: &str) -> bool {
    matches!(action, "start" | "stop" | "promote" | "demote")
}

fn promoted(resource: &str) -> Part {
    Part {
        is_promoted: true,
        ..Part::of(resource)
    }
}

/// There can be one of it.
fn is_single(truth: &Truth, part: &Part) -> bool {
    truth
        .resources
        .get(&part.resource)
        .is_some_and(|known| match part.is_promoted {
            true => known.promoted_max == 1,
            false => known.copies_max == 1,
        })
}

impl Checker for Order {
    fn name(&self) -> &'static str {
        "order"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                ..
            } => {
                if changes(action) {
                    let key = (*host, resource.clone());
                    if let Some(other) = self.busy.insert(key, action.clone()) {
                        return Err(format!(
                            "{action} of {resource} begins on {host} during its {other}"
                        ));
                    }
                }
                if matches!(action.as_str(), "stop" | "demote") && is_local(name) {
                    self.own.insert((*host, resource.clone()));
                }
                let whole = Part::of(resource);
                match action.as_str() {
                    "start" | "migrate_from" => self.started_after(truth, *host, &whole, name),
                    "promote" => self.started_after(truth, *host, &promoted(resource), name),
                    "demote" => self.stopped_before(truth, *host, &promoted(resource), name),
                    "stop" => self.stopped_before(truth, *host, &whole, name),
                    _ => Ok(()),
                }
            }
            Fact::RunEnds {
                host,
                resource,
                action,
                outcome,
                recurring,
            } => {
                // Where its agent is not installed, a first look finds nothing, and nobody can know better before the next one.
                let is_absent = matches!(outcome, Outcome::NotRun | Outcome::Exited(5));
                let is_blind = action == "monitor" && !recurring && is_absent;
                let outcome = match is_blind {
                    true => Outcome::Exited(7),
                    false => *outcome,
                };
                self.ended(truth, *host, resource, action, outcome);
                Ok(())
            }
            // What was found while nobody was there to hear it is news when somebody is.
            Fact::DaemonUp { host, .. } => {
                let found = self.gone.iter_mut().filter(|((on, _), _)| on == host);
                found.for_each(|(_, at)| *at = truth.now);
                Ok(())
            }
            Fact::PowerOff { host, .. } => {
                let up = self.up.iter().filter(|(on, _)| on == host);
                self.lost.extend(up.map(|key| (key.clone(), truth.now)));
                self.up.retain(|(on, _)| on != host);
                self.gone.retain(|(on, _), _| on != host);
                self.denied.retain(|(on, _)| on != host);
                self.failed.retain(|(on, _)| on != host);
                self.busy.retain(|(on, _), _| on != host);
                self.own.retain(|(on, _)| on != host);
                self.stranded.retain(|(on, _)| on != host);
                self.begun.retain(|_, (_, on)| on != host);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

impl Order {
    fn ended(&mut self, truth: &Truth, host: Host, resource: &str, action: &str, outcome: Outcome) {
        let key = (host, resource.to_owned());
        if changes(action) {
            self.busy.remove(&key);
        }
        let is_own = self.own.remove(&key);
        if action == "stop" && outcome == Outcome::Exited(0) {
            self.stranded.remove(&key);
        } else if is_own && truth.is_unfenced && outcome != Outcome::Exited(0) {
            self.stranded.insert(key);
        }
        let whole = (host, Part::of(resource));
        match (action, matches!(outcome, Outcome::Exited(0 | 8))) {
            ("start", true) => self.failed.remove(&whole),
            // What a monitor has missed is `gone`, or `denied`.
            ("monitor", false) if outcome == Outcome::Exited(7) => false,
            ("monitor" | "reload-agent", false) => self.failed.insert(whole.clone()),
            _ => false,
        };
        let Outcome::Exited(rc) = outcome else {
            return;
        };
        let role = (host, promoted(resource));
        match (action, rc) {
            ("start" | "migrate_from", 0) => {
                self.up.insert(whole);
            }
            ("promote", 0) => {
                self.up.insert(role);
            }
            ("demote", 0) => self.has_stopped(truth, role, is_own),
            ("stop" | "migrate_to", 0) => {
                self.has_stopped(truth, whole, is_own);
                self.has_stopped(truth, role, is_own);
            }
            // A monitor that finds it running (a probe, after a restart of everything) is as good as a start.
            ("monitor", _) => {
                self.found(truth, whole, matches!(rc, 0 | 8), rc == 7);
                self.found(truth, role, rc == 8, matches!(rc, 0 | 7));
            }
            _ => {}
        }
    }

    fn has_stopped(&mut self, truth: &Truth, key: (Host, Part), is_own: bool) {
        self.gone.remove(&key);
        // What follows a promotion may begin in the transition in which that goes: Pacemaker's plans are the same.
        let is_still_good = is_own || key.1.is_promoted;
        if self.up.remove(&key) && is_still_good {
            self.lost.insert(key, truth.now);
        }
    }

    /// A monitor has said that it is there, or that it is not.
    fn found(&mut self, truth: &Truth, key: (Host, Part), is_up: bool, is_down: bool) {
        if is_down && is_active(truth, key.0, &key.1) {
            self.denied.insert(key.clone());
        } else {
            self.denied.remove(&key);
        }
        if is_up {
            self.up.insert(key);
        } else if is_down && self.up.remove(&key) {
            self.gone.insert(key, truth.now);
        }
    }

    /// It runs there, or did a moment ago.
    fn is_ready(&self, truth: &Truth, host: Host, part: &Part) -> bool {
        let key = (host, part.clone());
        let gone = self.gone.get(&key);
        self.up.contains(&key) || gone.is_some_and(|at| truth.now - at <= NEWS_TIME)
    }

    /// The same, for whoever has to hear of it from another machine.
    fn is_ready_elsewhere(&self, truth: &Truth, host: Host, part: &Part) -> bool {
        let lost = self.lost.get(&(host, part.clone()));
        self.is_ready(truth, host, part) || lost.is_some_and(|at| truth.now - at <= LOSS_TIME)
    }

    fn started_after(
        &mut self,
        truth: &Truth,
        host: Host,
        then: &Part,
        name: &str,
    ) -> Result<(), String> {
        let transition = name.rsplit_once('.').map_or(name, |(whole, _)| whole);
        let begun = (transition.to_owned(), host);
        self.begun.insert(then.clone(), begun);
        for Constraint {
            first,
            then: needy,
            demand,
        } in &truth.constraints
        {
            let is_fine = match demand {
                Demand::After if needy == then => {
                    let mut hosts = truth.hosts();
                    hosts.any(|other| self.is_ready_elsewhere(truth, other, first))
                }
                Demand::AfterThere if needy == then => match first.is_promoted {
                    // It may begin in the transition in which the promotion goes, like everything that follows one.
                    true => self.is_ready_elsewhere(truth, host, first),
                    false => self.is_ready(truth, host, first),
                },
                Demand::Together if needy == then || first == then => {
                    self.begin_together(truth, first, needy)
                }
                _ => true,
            };
            if !is_fine {
                let how = match demand {
                    Demand::After => format!("before {first} has started anywhere"),
                    Demand::AfterThere => format!("before {first} has started there"),
                    Demand::Together => format!("so that {needy} and {first} begin apart"),
                };
                return Err(format!("{then} starts on {host} {how}"));
            }
        }
        Ok(())
    }

    /// No transition starts them on two machines.
    fn begin_together(&self, truth: &Truth, one: &Part, other: &Part) -> bool {
        let are_single = is_single(truth, one) && is_single(truth, other);
        match (self.begun.get(one), self.begun.get(other)) {
            (Some((by, there)), Some((also_by, here))) if are_single => {
                by != also_by || there == here
            }
            _ => true,
        }
    }

    fn stopped_before(
        &self,
        truth: &Truth,
        host: Host,
        first: &Part,
        name: &str,
    ) -> Result<(), String> {
        for constraint in &truth.constraints {
            let Constraint { then, demand, .. } = constraint;
            // An order before a promotion says when that comes, and not, as little as Pacemaker's, what becomes of it.
            if constraint.first != *first || !demand.is_ordered() || then.is_promoted {
                continue;
            }
            // Where the role moves or comes back, Pacemaker (2.1.5, by `crm_simulate`) lets what follows the promotion run on.
            if first.is_promoted && !demand.is_together() {
                continue;
            }
            // Another instance is as good, but for what has to run with this one.
            let mut others = truth.hosts().filter(|other| *other != host);
            let has_another = others
                .any(|other| truth.has(other, first) || self.up.contains(&(other, first.clone())));
            if (has_another || self.is_recovered(truth, host, first)) && !demand.is_together() {
                continue;
            }
            // Who stops something by itself does not hear of the others. What is in maintenance is not waited for, as with Pacemaker.
            let is_alone = is_local(name) || demand.is_together();
            let mut judged = truth
                .hosts()
                .filter(|on| *on == host || !is_alone && !truth.machines[on.0].belied)
                .filter(|on| !truth.machines[on.0].rests)
                .filter(|on| *on == host || !self.is_stranded(truth, (*on, then), host));
            if let Some(on) = judged.find(|on| self.is_there(truth, *on, then)) {
                let place = match on == host {
                    true => "there".to_owned(),
                    false => format!("on {on}"),
                };
                return Err(format!(
                    "{first} stops on {host} before {then} has stopped {place}"
                ));
            }
        }
        Ok(())
    }

    /// It is out of reach, and goes on with what it could not stop: the cluster leaves that alone (decision 0066).
    fn is_stranded(&self, truth: &Truth, (host, part): (Host, &Part), from: Host) -> bool {
        let apart = truth.machines[host.0].apart.get(&from);
        apart.is_some_and(|at| truth.now - at <= LOSS_TIME)
            && self
                .stranded
                .iter()
                .any(|(on, it)| *on == host && needs(truth, it, &part.resource))
    }

    /// An instance of a clone that a monitor has missed, or failed on: Pacemaker (2.1.5, by `crm_simulate`) stops and starts it, and lets what is only
    /// ordered after the clone run on.
    fn is_recovered(&self, truth: &Truth, host: Host, first: &Part) -> bool {
        let key = (host, first.clone());
        let known = truth.resources.get(&first.resource);
        known.is_some_and(|known| known.is_clone)
            && (self.gone.contains_key(&key)
                || self.denied.contains(&key)
                || self.failed.contains(&key))
    }

    /// By what agents said, or although they did not: a start that failed or took too long may have done its work all the same.
    fn is_there(&self, truth: &Truth, host: Host, part: &Part) -> bool {
        let key = (host, part.clone());
        let begins = match part.is_promoted {
            true => "promote",
            false => "start",
        };
        let busy = self.busy.get(&(host, part.resource.clone()));
        self.up.contains(&key)
            || busy.is_some_and(|busy| busy == begins)
            || is_active(truth, host, part) && !self.denied.contains(&key)
    }
}

/// It is the other one, or comes after that.
fn needs(truth: &Truth, resource: &str, other: &str) -> bool {
    let mut own = truth
        .constraints
        .iter()
        .filter(|one| one.then.resource == resource);
    resource == other
        || own.any(|one| one.demand.is_ordered() && needs(truth, &one.first.resource, other))
}

/// Something of it is there.
fn is_active(truth: &Truth, host: Host, part: &Part) -> bool {
    match part.is_promoted {
        true => truth.machines[host.0].promoted.contains(&part.resource),
        false => truth.stage(host, &part.resource) != Stage::Stopped,
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, demand, ends, set, world};
    use super::*;
    use crate::truth::{PowerCause, Resource};

    #[test]
    fn bites_on_a_start_before_what_it_needs() {
        let truth = world();
        let mut order = Order::default();
        assert!(
            order
                .observe(&truth, &begins(0, "address", "start", "1.1.1"))
                .is_err()
        );
    }

    #[test]
    fn bites_on_a_stop_before_what_needs_it() {
        let truth = world();
        let mut order = Order::default();
        for resource in ["disk", "address"] {
            order
                .observe(&truth, &begins(0, resource, "start", "1.1.1"))
                .expect("in order");
            order
                .observe(&truth, &ends(0, resource, "start", 0))
                .expect("in order");
        }
        assert!(
            order
                .observe(&truth, &begins(0, "disk", "stop", "1.2.1"))
                .is_err()
        );
    }

    /// Seed 1798132166524.
    #[test]
    fn what_is_in_maintenance_is_not_waited_for() {
        let mut truth = world();
        demand(&mut truth, "db", "worker", Demand::After);
        set(&mut truth, 1, "worker", Stage::Running);
        let stop = begins(0, "db", "stop", "1.2.1");
        assert!(Order::default().observe(&truth, &stop).is_err());
        truth.machines[1].rests = true;
        assert_eq!(Order::default().observe(&truth, &stop), Ok(()));
    }

    /// Seed 1798263057550.
    #[test]
    fn nor_is_what_a_lost_machine_could_not_stop_and_nobody_can_fence() {
        for (is_unfenced, is_apart) in [(true, true), (true, false), (false, true)] {
            let mut truth = world();
            truth.is_unfenced = is_unfenced;
            truth.machines[1]
                .apart
                .extend(is_apart.then_some((Host(0), truth.now)));
            demand(&mut truth, "db", "worker", Demand::After);
            set(&mut truth, 1, "worker", Stage::Running);
            let mut order = Order::default();
            for fact in [
                begins(1, "worker", "stop", "local.1"),
                ends(1, "worker", "stop", 1),
            ] {
                assert_eq!(order.observe(&truth, &fact), Ok(()));
            }
            let verdict = order.observe(&truth, &begins(0, "db", "stop", "1.2.1"));
            assert_eq!(verdict.is_ok(), is_unfenced && is_apart);
        }
    }

    /// Seeds 1798126209683, 1798126163224 and 1798313642109.
    #[test]
    fn an_instance_that_a_monitor_missed_is_started_anew_under_what_follows_its_clone() {
        let mut truth = world();
        demand(&mut truth, "web", "disk", Demand::After);
        let web = Resource {
            name: "web".into(),
            ..truth.resources["disk"].clone()
        };
        set(&mut truth, 0, "disk", Stage::Running);
        set(&mut truth, 1, "web", Stage::Running);
        let cases: [(bool, &[_], bool); 4] = [
            (true, &[("monitor", 7)], false),
            (true, &[("monitor", 0)], true),
            (false, &[("monitor", 7)], true),
            (true, &[("reload-agent", 1), ("monitor", 0)], false),
        ];
        for (is_clone, results, is_wrong) in cases {
            let web = Resource {
                is_clone,
                ..web.clone()
            };
            truth.resources.insert("web".into(), web);
            let mut order = Order::default();
            for &(action, code) in results {
                assert_eq!(order.observe(&truth, &ends(1, "web", action, code)), Ok(()));
            }
            let stop = begins(1, "web", "stop", "1.2.1");
            assert_eq!(order.observe(&truth, &stop).is_err(), is_wrong);
        }
    }

    /// Seed 1798128805799: its agent was not installed for a while, and everything was looked at anew.
    #[test]
    fn what_nobody_can_look_at_is_not_there() {
        let mut truth = world();
        set(&mut truth, 0, "address", Stage::Running);
        let stop = begins(0, "disk", "stop", "1.2.1");
        let mut order = Order::default();
        let started = ends(0, "address", "start", 0);
        assert_eq!(order.observe(&truth, &started), Ok(()));
        let look = ends(0, "address", "monitor", 5);
        assert_eq!(order.observe(&truth, &look), Ok(()));
        assert_eq!(order.observe(&truth, &stop), Ok(()));
    }

    /// Its start did its work and failed, or took too long.
    #[test]
    fn bites_on_a_stop_under_what_is_there_although_its_start_failed() {
        let mut truth = world();
        set(&mut truth, 0, "db", Stage::Running);
        let stop = begins(0, "address", "stop", "1.2.1");
        let mut order = Order::default();
        let failed = ends(0, "db", "start", 1);
        order.observe(&truth, &failed).expect("it may fail");
        assert!(order.observe(&truth, &stop).is_err());
        let mut order = Order::default();
        let lie = ends(0, "db", "monitor", 7);
        order.observe(&truth, &lie).expect("it may lie");
        assert_eq!(order.observe(&truth, &stop), Ok(()));
    }

    #[test]
    fn what_was_decided_before_a_failure_may_still_begin() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        let mut order = Order::default();
        for fact in [
            begins(0, "disk", "start", "1.1.1"),
            ends(0, "disk", "start", 0),
            ends(0, "disk", "monitor", 7),
            begins(0, "address", "start", "1.1.2"),
            ends(0, "address", "start", 1),
        ] {
            order
                .observe(&truth, &fact)
                .expect("the news is on its way");
        }
        truth.now += NEWS_TIME + 1;
        let again = begins(0, "address", "start", "1.2.2");
        assert!(order.observe(&truth, &again).is_err());
    }

    #[test]
    fn bites_on_two_actions_at_once() {
        let truth = world();
        let mut order = Order::default();
        order
            .observe(&truth, &begins(0, "disk", "start", "1.1.1"))
            .expect("starts");
        assert!(
            order
                .observe(&truth, &begins(0, "disk", "stop", "1.2.1"))
                .is_err()
        );
    }

    /// One worker needs the database, wherever that runs.
    fn running_elsewhere() -> (Truth, Order) {
        let mut truth = world();
        truth.now = 100 * SECOND;
        demand(&mut truth, "db", "worker1", Demand::After);
        let mut order = Order::default();
        for resource in ["disk", "address", "db"] {
            for fact in [
                begins(0, resource, "start", "1.1.1"),
                ends(0, resource, "start", 0),
            ] {
                order.observe(&truth, &fact).expect("in order");
            }
        }
        (truth, order)
    }

    #[test]
    fn bites_on_a_start_before_what_it_needs_on_another_machine() {
        let (truth, mut order) = running_elsewhere();
        let start = begins(1, "worker1", "start", "1.1.2");
        assert!(Order::default().observe(&truth, &start).is_err());
        assert_eq!(order.observe(&truth, &start), Ok(()));
    }

    /// A crash is no order, but nothing starts after it before what it needs runs again.
    #[test]
    fn what_a_dead_machine_ran_is_awaited() {
        let (mut truth, mut order) = running_elsewhere();
        let off = Fact::PowerOff {
            host: Host(0),
            cause: PowerCause::Outage,
        };
        order.observe(&truth, &off).expect("nobody stops anything");
        let start = begins(1, "worker1", "start", "1.1.2");
        order.observe(&truth, &start).expect("it is not missed yet");
        order
            .observe(&truth, &ends(1, "worker1", "start", 1))
            .expect("it may fail");
        truth.now += LOSS_TIME + 1;
        assert!(order.observe(&truth, &start).is_err());
    }

    #[test]
    fn bites_on_a_stop_before_what_needs_it_elsewhere() {
        let (mut truth, mut order) = running_elsewhere();
        let stop = begins(0, "db", "stop", "1.2.1");
        set(&mut truth, 1, "worker1", Stage::Running);
        assert!(order.observe(&truth, &stop).is_err());
        // Who has lost the others stops it all the same.
        order.busy.clear();
        let alone = begins(0, "db", "stop", "local.1.2.1.1");
        assert_eq!(order.observe(&truth, &alone), Ok(()));
        order.busy.clear();
        set(&mut truth, 1, "worker1", Stage::Stopped);
        assert_eq!(order.observe(&truth, &stop), Ok(()));
    }

    #[test]
    fn bites_on_a_transition_that_starts_apart_what_runs_together() {
        let mut truth = world();
        demand(&mut truth, "disk", "worker1", Demand::Together);
        let worker = truth.resources["disk"].clone();
        truth.resources.insert("worker1".to_owned(), worker);
        let mut order = Order::default();
        for fact in [
            begins(0, "disk", "start", "1.1.1"),
            begins(1, "worker1", "start", "1.2.1"),
        ] {
            order.observe(&truth, &fact).expect("another transition");
        }
        let apart = begins(1, "worker1", "start", "1.1.2");
        order.busy.clear();
        assert!(order.observe(&truth, &apart).is_err());
    }

    /// What has to run beside the promoted instance is stopped before the demotion.
    #[test]
    fn bites_on_a_demotion_under_what_needs_the_promotion() {
        let mut truth = world();
        truth.constraints.push(Constraint {
            first: promoted("store"),
            then: Part::of("worker1"),
            demand: Demand::AfterThere,
        });
        let start = begins(0, "worker1", "start", "1.1.2");
        let mut order = Order::default();
        let facts = [
            begins(0, "store", "start", "1.1.1"),
            ends(0, "store", "start", 0),
        ];
        for fact in &facts {
            order.observe(&truth, fact).expect("in order");
        }
        assert!(order.observe(&truth, &start).is_err());
        order.busy.clear();
        for fact in [
            begins(0, "store", "promote", "1.1.1"),
            ends(0, "store", "promote", 0),
            start,
            ends(0, "worker1", "start", 0),
        ] {
            order.observe(&truth, &fact).expect("in order");
        }
        let demote = begins(0, "store", "demote", "1.2.1");
        assert!(order.observe(&truth, &demote).is_err());
    }
}
