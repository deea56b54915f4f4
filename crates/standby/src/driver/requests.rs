//! The writer's answers to an operator's requests.

use std::time::Instant;

use quorate_backup::server::Server;
use quorate_backup::{now_ms, utc};
use quorate_mariadb::alter::Job;
use quorate_mariadb::{Cause, Database, imports};

use super::{Driver, Other};
use crate::decide::Step;
use crate::record::{Action, Answer, Record, Request, Role, Trouble};
use crate::site::Activity;
use crate::store::Stored;
use crate::{Error, Result, SHORT};

/// A request is not carried out long after its operator has given up.
const REQUEST_AGE_MAX_MS: i64 = 600_000;

impl Driver {
    pub(super) fn answer(
        &mut self,
        server: &mut Server,
        stored: &mut Stored,
        request: &Request,
        other: &Other,
    ) -> Result {
        let (next, refusal) = match self.accept(server, stored, request, other)? {
            Ok(step) => (self.perform(server, stored, step)?, None),
            Err(refusal) => (stored.record.clone(), Some(refusal)),
        };
        let answer = Some(Answer {
            id: request.id.clone(),
            refusal,
        });
        self.save(&mut server.0, stored, Record { answer, ..next })
    }

    /// The step for a request, or why it is refused.
    fn accept(
        &mut self,
        server: &mut Server,
        stored: &mut Stored,
        request: &Request,
        other: &Other,
    ) -> Result<std::result::Result<Step, Trouble>> {
        if now_ms() - request.at_ms > REQUEST_AGE_MAX_MS {
            return Ok(Err(Error::failed(format!(
                "the request of {} has expired",
                utc(request.at_ms)
            ))
            .help("run the command again")
            .into()));
        }
        let record = stored.record.clone();
        let step = self.situation(&record, other).step_for(request.action);
        match request.action {
            _ if step.is_err() => {}
            Action::Switch { .. } if let Some(work) = unfinished_work(&mut server.0)? => {
                return Ok(Err(Error::failed(format!(
                    "{work} is in progress, and would not continue on the other site"
                ))
                .help("finish or cancel it first")
                .into()));
            }
            Action::Promote { is_as_is: false } if record.role == Role::Standby => {
                if let Err(error) = self.apply_the_rest(stored, other) {
                    // An error of the connection says nothing, and may have left `stored` outdated.
                    *stored = Stored::read(&mut server.0)?
                        .filter(|stored| stored.admits(&self.token))
                        .ok_or(error.clone())?;
                    return Ok(Err(error.help("try again; to promote the site without what it has not applied, add --as-is").into()));
                }
            }
            // What has failed so far is not the new copy's failure.
            Action::Reseed => self.site.note(Activity::Driving, Ok(())),
            Action::Compare => {
                (self.is_comparison_asked, self.compare_at, self.comparing) =
                    (true, Instant::now(), None);
            }
            _ => {}
        }
        Ok(step)
    }
}

/// A procedure whose state only this site has.
fn unfinished_work(database: &mut Database) -> Result<Option<&'static str>> {
    let has_import = match database.query(&format!("SELECT 1 FROM {}", imports::TABLE), SHORT) {
        Err(error) if error.is_any(&[Cause::NoSuchTable]) => false,
        rows => !rows?.is_empty(),
    };
    let has_change = Job::read(database)?.is_some_and(|job| !job.stage.is_over());
    Ok(has_import
        .then_some("an import")
        .or(has_change.then_some("a change of a table")))
}
