//! What earlier sessions of the daemon began in this boot: its results, and its end where it goes on.

use std::time::Duration;

use quorate_core::api::event::{AgentCall, AgentResult, FoundRun};
use quorate_core::base::ids::RunId;

use super::{Active, Runner, end_of, forget, given_up, lock, wait_for_exit};
use crate::execute::Finished;
use crate::journal::{Entry, RunDirectory};
use crate::outcome;
use crate::prepare::Prepared;
use crate::processes::ProcessId;

impl Runner {
    /// What earlier sessions of the daemon began in this boot: with a result, or still going on. For every run without a
    /// result the caller awaits `finish_found`, which ends those without a name (recurring monitors, fence devices).
    pub async fn inventory(&self) -> Vec<FoundRun> {
        let entries = lock(&self.inner.found).clone();
        let mut report = Vec::new();
        for (run, entry) in entries {
            let is_question = entry.call.action.is_empty();
            if is_question || entry.call.name.is_empty() && entry.finished.is_some() {
                // Nobody waits for it: where storage hangs that takes long, and the others would take this node for dead.
                let runner = self.clone();
                tokio::spawn(async move { runner.drop_unnamed(run, &entry).await });
                continue;
            }
            // One whose program has ended meanwhile is to be finished, too: its digests are missing, and nobody watches its service.
            if let Some(result) = &entry.result {
                let left = entry.finished.as_ref().map_or(&[][..], |it| &it.left);
                self.note_unended(&entry.directory, &entry.call, result, left);
                lock(&self.inner.kept).push(entry.directory.clone());
                lock(&self.inner.found).remove(&run);
            }
            report.push(FoundRun {
                run,
                call: entry.call,
                result: entry.result,
            });
        }
        report
    }

    async fn drop_unnamed(&self, run: RunId, entry: &Entry) {
        let directory = &entry.directory;
        if let Some(supervisor) = directory.cancel()
            && self.patiently(0, wait_for_exit(supervisor)).await.is_none()
        {
            // It hangs, and the resource must not wait with it: the core begins nothing else for that until we are through.
            self.note_hanging(directory, &entry.call);
            forget(directory.clone());
        } else {
            // One that was killed earlier has left its agent running.
            end_of(directory).await;
            directory.remove();
        }
        lock(&self.inner.found).remove(&run);
    }

    /// Waits for a run of the inventory that had no result yet.
    pub async fn finish_found(&self, run: RunId) -> AgentResult {
        let Some(entry) = lock(&self.inner.found).remove(&run) else {
            return outcome::lost("this operation is not in the agent journal");
        };
        if entry.call.name.is_empty() {
            self.drop_unnamed(run, &entry).await;
            return outcome::lost("cancelled: the daemon that started this operation has exited");
        }
        if entry.call.class == "stonith" {
            // Of its steps only the present one is in the journal; all may be done again.
            self.drop_unnamed(run, &entry).await;
            return self.run(run, entry.call).await;
        }
        let directory = entry.directory.clone();
        let job_was_put = directory.path().join("control").exists();
        if !job_was_put && may_be_repeated(&entry.call.action) {
            // The daemon died before anything was started (or the class has no process): run it now.
            directory.remove();
            return self.run(run, entry.call).await;
        }
        // There is none for what has not begun, or has no process.
        let control = directory.open_control().ok();
        lock(&self.inner.active).insert(
            run,
            Active {
                control,
                ..Active::default()
            },
        );
        let (mut result, left) = match job_was_put {
            true => {
                let finished = self.finish_program(&directory, entry.call.timeout_ms).await;
                (outcome::of(&entry.call, &finished), finished.left)
            }
            false => self.finish_unit(run, &entry.call).await,
        };
        lock(&self.inner.active).remove(&run);
        let agent = self
            .describe(&entry.call)
            .answer(Duration::from_secs(1))
            .await;
        outcome::complete(&mut result, &entry.call, agent.as_deref());
        self.note_unended(&directory, &entry.call, &result, &left);
        self.watch_after(&entry.call, &result, left);
        self.keep(directory, &entry.call, &result);
        result
    }

    async fn finish_program(&self, directory: &RunDirectory, timeout_ms: u64) -> Finished {
        if let Some(supervisor) = supervisor_of(directory) {
            let exit = wait_for_exit(supervisor);
            if self.patiently(timeout_ms, exit).await.is_none() {
                return given_up(directory, timeout_ms);
            }
        }
        end_of(directory).await
    }

    /// What became of a start that the daemon before this one had systemd do. Nothing is begun: anything else is lost.
    async fn finish_unit(&self, run: RunId, call: &AgentCall) -> (AgentResult, Vec<ProcessId>) {
        if call.action == "start"
            && let Prepared::Unit(unit) = self.prepared(run, call, None).await
        {
            let started = tokio::select! {
                started = self.inner.systemd.finish_start(call) => started,
                () = self.killed(run) => None,
            };
            if let Some(result) = started {
                return (result, self.main_process(&unit).await.into_iter().collect());
            }
        }
        let why = "the daemon was restarted and does not resume this operation";
        (outcome::lost(why), Vec::new())
    }
}

/// Whether a daemon may do this again that was restarted and has heard nobody yet. Whatever makes a service run, or move, takes
/// a lease: by now it may have been started elsewhere.
fn may_be_repeated(action: &str) -> bool {
    matches!(action, "stop" | "demote" | "monitor" | "notify")
}

/// The supervisor of a run that an earlier session has begun. One that was just being started, and has not begun, does not
/// begin any more: nobody would wait for its agent.
fn supervisor_of(directory: &RunDirectory) -> Option<ProcessId> {
    match directory.withdraw_job() {
        true => None,
        false => directory.supervisor(),
    }
}
