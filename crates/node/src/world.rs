//! Carries out the core's effects. Each returns at once; what takes time goes to a thread or task of its own.

use std::sync::Arc;
use std::sync::mpsc::Sender;

use quorate_agents::{Runner, outcome};
use quorate_core::api::admin::Response;
use quorate_core::api::batch::Batch;
use quorate_core::api::event::{Effect, Event, LogLevel};
use quorate_core::api::reason::WaitCode;
use quorate_core::base::ids::NodeName;
use tokio::runtime::Handle;

use crate::alert::Alerts;
use crate::boot::Memory;
use crate::clock;
use crate::daemon::DeviceEvent;
use crate::driver::{Ending, World};
use crate::link::Hub;
use crate::local::Clients;
use crate::planning::Planning;
use crate::renewal::{self, CertificateNotice};
use crate::watchdog::Watchdog;

/// For the status: who turns this node away.
fn refused(by: Vec<(NodeName, String)>) -> impl Iterator<Item = (String, String)> {
    by.into_iter().map(|(peer, why)| {
        (
            format!("{peer} rejects this node: {why}"),
            "correct this host's clock if it is wrong; if this node was removed or replaced, run \
             `quorate leave --wipe` here, `quorate token create` on a server, then `echo TOKEN | \
             quorate join -` here"
                .to_owned(),
        )
    })
}

/// For the status: the authority was replaced without this node.
fn left_behind(hub: &Hub) -> Option<(String, String)> {
    let by = hub.left_behind_by()?;
    let own = hub.name();
    Some((
        format!(
            "the cluster CA was rotated while this node was offline, and no member accepts it: \
             {by} presents a certificate from a newer CA"
        ),
        format!(
            "join this node again: {}. If `quorate certificate rotate --without {own}` was never \
             run, first verify which host is at the address of {by}",
            renewal::join_again(&own.0)
        ),
    ))
}

/// The outside of the core.
pub(crate) struct Shell {
    pub(crate) hub: Arc<Hub>,
    pub(crate) links: Handle,
    pub(crate) work: Handle,
    pub(crate) batches: Sender<Vec<Batch>>,
    /// Batches of one moment: they become durable together.
    pub(crate) gathered: Vec<Batch>,
    pub(crate) agents: Runner,
    pub(crate) events: Sender<Event>,
    pub(crate) device_events: Sender<DeviceEvent>,
    pub(crate) planning: Planning,
    pub(crate) clients: Arc<Clients>,
    pub(crate) memory: Memory,
    pub(crate) alerts: Alerts,
    pub(crate) notice: CertificateNotice,
    pub(crate) watchdog: Watchdog,
    pub(crate) rescue: Arc<crate::rescue::Rescue>,
    pub(crate) guard: crate::guard::Enforcer,
}

impl Shell {
    /// Hands what was gathered to the store's thread; `false`: there is none any more.
    pub(crate) fn store_gathered(&mut self) -> bool {
        let gathered = std::mem::take(&mut self.gathered);
        gathered.is_empty() || self.batches.send(gathered).is_ok()
    }
}

impl World for Shell {
    fn carry_out(&mut self, effect: Effect) -> Option<Ending> {
        match effect {
            Effect::Send { to, link, bytes } => self.hub.queue(&to, link, bytes),
            Effect::Persist(batch) => self.gathered.push(batch),
            Effect::Peers(peers) => {
                let _inside = self.links.enter();
                self.hub.set_peers(&peers);
            }
            Effect::RunAgent { run, call } => {
                // Also a monitor needs room for its run, and nothing is remembered of one.
                self.memory.make_room();
                if !call.name.is_empty()
                    && let Err(e) = self.memory.catch_up()
                {
                    // The next session of the daemon would not know of it, and do it once more.
                    let why = format!("{e}; the agent was not run");
                    let result = outcome::unable(&call, why);
                    let _ = self.events.send(Event::AgentDone { run, result });
                    return None;
                }
                let is_device = call.class == "stonith" && call.interval_ms == 0;
                let used = is_device.then(|| match call.target {
                    Some(_) => DeviceEvent::Used,
                    None => DeviceEvent::Started(call.resource.clone()),
                });
                let device_events = self.device_events.clone();
                // Before the task has its turn: the next effect may be to kill it.
                let running = self.agents.run(run, call);
                let events = self.events.clone();
                self.work.spawn(async move {
                    let result = running.await;
                    let _ = events.send(Event::AgentDone { run, result });
                    if let Some(used) = used {
                        let _ = device_events.send(used);
                    }
                });
            }
            Effect::Plan(request) => self.planning.make(request),
            Effect::KillAgent(run) => self.agents.kill(run),
            Effect::Remember { key, value } => {
                if let Err(e) = self.memory.remember(&key, value.as_deref()) {
                    // What follows relies on it: a restart would do things twice.
                    return Some(Ending {
                        reason: e.to_string(),
                        is_clean: false,
                    });
                }
            }
            Effect::Reply {
                client,
                mut response,
            } => {
                if let Response::State { local, .. } = &mut response {
                    local.certificate_ends_s = Some(self.hub.tls().get().own.not_after_s);
                    let mut add = |code: WaitCode, wait| {
                        local.waits.push(wait);
                        local.wait_codes.push(code.as_str().to_owned());
                    };
                    self.notice.get().into_iter().for_each(|(concern, help)| {
                        add(WaitCode::Certificate, (concern.to_string(), help));
                    });
                    refused(self.hub.refusals()).for_each(|it| add(WaitCode::LinkRejected, it));
                    left_behind(&self.hub)
                        .into_iter()
                        .for_each(|it| add(WaitCode::OldAuthority, it));
                }
                self.clients.reply(client, response);
            }
            Effect::Log { level, text } => match level {
                LogLevel::Debug => tracing::debug!("{text}"),
                LogLevel::Info => tracing::info!("{text}"),
                LogLevel::Warn => tracing::warn!("{text}"),
                LogLevel::Error => tracing::error!("{text}"),
            },
            Effect::NodeDead { node, addresses } => {
                let _inside = self.work.enter();
                crate::dead_peer::hang_up(node.0, addresses);
            }
            Effect::Alert(variables) => {
                let _inside = self.work.enter();
                self.alerts.raise(&variables);
            }
            Effect::Guard(guard) => self.guard.set(guard),
            Effect::WatchdogUntil(until) => self.watchdog.allow_until(until),
            Effect::Halt { reason, clean } => {
                return Some(Ending {
                    reason: reason.to_string(),
                    is_clean: clean,
                });
            }
        }
        None
    }

    fn flush(&mut self) -> Option<Ending> {
        self.hub.flush();
        // On a quiet node nothing else would write a monitor's record when there is room again. That there is none was said.
        let _ = self.memory.catch_up();
        if !self.store_gathered() {
            return Some(Ending {
                reason: "the storage thread has exited".into(),
                is_clean: false,
            });
        }
        let deleted = || {
            self.rescue
                .deleted
                .get()
                .map(|it| format!("{} was deleted", it.display()))
        };
        let broken = self.watchdog.feed(clock::mono()).err().or_else(deleted)?;
        Some(Ending {
            reason: broken,
            is_clean: false,
        })
    }
}
