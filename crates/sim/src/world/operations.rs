//! What operators do, as requests to a node or with their hands, and what takes it back.

use quorate_core::api::admin::{FenceAction, Lifetime, OnErrors, Request, Switch};
use quorate_core::api::event::Event;

use super::World;
use super::operator::{WHO, Waits, name};
use crate::scenario::{Operation, Variant};
use crate::truth::{Fact, Host};

fn moves(resource: &str, host: Option<Host>, expires_ms: Option<u64>) -> Request {
    Request::Move {
        resource: resource.to_owned(),
        node: host.map(name),
        expires_ms,
        who: WHO.to_owned(),
    }
}

/// The ticket that a worker may need.
pub(super) fn ticket(switch: Switch) -> Request {
    Request::Ticket {
        ticket: "site".to_owned(),
        switch,
        who: WHO.to_owned(),
    }
}

impl World<'_> {
    /// An operator does something.
    pub(crate) fn operate(&mut self, operation: &Operation) {
        let who = WHO.to_owned();
        let request = match operation {
            Operation::Apply(revision) => Request::Apply {
                text: self.scenario.shape.configuration(*revision),
                based_on: None,
                errors: OnErrors::Drop,
                who,
            },
            Operation::Change(variant) => {
                self.situation("an operator had another configuration in force");
                if let Variant::Resting(host) = variant {
                    self.truth.machines[host.0].rests = true;
                }
                Request::Apply {
                    text: self.scenario.shape.changed(variant),
                    based_on: None,
                    errors: OnErrors::Drop,
                    who,
                }
            }
            Operation::Maintenance(host) => {
                self.situation("a maintenance began");
                Request::Maintenance {
                    node: host.map(name),
                    switch: Switch::On,
                    who,
                }
            }
            Operation::Standby(host) => Request::Standby {
                node: name(*host),
                switch: Switch::On,
                lifetime: Lifetime::Forever,
                who,
            },
            Operation::Online(host) => Request::Standby {
                node: name(*host),
                switch: Switch::Off,
                lifetime: Lifetime::Forever,
                who,
            },
            Operation::Move(resource, host) => moves(resource, Some(*host), None),
            Operation::MoveFor(resource, host, ms) => moves(resource, Some(*host), Some(*ms)),
            Operation::MoveAway(resource) => moves(resource, None, None),
            Operation::Ban(resource, host) => Request::Ban {
                resource: resource.clone(),
                node: Some(name(*host)),
                expires_ms: None,
                who,
            },
            Operation::RevokeTicket => ticket(Switch::Off),
            Operation::StandbyUntilBoot(host) => Request::Standby {
                node: name(*host),
                switch: Switch::On,
                lifetime: Lifetime::Reboot,
                who,
            },
            Operation::Clear(resource) => Request::Clear {
                resource: resource.clone(),
                node: None,
                who,
            },
            Operation::Fence(host) | Operation::SwitchOff(host) => {
                self.racks[host.0].is_helped = true;
                self.fact(&Fact::OperatorFences { target: *host });
                let action = match operation {
                    Operation::SwitchOff(_) => FenceAction::Off,
                    _ => FenceAction::Reboot,
                };
                Request::fence(name(*host), action, who)
            }
            Operation::SwitchOn(host) => Request::fence(name(*host), FenceAction::On, who),
            Operation::Confirm(host) => return self.confirms(*host),
            Operation::GiveUp(host) => return self.is_given_up(*host),
            Operation::Transfer(host) => Request::Transfer { node: name(*host) },
            Operation::Shutdown(host) => {
                // Its vote may be taken back.
                self.members_change();
                self.disturb(*host);
                self.racks[host.0].is_helped = true;
                let life = self.racks[host.0].lives;
                return self.deliver(*host, life, Event::Shutdown);
            }
            Operation::Replace(host) => return self.replaces(*host),
            Operation::Join(_)
            | Operation::Retire(_)
            | Operation::Remove(_)
            | Operation::KeepDisk(_)
            | Operation::GetDisk { .. }
            | Operation::EmptyDisk(_)
            | Operation::Disaster { .. } => return self.changes_members(operation),
            Operation::Install(host, level) => return self.installs(*host, *level),
            Operation::HoldLevel(hold) => Request::Level { hold: *hold, who },
            Operation::Cleanup(resource) => Request::Cleanup {
                resource: resource.clone(),
                node: None,
                who,
            },
            Operation::Stop(resource) => Request::Run {
                resource: resource.clone(),
                switch: Switch::Off,
                who,
            },
            Operation::Restart(resource) => Request::Restart {
                resource: resource.clone(),
                node: None,
                who,
            },
            Operation::CleanupOn(host) => Request::Cleanup {
                resource: None,
                node: Some(name(*host)),
                who,
            },
            Operation::RestartOn(resource, host) => Request::Restart {
                resource: resource.clone(),
                node: Some(name(*host)),
                who,
            },
            Operation::ReprobeOn(host) => Request::Reprobe {
                node: Some(name(*host)),
                who,
            },
            Operation::Reprobe => Request::Reprobe { node: None, who },
        };
        self.request(request, false);
    }

    /// An operator says that a machine is off, after he has looked. Without an answer its plugs stay pulled until the quiet phase:
    /// his word may arrive late.
    fn confirms(&mut self, host: Host) {
        if !self.looks_whether_off(host) {
            return;
        }
        match self.anyone() {
            Some(member) => {
                let (node, who) = (name(host), WHO.to_owned());
                let request = Request::confirm_fenced(node, who);
                self.ask(member, request, Waits::Belief { host });
            }
            None => self.plugs_in(host),
        }
    }

    /// What takes back what an operator had in force for a while.
    pub(crate) fn taking_back(&self, operation: &Operation) -> Option<Request> {
        let who = WHO.to_owned();
        match operation {
            Operation::Change(Variant::Resting(host)) => {
                self.taking_back(&Operation::Maintenance(Some(*host)))
            }
            Operation::Change(_) => Some(Request::Apply {
                text: self.scenario.shape.configuration(1),
                based_on: None,
                errors: OnErrors::Drop,
                who,
            }),
            Operation::Maintenance(host) => Some(Request::Maintenance {
                node: host.map(name),
                switch: Switch::Off,
                who,
            }),
            Operation::RevokeTicket => Some(ticket(Switch::On)),
            Operation::Stop(resource) => Some(Request::Run {
                resource: resource.clone(),
                switch: Switch::On,
                who,
            }),
            _ => None,
        }
    }

    /// What an operator did for a while is over.
    pub(crate) fn operation_heals(&mut self, operation: &Operation) {
        match operation {
            Operation::Shutdown(host) if self.racks[host.0].stays_down => {
                self.racks[host.0].stays_down = false;
                let powers = self.racks[host.0].powers;
                self.daemon_starts(*host, powers);
            }
            Operation::Standby(host) | Operation::StandbyUntilBoot(host) => {
                self.operate(&Operation::Online(*host));
            }
            Operation::Change(_)
            | Operation::Maintenance(_)
            | Operation::RevokeTicket
            | Operation::Stop(_) => {
                if let Some(request) = self.taking_back(operation) {
                    self.request(request, false);
                }
            }
            Operation::Move(resource, _)
            | Operation::MoveAway(resource)
            | Operation::Ban(resource, _) => self.operate(&Operation::Clear(resource.clone())),
            Operation::GetDisk { host, .. }
            | Operation::EmptyDisk(host)
            | Operation::GiveUp(host) => {
                self.wipes_foreign_disk(*host);
            }
            _ => {}
        }
    }
}
