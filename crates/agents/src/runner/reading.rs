//! What is read of an agent's files before and after its call. Each time on a thread of its own: a dead disk or network file system never
//! answers, and the calls of all other agents go on.

use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::api::reason::ExitReason;
use quorate_core::base::ids::RunId;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::{Runner, ended, lock};
use crate::execute::Ended;
use crate::metadata::{self, Description, Question};
use crate::outcome;
use crate::prepare::{Prepared, prepare};
use crate::processes::ProcessId;

/// What is left of the last run of a recurring monitor.
pub(super) enum Hanging {
    /// Its supervisor.
    Supervisor(ProcessId),
    /// The thread that reads the agent's file, as long as it lives.
    Reader(Weak<()>),
}

impl Hanging {
    pub(super) fn is_gone(&self) -> bool {
        match self {
            Self::Supervisor(supervisor) => supervisor.is_gone(),
            Self::Reader(life) => life.strong_count() == 0,
        }
    }
}

/// Does what may never return. Who does not wait any more leaves the thread behind.
async fn apart<T: Send + 'static>(read: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let (tell, told) = oneshot::channel();
    std::thread::Builder::new().spawn(move || {
        // Nobody may wait for it any more.
        let _ = tell.send(read());
    })?;
    told.await.map_err(io::Error::other)
}

/// What an agent says of itself, as soon as it is known.
pub(super) struct Asked(JoinHandle<Option<Arc<Description>>>);

impl Asked {
    /// The answer, if it comes in time.
    pub(super) async fn answer(self, within: Duration) -> Option<Arc<Description>> {
        tokio::time::timeout(within, self.0).await.ok()?.ok()?
    }
}

/// What there is to know of an agent without running it.
enum Found {
    Known(Option<Arc<Description>>),
    ToAsk(Box<Question>),
}

impl Runner {
    /// What the call's agent says of itself, as far as it is known without asking it.
    pub(super) fn recall(&self, call: &AgentCall) -> Asked {
        let looking = self.look_up(call);
        Asked(tokio::spawn(async move {
            match looking.await.ok()? {
                Found::Known(known) => known,
                Found::ToAsk(_) => None,
            }
        }))
    }

    /// What the call's agent says of itself; from memory in all but the first call.
    pub(super) fn describe(&self, call: &AgentCall) -> Asked {
        let looking = self.look_up(call);
        let runner = self.clone();
        Asked(tokio::spawn(async move {
            match looking.await.ok()? {
                Found::Known(known) => known,
                Found::ToAsk(question) if question.job.is_none() => question.understand(None),
                Found::ToAsk(question) => runner.ask(*question).await,
            }
        }))
    }

    fn look_up(&self, call: &AgentCall) -> impl Future<Output = io::Result<Found>> + use<> {
        let runner = self.clone();
        let (class, provider) = (call.class.clone(), call.provider.clone());
        let agent = call.agent.clone();
        apart(move || {
            let surroundings = &runner.inner.surroundings;
            let provider = provider.as_deref();
            match metadata::describe_if_known(surroundings, &class, provider, &agent) {
                Some(known) => Found::Known(known),
                None => {
                    let question = Question::new(surroundings, &class, provider, &agent);
                    Found::ToAsk(Box::new(question))
                }
            }
        })
    }

    /// The call with its `lrm://` parameters read from their files, or its result if that fails.
    pub(super) async fn resolve_secrets(
        &self,
        call: &AgentCall,
    ) -> Result<AgentCall, Box<AgentResult>> {
        let (directory, owned) = (self.inner.surroundings.secrets.clone(), call.clone());
        let reading = apart(move || crate::secrets::resolve(&directory, &owned));
        let result = match tokio::time::timeout(Duration::from_millis(call.timeout_ms), reading)
            .await
        {
            Ok(Ok(Ok(resolved))) => return Ok(resolved),
            Ok(Ok(Err(why))) => crate::secrets::unreadable(call, why),
            Ok(Err(error)) => outcome::unable(call, format!("cannot read the secrets: {error}")),
            Err(_) => outcome::exited(
                1,
                "timed out while reading the secret files",
                call.timeout_ms,
            ),
        };
        Err(Box::new(result))
    }

    /// Decides what to run, within the call's time.
    pub(super) async fn prepared(
        &self,
        run: RunId,
        call: &AgentCall,
        agent: Option<Arc<Description>>,
    ) -> Prepared {
        let surroundings = &self.inner.surroundings;
        if call.class == "stonith" {
            // That reads no file, and fencing waits for nothing that it does not need.
            return prepare(surroundings, call, agent.as_deref());
        }
        let life = Arc::new(());
        let hanging = Hanging::Reader(Arc::downgrade(&life));
        let (runner, owned) = (self.clone(), call.clone());
        let reading = apart(move || {
            let _life = life;
            prepare(&runner.inner.surroundings, &owned, agent.as_deref())
        });
        let (limit, began) = (Duration::from_millis(call.timeout_ms), Instant::now());
        let result = tokio::select! {
            biased;
            read = reading => match read {
                // One timeout for both: whoever waits for the call does not know how it was spent.
                Ok(Prepared::Program(mut program)) => {
                    let spent_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
                    program.timeout_ms = program.timeout_ms.saturating_sub(spent_ms).max(1);
                    return Prepared::Program(program);
                }
                Ok(prepared) => return prepared,
                Err(error) => outcome::unable(call, format!("cannot create a thread to read the agent: {error}")),
            },
            () = self.killed(run) => outcome::of(call, &ended(Ended::Cancelled)),
            () = tokio::time::sleep(limit) => unread(call),
        };
        if call.interval_ms > 0 {
            let monitor = (call.instance.clone(), call.interval_ms);
            lock(&self.inner.hanging).insert(monitor, hanging);
        }
        Prepared::Done(result)
    }
}

/// The agent's file could not be read in the call's time.
fn unread(call: &AgentCall) -> AgentResult {
    let reason = ExitReason::Unreadable {
        what: format!("{} of {}", call.action, call.resource),
        after_ms: call.timeout_ms,
    }
    .to_string();
    AgentResult {
        outcome: Outcome::TimedOut,
        took_ms: call.timeout_ms,
        ..outcome::not_run(reason)
    }
}
