//! The harness's perfect log and network, in the place of the engines.

use super::*;

impl Cluster {
    pub(super) fn catch_up(&mut self, name: &str) {
        while !self.cut_off.contains(name) {
            let Some(host) = self.hosts.get_mut(name) else {
                return;
            };
            let end = self.held_from.unwrap_or(self.log.len());
            if host.node.is_none() || host.applied >= end {
                return;
            }
            let position = host.applied;
            host.applied += 1;
            let session = host.session;
            let (term, payload, proposer) = self.log[position].clone();
            let index = LogIndex(position as u64 + 2);
            let tag = proposer
                .filter(|(who, of, _)| who == name && *of == session)
                .map(|(_, _, tag)| tag);
            let removals = self.removals.iter().flatten();
            let gone: Vec<&NodeName> = removals
                .filter(|(at, _)| **at <= position)
                .map(|(_, name)| name)
                .collect();
            let is_removal = self
                .removals
                .as_ref()
                .is_some_and(|all| all.contains_key(&position));
            let changed = self.memberships.get(&position).cloned();
            let output = if is_removal || changed.is_some() || self.levels.contains_key(&position) {
                let mut members = changed.unwrap_or_else(|| self.members());
                members.retain(|member| !gone.contains(&&member.name));
                EngineOutput::Membership {
                    index,
                    members,
                    level: (self.levels.range(..=position).next_back())
                        .map_or(LEVEL.get(), |(_, level)| *level),
                    tag,
                }
            } else {
                EngineOutput::Committed {
                    index,
                    term,
                    payload,
                    tag,
                }
            };
            self.inject(name, output);
        }
    }

    /// Takes what a node gave its engine.
    pub(super) fn drain(&mut self, name: &str) {
        let Some(node) = self.hosts.get_mut(name).and_then(|host| host.node.as_mut()) else {
            return;
        };
        let Some(engine) = &mut node.engine else {
            return;
        };
        for input in std::mem::take(&mut engine.inputs) {
            match input {
                EngineInput::Propose { tag, payload, .. } => {
                    let session = self.hosts[name].session;
                    if let Some(refused) = &mut self.refuses {
                        *refused += 1;
                        assert!(*refused < 200, "it proposes without a pause");
                    }
                    let is_too_long = payload.len() > PAYLOAD_BYTES_MAX;
                    let is_away = self.leader.is_none() || self.cut_off.contains(name);
                    if is_away || self.refuses.is_some() || is_too_long {
                        let reason = crate::api::reason::Refusal::LogUnavailable;
                        let dropped = EngineOutput::ProposalDropped {
                            tag,
                            reason,
                            maybe_committed: false,
                        };
                        self.inject(name, dropped);
                        continue;
                    }
                    let is_intent = matches!(Entry::decode(&payload), Ok(Entry::Intents { .. }));
                    if is_intent && std::mem::take(&mut self.holds_intents) {
                        self.held_from = Some(self.log.len());
                    }
                    let proposer = Some((name.to_owned(), session, tag));
                    self.log.push((Term(self.term), payload, proposer));
                    self.commit();
                }
                EngineInput::ChangeMembers { tag, change } => {
                    self.say(&format!("{name} has the log change: {change:?}"));
                    if let (MemberChange::Remove { name: gone, .. }, Some(removals)) =
                        (change, &mut self.removals)
                    {
                        removals.insert(self.log.len(), gone);
                        let proposer = Some((name.to_owned(), self.hosts[name].session, tag));
                        self.log.push((Term(self.term), Vec::new(), proposer));
                        self.commit();
                    }
                }
                EngineInput::NodeFenced { name: off, .. } => {
                    self.say(&format!("the engine of {name} hears that {off} is off"));
                }
                EngineInput::HasEnded { name: of, boot } => {
                    self.say(&format!(
                        "the engine of {name} hears that boot {} of {of} has ended",
                        boot.0
                    ));
                }
                EngineInput::Send { to, bytes } => {
                    let from = NodeName::from(name);
                    let is_asking =
                        matches!(Message::decode(&bytes), Ok(Message::RunDevice { .. }));
                    if is_asking && self.lost_askings > 0 {
                        self.lost_askings -= 1;
                        continue;
                    }
                    let is_too_long = bytes.len() > MESSAGE_BYTES_MAX;
                    let is_there = self.hosts.contains_key(&to.0)
                        && !self.cut_off.contains(&to.0)
                        && !self.cut_off.contains(name);
                    if is_there && !is_too_long && !self.is_lost(&to, &bytes) {
                        self.inject(&to.0, EngineOutput::Message { from, bytes });
                    }
                }
                EngineInput::Note { number, .. } if self.stuck_disks.contains_key(name) => {
                    self.stuck_disks
                        .entry(name.to_owned())
                        .or_default()
                        .push(number);
                }
                EngineInput::Note { number, key, value } => {
                    let host = self.hosts.get_mut(name).expect("known host");
                    host.disk.insert(key.to_owned(), value);
                    self.inject(name, EngineOutput::Noted(number));
                }
                EngineInput::KeepApplied(index) => {
                    self.say(&format!("{name} keeps entry {index}."));
                }
                EngineInput::TransferLeadership { to } => self.elect_node(&to.0),
                EngineInput::PairFenceVerdict { request, confirmed } => {
                    self.verdict = Some((request, confirmed));
                    self.say(&format!("verdict {confirmed}"));
                }
                _ => {}
            }
        }
    }

    /// What is in the log reaches everybody.
    pub(super) fn commit(&mut self) {
        for name in self.alive() {
            self.catch_up(&name);
        }
    }

    pub(super) fn is_lost(&self, to: &NodeName, bytes: &[u8]) -> bool {
        let is_lost = |order: &Order| {
            let call = &order.call;
            let place = format!("{} {} {to}", call.resource, call.action);
            self.lost_orders.contains(&place)
        };
        match Message::decode(bytes) {
            Ok(Message::Orders(orders)) => orders.iter().any(is_lost),
            Ok(Message::Promise(_)) => self.loses_offers,
            _ => false,
        }
    }
}
