//! Operators and clients: what they ask of which node, and what they were told.

use std::collections::BTreeMap;

use quorate_core::api::admin::{Access, Lifetime, Request, Response, Switch};
use quorate_core::api::event::Event;
use quorate_core::api::reason::{Refusal, RefusalCode};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{ClientId, NodeName};
use quorate_core::engine::store::StoreError;

use super::faults::LAG_MAX;
use super::{Happening, World};
use crate::scenario::Moment;
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Host};

/// How long a join token can be used: far longer than clocks differ.
const TOKEN_MS: i64 = 86_400_000;

/// What a client waits for.
#[derive(Debug, Clone)]
pub(crate) enum Waits {
    /// The change of the attribute `beat-N` to a value.
    Beat { name: String, value: u64 },
    /// The value of an attribute, at the end.
    Value { name: String },
    /// Nothing: an agent tells its node something, and will do so again.
    Nothing,
    /// The state of a node.
    State,
    /// The removal of an older member whose name a machine is to have.
    Removal { host: Host },
    /// A token for a machine that is to join.
    Token { host: Host, hash: String },
    /// Its admission.
    Admission { host: Host },
    /// That the cluster believes him: this machine is off.
    Belief { host: Host },
    /// An operator's request; in the quiet phase it is repeated until it is done.
    Operator { request: Request, insists: bool },
}

/// All clients.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    next: u64,
    waiting: BTreeMap<u64, (Host, Waits)>,
    beat: u64,
    beats: u64,
    acknowledged: BTreeMap<String, u64>,
    looked: u64,
    /// The entry after which the holders were last looked at: most nodes show the same.
    accounted: u64,
    tokens: u64,
    /// What was asked for lately, and may be on its way still.
    pub(super) orders: Vec<(Time, Request)>,
    /// Who led when a node was last asked.
    pub(super) leader: Option<Host>,
    /// When that was.
    pub(super) led_at: Time,
    /// An operator has a survivor go on alone, and has not heard that it does.
    pub(super) recovers: bool,
    /// An operator has asked for a maintenance of the cluster, and has not heard that it is over.
    pub(super) rests: bool,
}

pub(super) const WHO: &str = "operator";

pub(super) fn name(host: Host) -> NodeName {
    NodeName(host.to_string())
}

