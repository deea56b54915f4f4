//! What `quorate watch` does for an import: it follows the source on the writer, and settles an interrupted cutover.

use std::time::Duration;

use quorate_status::import::{Import, Phase};

use crate::follow::Follower;
use crate::record::Record;
use crate::target::Target;
use crate::{Error, Result, cutover};

/// The lag is reported, and a command gets its turn, this often.
const ROUND: Duration = Duration::from_secs(5);

/// One server's part.
pub struct BackgroundTask {
    target: Target,
    /// With the ID of its import.
    follower: Option<(String, Follower)>,
}

impl BackgroundTask {
    /// Does not connect yet.
    pub fn new(socket: &str) -> Result<Self> {
        Ok(Self {
            target: Target::new(socket)?,
            follower: None,
        })
    }

    /// Does one round. Returns the import's state, if there is one and this server knows it.
    pub fn round(&mut self) -> Result<Option<Import>> {
        let follower = self.follower.take();
        if Record::read(&mut self.target.database)?.is_none() {
            return Ok(None);
        }
        let lock = self.target.lock_file()?;
        let has_command = lock.try_lock().is_err();
        if !has_command && !self.target.is_writer()? {
            return Ok(None);
        }
        let Some(mut record) = Record::latest(&mut self.target.database)? else {
            return Ok(None);
        };
        let result = if has_command {
            Ok(None)
        } else {
            self.work(&mut record, follower)
        };
        Ok(Some(Import {
            source: record.source,
            databases: record.rules.databases,
            phase: record.phase,
            lag_s: result.clone().unwrap_or_default(),
            error: result
                .as_ref()
                .err()
                .map(|it| it.message.replace(char::is_control, " ")),
            fix: result.err().map(|it| it.help).filter(|it| !it.is_empty()),
        }))
    }

    fn work(
        &mut self,
        record: &mut Record,
        kept: Option<(String, Follower)>,
    ) -> Result<Option<u64>> {
        match record.phase {
            Phase::Copying | Phase::Cancelling => Err(Error::failed(
                "its command has ended, and the copy is incomplete",
            )
            .help("run on the database's writer: quorate database import --cancel")),
            Phase::Following => {
                let mut follower = kept
                    .filter(|it| it.0 == record.id)
                    .map_or_else(|| Follower::new(record, &self.target.socket), |it| Ok(it.1))?;
                let lag_s = follower.catch_up(ROUND)?.unwrap_or(0);
                self.follower = Some((record.id.clone(), follower));
                Ok(Some(lag_s))
            }
            _ => cutover::settle(record, &mut self.target.database).map(|()| None),
        }
    }
}
