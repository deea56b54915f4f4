//! A client at the virtual address or the entrance of its own host, which runs on one host while another is updated.

use std::time::Duration;

use super::SCRIPTS;
use crate::Result;
use crate::common::{mariadb, security};
use crate::file::{Destination, Kind};
use crate::host::sh;
use crate::steps::{Change, Run, Step, poll, refuse_unless, require};
use crate::template::template;

const PROGRAM: &str = include_str!("client.sh");

/// The running client.
pub struct Watch<'a> {
    run: &'a Run<'a>,
    host: &'a str,
}

impl<'a> Watch<'a> {
    /// Returns once it has been served.
    pub fn start(run: &'a Run<'a>, host: &'a str) -> Result<Self> {
        let (site, trusted) = (
            run.site,
            run.site
                .tls()
                .is_offered()
                .then_some(security::TRUSTED_FILE),
        );
        let account = site.services.keys().next();
        let way_to = |port| match site.address {
            Some(address) => Destination::new(&address.to_string(), port),
            None => Destination::new(&site.address_of(host).to_string(), site.entrance_port(port)),
        };
        let options = template!(Options, "client.cnf", {
            "server": way_to(mariadb::PORT),
            "user": account,
            "password": account.map(|name| run.secrets.get(&mariadb::secret_of(name))),
            "trusted": trusted,
        });
        let apis = site
            .services
            .values()
            .filter(|it| it.run)
            .flat_map(|it| &it.apis);
        let scheme = trusted.map_or("http", |_| "https");
        let urls = Vec::from_iter(
            apis.map(|api| format!("{scheme}://{}{}", way_to(api.port.get()), api.health)),
        );
        run.execute(
            host,
            &sh!(start_client, PROGRAM, options, trusted.unwrap_or(""), urls),
        )?;
        let watch = Self { run, host };
        poll(Duration::from_secs(30), || watch.longest_wait())
            .or_else(|error| run.execute(host, &sh!(stop_client)).and(Err(error)))?;
        Ok(watch)
    }

    /// A control plane hides each restart. A database on shared disks has to move.
    fn limit(&self) -> Duration {
        Duration::from_secs(match self.run.site.kind() {
            Kind::Galera => 30,
            _ => 900,
        })
    }

    /// It fails while the client is not served.
    fn longest_wait(&self) -> Result<Duration> {
        let report = self.run.sh(self.host, &sh!(client_report))?;
        let (longest_ms, last) = report.trim().split_once(' ').unwrap_or_default();
        require(
            last == "ok",
            format!("a client on {} is not served: {last}", self.host),
        )?;
        Ok(Duration::from_millis(
            longest_ms.parse().unwrap_or(u64::MAX),
        ))
    }

    /// Fails if the client has had to wait too long. Returns its longest wait.
    pub fn check(&self) -> Result<Duration> {
        let longest = poll(self.limit(), || self.longest_wait())?;
        let message = format!(
            "a client on {} was not served for {} s",
            self.host,
            longest.as_secs()
        );
        refuse_unless(
            longest <= self.limit(),
            message,
            "`quorate history` shows what happened; correct the cause",
        )?;
        Ok(longest)
    }

    /// Stops the client, and returns its longest wait if the work has succeeded.
    pub fn stop(self, work: Result<()>) -> Result<Duration> {
        let longest = work.and_then(|()| self.check());
        self.run.execute(self.host, &sh!(stop_client))?;
        longest
    }

    /// The same, and reports what it has seen of a host's update.
    pub fn finish(self, host: &str, updated: Result<()>) -> Result<()> {
        let run = self.run;
        let summary = format!(
            "its longest wait was {:.1} s",
            self.stop(updated)?.as_secs_f64()
        );
        run.note(&Step::new(host, "client"), Change::to(summary));
        Ok(())
    }
}