impl World<'_> {
    /// Asks a node.
    pub(crate) fn ask(&mut self, host: Host, request: Request, waits: Waits) {
        self.may_take_back(&request);
        if matches!(
            request,
            Request::Remove { .. } | Request::Admit { .. } | Request::Recover { .. }
        ) {
            self.members_change();
        }
        self.clients.next += 1;
        let client = self.clients.next;
        self.clients.waiting.insert(client, (host, waits));
        let now = self.now();
        self.queue
            .push(now + 5 * SECOND, Happening::GivesUp { client });
        self.queue.push(
            now,
            Happening::Asks {
                host,
                client,
                request,
            },
        );
    }

    /// The request reaches the daemon.
    pub(crate) fn asks(&mut self, host: Host, client: u64, request: Request) {
        let life = self.racks[host.0].lives;
        let id = ClientId(client);
        self.deliver(host, life, Event::Client { id, request });
    }

    /// A client has waited long enough.
    pub(crate) fn gives_up(&mut self, client: u64) {
        let Some((host, waits)) = self.clients.waiting.remove(&client) else {
            return;
        };
        let life = self.racks[host.0].lives;
        self.deliver(host, life, Event::ClientGone(ClientId(client)));
        match waits {
            // Whether it happened is not known: a later value under the same name would prove nothing.
            Waits::Beat { .. } => self.clients.beat += 1,
            Waits::Operator {
                request,
                insists: true,
            } => self.insist(request),
            // A removal that is on its way still must not hit the new member.
            Waits::Removal { host } => {
                let at = self.now() + LAG_MAX;
                self.queue.push(at, Happening::AsksToJoin { host });
            }
            Waits::Token { host, .. } | Waits::Admission { host } => self.ask_for_token(host),
            _ => {}
        }
    }

    /// A node answers.
    pub(crate) fn replied(&mut self, host: Host, client: ClientId, response: Response) {
        if let Response::State { state, local } = &response {
            self.level_shown(state);
            let digest = crate::rng::digest(state);
            let leads = local.leader.as_ref() == Some(&name(host));
            if !self.racks[host.0].is_disk_foreign {
                self.state_shown(host, state, digest, leads);
                self.reads_what_a_survivor_waits_for(local);
            }
        }
        let Some((_, waits)) = self.clients.waiting.remove(&client.0) else {
            return;
        };
        match (waits, response) {
            (Waits::Beat { name, value }, Response::Done { index, .. }) => {
                if name == format!("beat-{}", self.clients.beat) {
                    self.clients.acknowledged.insert(name.clone(), value);
                }
                let index = index.0;
                self.last_change_is_taken(index);
                self.fact(&Fact::Acknowledged { index, name, value });
                self.moment(Moment::Acknowledged, host, None);
            }
            (Waits::Beat { .. }, _) => self.clients.beat += 1,
            (Waits::Removal { host: joining }, response) => {
                self.say(host, || {
                    format!("operator's removal of {joining}: {}", short(&response))
                });
                // It may be on its way still, and would hit the new member: he looks first, as he is told.
                if may_be_applied(&response) {
                    let at = self.now() + LAG_MAX;
                    return self.queue.push(at, Happening::AsksToJoin { host: joining });
                }
                // Nothing else can tell the cluster that it runs nothing any more: an operator does, who has its machine before him.
                let is_asked = response.refusal() == Some(RefusalCode::OfflineWithResources);
                if is_asked && !self.truth.machines[joining.0].powered {
                    let (node, who) = (name(joining), WHO.to_owned());
                    let request = Request::confirm_fenced(node, who);
                    self.ask(host, request, Waits::Belief { host: joining });
                }
                self.ask_for_new_token(host, joining);
            }
            (Waits::Token { host, hash }, Response::Done { .. }) => {
                self.ask_for_admission(host, hash);
            }
            (Waits::Admission { host }, Response::Admitted(identity)) => self.joins(host, identity),
            (Waits::Token { host, .. } | Waits::Admission { host }, response) => {
                self.say(host, || format!("is not admitted: {}", short(&response)));
                self.queue
                    .push(self.now() + SECOND, Happening::AsksToJoin { host });
            }
            (Waits::Belief { host: off }, response) => {
                if matches!(response, Response::Done { .. }) {
                    self.situation("an operator's word stood for a fencing");
                }
                self.say(host, || {
                    format!("is told that {off} is off: {}", short(&response))
                });
                self.plugs_in(off);
            }
            (Waits::Value { name }, Response::Value(value)) => {
                let value = value.and_then(|value| value.parse().ok()).unwrap_or(0);
                // Asked for at the end, when all that was acknowledged is applied everywhere.
                let index = u64::MAX;
                self.fact(&Fact::ValueShown {
                    host,
                    index,
                    name,
                    value,
                });
            }
            (Waits::Operator { request, insists }, response) => {
                let nothing_to_clear = matches!(request, Request::Clear { .. })
                    && response.refusal() == Some(RefusalCode::NothingToClear);
                let done = matches!(response, Response::Done { .. }) || nothing_to_clear;
                self.say(host, || {
                    format!("operator's {}: {}", short(&request), short(&response))
                });
                // Who has just woken believes for a moment that nothing has changed.
                let patience = match request {
                    Request::Remove { .. } => 2 * SECOND,
                    _ => 5 * SECOND,
                };
                let may_be_wrong = self.now() - self.truth.machines[host.0].disturbed < patience;
                let is_led = !matches!(request, Request::Recover { .. }) || self.is_led();
                let is_needless = !may_be_wrong && is_led && is_needless(&request, &response);
                if done {
                    self.is_granted(&request);
                }
                match &request {
                    Request::Restart { .. } if done => {
                        self.situation("an operator had a resource restarted");
                    }
                    // Needless: it was done, and the answer was lost.
                    Request::Remove { .. } if done || is_needless => self.is_removed(&request),
                    Request::Recover { .. } if done => self.has_recovered(),
                    Request::Recover { .. } if is_needless && self.waits_for_plugs() => {
                        self.is_taken_back();
                    }
                    Request::Recover { .. } if is_needless => self.has_recovered(),
                    _ => {}
                }
                if !done && insists && !is_needless {
                    self.insist(as_he_was_told(request, &response));
                }
            }
            _ => {}
        }
    }

    /// Who led when nodes were last asked is there: a survivor that has not missed its leader yet says that it has one, too.
    fn is_led(&self) -> bool {
        self.clients.leader.is_some_and(|host| self.is_alive(host))
    }

    fn insist(&mut self, request: Request) {
        let empties = matches!(&request, Request::Standby { switch, .. } if *switch == Switch::On);
        if self.truth.quiet && empties {
            // Nobody wants that any more; by now the name may be a new machine's.
            return;
        }
        if self.clients.looked < 3_000 {
            self.clients.looked += 1;
            let at = self.now() + SECOND;
            self.queue.push(at, Happening::AsksAgain { request });
        }
    }

    fn state_shown(&mut self, host: Host, state: &[u8], digest: u64, leads: bool) {
        if leads {
            self.clients.leader = Some(host);
            self.clients.led_at = self.now();
            self.votes_are_shown(state);
        }
        // A survivor may go on under a new lineage already, and be heard to do so in a moment: its log is another one then.
        let index = super::shown::applied_index(state).filter(|_| !self.clients.recovers);
        if let Some(index) = index {
            self.last_change_is_shown(host, state, index);
            self.fact(&Fact::StateShown {
                host,
                index,
                digest,
            });
            if leads && let Some(records) = super::shown::fencing_history(state) {
                self.fact(&Fact::HistoryShown { index, records });
            }
            if std::mem::replace(&mut self.clients.accounted, index) != index
                && let Some(holdings) = super::shown::holdings(state, &self.names)
            {
                self.fact(&Fact::HoldingsShown { index, holdings });
            }
        }
    }

    /// A client can talk to it, and believes it.
    fn is_reachable(&self, host: Host) -> bool {
        self.is_alive(host) && !self.racks[host.0].is_disk_foreign
    }

    /// A machine that a client can talk to.
    pub(super) fn anyone(&mut self) -> Option<Host> {
        self.anyone_but(None)
    }

    fn anyone_but(&mut self, spared: Option<Host>) -> Option<Host> {
        let mut alive: Vec<Host> = self.truth.hosts().collect();
        alive.retain(|host| self.is_reachable(*host) && Some(*host) != spared);
        (!alive.is_empty()).then(|| *self.chance.pick(&alive))
    }

    /// The client of the log: one change after the other, and a look at the state of every node.
    pub(crate) fn beat(&mut self) {
        let at = self.now() + self.chance.between(300, 1_500) * MS;
        self.queue.push(at, Happening::Beat);
        // All at once: most of them have applied the same then, and what they show can be compared.
        for host in self.truth.hosts().collect::<Vec<_>>() {
            if self.is_reachable(host) {
                self.ask(host, Request::State, Waits::State);
            }
        }
        if !self.truth.quiet {
            self.changes();
        }
    }

    /// It changes something, unless it waits for the last change still.
    pub(super) fn changes(&mut self) {
        let busy = self
            .clients
            .waiting
            .values()
            .any(|(_, waits)| matches!(waits, Waits::Beat { .. }));
        if busy {
            return;
        }
        let Some(host) = self.anyone() else {
            return;
        };
        self.clients.beats += 1;
        let (value, attribute) = (self.clients.beats, format!("beat-{}", self.clients.beat));
        let request = Request::Attribute {
            node: name(Host(0)),
            name: attribute.clone(),
            access: Access::Set(value.to_string()),
            lifetime: Lifetime::Forever,
            who: "client".to_owned(),
        };
        self.ask(
            host,
            request,
            Waits::Beat {
                name: attribute,
                value,
            },
        );
    }

    /// Somebody may have forgotten something: what was acknowledged so far is not written over any more, or a later value
    /// would hide the loss.
    pub(crate) fn keeps_evidence(&mut self) {
        let name = format!("beat-{}", self.clients.beat);
        if self.clients.acknowledged.contains_key(&name) {
            self.clients.beat += 1;
        }
    }

    /// Every node is asked for what was acknowledged.
    pub(crate) fn ask_for_acknowledged(&mut self) {
        let names: Vec<String> = self.clients.acknowledged.keys().cloned().collect();
        for host in self
            .truth
            .hosts()
            .filter(|host| self.is_alive(*host))
            .collect::<Vec<_>>()
        {
            for attribute in &names {
                let request = Request::Attribute {
                    node: name(Host(0)),
                    name: attribute.clone(),
                    access: Access::Get,
                    lifetime: Lifetime::Forever,
                    who: "client".to_owned(),
                };
                self.ask(
                    host,
                    request,
                    Waits::Value {
                        name: attribute.clone(),
                    },
                );
            }
        }
    }

    /// An operator's request to any node.
    pub(crate) fn request(&mut self, request: Request, insists: bool) {
        // Nobody vouches for a machine that is there again: the cluster has gone on then, with his word or without.
        let is_back = |node: &NodeName| {
            self.names
                .get(node)
                .is_some_and(|host| self.is_alive(*host))
        };
        if matches!(&request, Request::Recover { lost, .. } if lost.iter().any(is_back)) {
            return self.has_recovered();
        }
        self.clients.recovers |= matches!(request, Request::Recover { .. });
        if matches!(request, Request::Ticket { .. }) {
            self.truth.ticket_asked = self.truth.now;
        }
        // One that is removed already knows of no leader any more: the others tell that it is done.
        let removed = match &request {
            Request::Remove { node, .. } => self.names.get(node).copied(),
            _ => None,
        };
        let Some(host) = self.anyone_but(removed) else {
            if insists {
                self.insist(request);
            }
            return;
        };
        self.ask(host, request.clone(), Waits::Operator { request, insists });
    }

    /// An operator makes a token on a member.
    pub(crate) fn ask_for_token(&mut self, host: Host) {
        if !self.racks[host.0].joins {
            return;
        }
        let Some(member) = self.anyone() else {
            self.queue
                .push(self.now() + SECOND, Happening::AsksToJoin { host });
            return;
        };
        // An older member of the name goes first; an admission whose answer got lost made one, too.
        let request = Request::remove(name(host), WHO.to_owned());
        self.ask(member, request, Waits::Removal { host });
    }

    /// The older member is gone, or there was none: only then a token is made, or a removal that was on its way for long
    /// would hit the new one.
    fn ask_for_new_token(&mut self, member: Host, host: Host) {
        self.clients.tokens = self.clients.tokens % 8 + 1;
        let hash = format!("{:064x}", self.clients.tokens);
        let clock = self.racks[member.0].clock;
        let request = Request::Token {
            hash: hash.clone(),
            expires_wall_ms: clock.read(self.now()).wall_ms + TOKEN_MS,
            who: WHO.to_owned(),
        };
        self.ask(member, request, Waits::Token { host, hash });
    }

    fn ask_for_admission(&mut self, host: Host, token_hash: String) {
        let node = self.founder(host);
        match self.anyone() {
            Some(member) => {
                self.ask(
                    member,
                    Request::Admit { node, token_hash },
                    Waits::Admission { host },
                );
            }
            None => self
                .queue
                .push(self.now() + SECOND, Happening::AsksToJoin { host }),
        }
    }

    #[allow(
        clippy::needless_pass_by_value,
        reason = "it is the machine's from now on"
    )]
    fn joins(&mut self, host: Host, identity: Identity) {
        let rack = &mut self.racks[host.0];
        if !std::mem::take(&mut rack.joins) {
            return;
        }
        rack.identity = Some(identity.clone());
        self.truth.machines[host.0].awaits_vote = true;
        if host == Host(0) {
            // The attributes of a node that was removed went with it.
            self.forgets_acknowledged();
        }
        self.say(host, || {
            format!("admitted with number {}", identity.raft_id)
        });
        self.initialises(host, identity);
    }

    /// What clients were told of is not to be asked for any more.
    pub(crate) fn forgets_acknowledged(&mut self) {
        self.clients.acknowledged.clear();
        self.clients.beat += 1;
    }

    /// A machine that was admitted writes down who it is; on a full disk, as soon as there is room.
    pub(crate) fn initialises(&mut self, host: Host, identity: Identity) {
        let storage = &mut self.racks[host.0].storage;
        match storage.initialise(&name(host), &identity) {
            Ok(()) => {
                self.racks[host.0].joins = false;
                self.power_on(host);
            }
            Err(StoreError::Failed { .. }) => {
                // As `join` does: what it could not finish it removes, so that it can be done again.
                storage.wipe();
                // Without a store there is no member yet whose daemon could start.
                self.racks[host.0].joins = true;
                self.situation("a machine could not write down who it is");
                let at = self.now() + SECOND;
                self.queue
                    .push(at, Happening::Initialises { host, identity });
            }
            Err(error) => self.violate("joining", format!("{host}: {error}")),
        }
    }
}

/// The same once more; who is no member any more is not named again.
fn as_he_was_told(mut request: Request, response: &Response) -> Request {
    if let (Request::Recover { lost, .. }, Response::Refused { reason, .. }) =
        (&mut request, response)
    {
        let unknown = |node: &NodeName| Refusal::UnknownNode {
            node: node.clone(),
            members: String::new(),
        };
        lost.retain(|name| *reason != unknown(name).to_string());
    }
    request
}

/// What was asked for is refused since it is so already, or came about by itself.
fn is_needless(request: &Request, response: &Response) -> bool {
    matches!(
        (request, response.refusal()),
        (
            Request::Remove { .. },
            Some(RefusalCode::UnknownNode | RefusalCode::NotMember)
        ) | (Request::Recover { .. }, Some(RefusalCode::HasQuorum))
    )
}

/// The refusal leaves the outcome open. One without a code, from a leader at protocol version 1, may be of that kind.
fn may_be_applied(response: &Response) -> bool {
    matches!(response, Response::Refused { .. })
        && response.refusal().is_none_or(RefusalCode::is_uncertain)
}

/// The first words of what was asked or answered.
fn short(what: &impl std::fmt::Debug) -> String {
    format!("{what:?}").chars().take(160).collect()
}
