//! What the backups need from their cluster, and which cluster owns a destination.

use std::time::{Duration, Instant};

use quorate_status::backup::memory::Memory;

use crate::archive::Archive;
use crate::catalog::{Catalog, Name, Owner};
use crate::{Error, Result, archiver, now_ms};

/// A destination whose head is older has no archiver, even if the clocks differ.
const ABANDONED_MS: i64 = 3_600_000;

/// The cluster of this host. Without a daemon, or before protocol version 3, it knows nothing and stores nothing.
pub trait Cluster: Sync {
    /// What it remembers.
    fn memory(&self) -> Option<Memory>;
    /// Replaces that. While a job runs, the cluster does not move its service for a mere preference.
    fn remember(&self, memory: &Memory);
    /// Shows what can be restored.
    fn publish_restorable(&self, _: &quorate_status::backup::Restorable) {}
    /// The token by which it owns destinations. If it has none, it takes the one that is offered.
    fn token(&self, offered: Option<&str>) -> Option<String>;
    /// The servers that have the data, this host's first.
    fn servers(&self) -> Vec<String>;
    /// Whether the servers are known to have different accounts or definitions.
    fn servers_differ(&self) -> bool;
    /// When a transaction last had different results on two servers.
    fn diverged_ms(&self) -> Option<i64>;
    /// Asks it to move the archiver, and gives it time to end this process.
    fn move_archiver(&self, server: &str);
}

impl Archive {
    fn owner(&self) -> Result<Option<Owner>> {
        self.list()?
            .contains_key(&Name::Owner.to_string())
            .then(|| self.get_json(&Name::Owner))
            .transpose()
    }

    /// Fails if this cluster must not change the destination. Returns whether it is recorded as the owner.
    pub fn check_owner(&self, cluster: &dyn Cluster) -> Result<bool> {
        let Some(owner) = self.owner()? else {
            return Ok(false);
        };
        let is_named = cluster.token(None) == Some(owner.token);
        if is_named == owner.is_lost {
            return Err(Error::failed(
                "the destination belongs to another cluster; if that no longer uses it, run `quorate database claim`",
            ));
        }
        Ok(is_named)
    }

    /// Makes the cluster the owner. Returns whether it can be one.
    pub fn claim(&self, cluster: &dyn Cluster) -> Result<bool> {
        let Some(token) = cluster.token(Some(&crate::random_word())) else {
            return Ok(false);
        };
        // It fails with a wrong key or format.
        self.catalog()?;
        self.put_json(
            &Name::Owner,
            &Owner {
                token,
                is_lost: false,
            },
        )
        .map(|()| true)
    }

    /// Takes the destination from a lost site.
    pub fn disown(&self) -> Result {
        self.owner()?.map_or(Ok(()), |owner| {
            self.put_json(
                &Name::Owner,
                &Owner {
                    is_lost: true,
                    ..owner
                },
            )
        })
    }

    /// Whether an archiver still writes here. Even an idle one renews the head.
    pub fn is_in_use(&self, catalog: &Catalog) -> Result<bool> {
        let head = |it: &Catalog| it.current().and_then(|it| it.1.head.clone());
        let (known, began) = (head(catalog), Instant::now());
        let patience =
            self.store.interval() * (archiver::IDLE_INTERVALS + 2) + Duration::from_secs(5);
        while known
            .as_ref()
            .is_some_and(|it| now_ms() - it.complete_ms < ABANDONED_MS)
            && began.elapsed() < patience
        {
            std::thread::sleep(self.store.interval());
            if head(&self.catalog()?) != known {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
