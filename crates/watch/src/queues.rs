//! A quorum queue can stay without a leader while all brokers answer, and the probes use only their own queues. So one host checks every queue.

use quorate_core::api::service::{Condition, ConditionKind, Redundancy};
use quorate_node::clock;
use quorate_probe::settings::Broker;
use quorate_status::services::hosts_of;

use crate::board::{Board, Found, condition};
use crate::broker::{is_managed, tool};
use crate::decide::Lasting;
use crate::decide::restart::is_spare;

/// The tool takes a second of processor time.
const EVERY_MS: u64 = 60_000;
/// After a broker has left or returned, and after a finding.
const SOON_MS: u64 = 5_000;

/// Prints a count and the first name. It reads the replicas' states and sends them no request, so a busy queue is not taken for a stalled one.
/// An election takes a moment, so it looks twice. It begins one only where none is in progress.
const ASK: &str = r#"
Name = fun(Q) -> element(1, amqqueue:get_pid(Q)) end,
Look = fun() ->
    Tables = [{N, maps:from_list([{element(1, It), element(2, It)} || It <- rpc:call(N, ets, tab2list, [ra_state], 10000)])}
        || N <- [node() | nodes()], rpc:call(N, rabbit, is_running, [], 10000) == true],
    All = [{Q, [{N, maps:get(Name(Q), T, absent)} || {N, T} <- Tables]} || Q <- rabbit_amqqueue:list_by_type(quorum)],
    maps:from_list([{Name(Q), It} || {Q, States} = It <- All, not lists:keymember(leader, 2, States)]) end,
Stalled = case maps:keys(Look()) of [] -> []; First -> timer:sleep(3000), maps:values(maps:with(First, Look())) end,
[spawn(fun() -> catch case State of
        absent -> ra:restart_server(quorum_queues, {Name(Q), N});
        _ -> lists:all(fun({_, It}) -> lists:member(It, [follower, absent]) end, States) andalso ra:trigger_election({Name(Q), N}) end end)
    || MayRepair, {Q, States} <- lists:sublist(Stalled, 100), {N, State} <- States],
io:format("~b ~ts~n", [length(Stalled), [element(4, amqqueue:get_name(Q)) || {Q, _} <- lists:sublist(Stalled, 1)]])."#;

#[derive(Default)]
pub struct Leaders {
    brokers: Vec<String>,
    due_ms: u64,
    fails: Lasting,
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
            self.fails = Lasting::default();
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
            let may_repair = brokers
                .iter()
                .all(|it| is_managed(&view, &broker.service, it));
            let answer = tool(
                broker,
                &[
                    "rabbitmqctl",
                    "-q",
                    "eval",
                    &format!("MayRepair = {may_repair}, {ASK}"),
                ],
            );
            // One failure may come from a broker that is just stopping.
            let keeps_failing = self.fails.reaches(answer.is_err(), now_ms, EVERY_MS);
            match answer {
                Err(error) if keeps_failing => return Err(error),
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
