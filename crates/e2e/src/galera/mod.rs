//! Galera on the hosts of a lab: with Quorate's agents as [`quorate up`](Site) builds it, or with [Debian's agents](stock).

pub(crate) mod keepalived;
pub mod pair;
pub mod rented;
mod site;
pub mod stock;

use quorate_lab::{Host, Lab, LabError};

pub use site::{Services, Site};

use crate::Workstation;
pub use crate::agents::Agents;
use crate::client::Target;
use crate::workstation::WayIn;

/// The database hosts, named as in the examples.
pub const CONTROLLERS: [&str; 2] = ["controller01", "controller02"];

/// The third voter.
pub const TIEBREAKER: &str = "tiebreaker";

/// The clients' account and database.
pub(crate) const USER: &str = "demo";
pub(crate) const PASSWORD: &str = "demo";

/// The table that the client writes to.
const CLIENT_SCHEMA: &str = "CREATE TABLE IF NOT EXISTS demo.rows_written (n BIGINT UNSIGNED PRIMARY KEY, \
    t TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3)) ENGINE=InnoDB";

/// What to set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// Quorate's agents, by `quorate up`.
    Site,
    /// Debian's agents, by the files of `examples/galera`. Only these run under Pacemaker too.
    Stock(stock::Options),
}

impl Setup {
    /// Whose agents run the databases.
    #[must_use]
    pub fn agents(self) -> Agents {
        match self {
            Self::Site => Agents::Native,
            Self::Stock(_) => Agents::Stock,
        }
    }
}

/// How the client reaches the database: with TLS, if `quorate up` has built it.
#[must_use]
pub fn target(lab: &Lab) -> Target {
    let directory = Workstation::directory(lab);
    let (trusted, way) = (directory.join(Workstation::TRUSTED), WayIn::of(&directory));
    Target {
        trusted: (trusted.exists() && !way.is_connector).then_some(trusted),
        port: way.port(3306),
        address: way.address,
        user: USER.to_owned(),
        password: PASSWORD.to_owned(),
        database: USER.to_owned(),
    }
}

/// The error log of a host's database server.
pub fn server_log(host: &Host, agents: Agents) -> Result<String, LabError> {
    let path = match agents {
        Agents::Native => "/var/log/mysql/error.log",
        Agents::Stock => "/var/log/mysql/mysqld.log",
    };
    host.run(["cat", path])
}
