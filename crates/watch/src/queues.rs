//! A quorum queue can stay without a leader while all brokers answer, and the probes use only their own queues. So one host asks every queue.

use quorate_core::api::service::{Condition, ConditionKind, Redundancy};
use quorate_node::clock;
use quorate_probe::settings::Broker;
use quorate_status::services::hosts_of;

use crate::board::{Board, Found, condition};
use crate::broker::{is_managed, tool};
use crate::decide::restart::is_spare;

/// The tool takes a second of processor time.
const EVERY_MS: u64 = 60_000;
/// After a broker has left or returned, and after a finding.
const SOON_MS: u64 = 5_000;

/// Returns a count and the first name. A queue is asked twice, because it may be in the middle of its creation or deletion.
/// Restarting a replica that runs has no effect.
const ASK: &str = r#"
Replicas = fun(Q) -> [{element(1, amqqueue:get_pid(Q)), N} || N <- [node() | nodes()]] end,
Answers = fun(Replica) -> element(1, catch ra:members(Replica, 1000)) == ok end,
Select = fun(Test, Qs) ->
    Asked = [{Q, spawn_monitor(fun() -> exit(catch Test(Q)) end)} || Q <- Qs],
    [Q || {Q, {_, Ref}} <- Asked, receive {'DOWN', Ref, _, _, It} -> It == true end] end,
Silent = fun(Q) -> not lists:any(Answers, Replicas(Q)) end,
Stalled = Select(fun(Q) ->
    Silent(Q) andalso timer:sleep(2000) == ok andalso Silent(Q) andalso element(1, rabbit_amqqueue:lookup(amqqueue:get_name(Q))) == ok end,
    rabbit_amqqueue:list_by_type(quorum)),
[spawn(fun() -> catch ra:restart_server(quorum_queues, It), catch ra:trigger_election(It) end) || MayRepair, Q <- Stalled, It <- Replicas(Q)],
io:format("~b ~ts~n", [length(Stalled), [element(4, amqqueue:get_name(Q)) || Q <- lists:sublist(Stalled, 1)]])."#;

#[derive(Default)]
pub struct Leaders {
    brokers: Vec<String>,
    due_ms: u64,
    found: Vec<Condition>,
}

impl Leaders {
    pub fn check(&mut self, board: &Board, broker: &Broker) -> Found {
        let (Some(view), now_ms) = (board.view(), clock::mono().0) else {
            return Ok(Vec::new());
        };
        let brokers = view.reports().answering(&broker.service);
        if brokers != self.brokers {
            self.brokers = brokers.iter().map(|it| (*it).to_owned()).collect();
            self.due_ms = now_ms + SOON_MS;
        }
        if self.brokers.first() != Some(&view.local.name)
            || !is_spare(
                Redundancy::Majority,
                brokers.len(),
                hosts_of(&view.state, &broker.service).len(),
            )
        {
            self.found.clear();
        } else if now_ms >= self.due_ms {
            // The probes report a broker that does not answer.
            match tool(
                broker,
                &[
                    "rabbitmqctl",
                    "-q",
                    "eval",
                    &format!("MayRepair = {}, {ASK}", is_managed(&view, &broker.service)),
                ],
            ) {
                Ok(answer) => {
                    let stalled = answer
                        .lines()
                        .filter_map(|it| it.split_once(' '))
                        .filter(|it| it.0.parse().unwrap_or(0) > 0);
                    self.found = stalled
                        .map(|(count, name)| condition(ConditionKind::QueuesStalled, name, count))
                        .collect();
                    self.found.iter().for_each(|it| {
                        eprintln!(
                            "Queues without a leader: {}, such as {}.",
                            it.detail, it.subject
                        );
                    });
                }
                Err(error) => eprintln!("Cannot ask the queues: {error}."),
            }
            self.due_ms = clock::mono().0
                + if self.found.is_empty() {
                    EVERY_MS
                } else {
                    SOON_MS
                };
        }
        Ok(self.found.clone())
    }
}
