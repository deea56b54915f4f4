//! Real applications as clients of a database: WordPress, MediaWiki, Django, and the pools of HikariCP and Node's `mysql2`.
//!
//! They are unchanged, and get no retries. Each has a cached root file system of Debian 13, and runs in the lab's network namespace, where
//! it reaches only the lab. Their settings are in `assets/applications`.
//!
//! ```no_run
//! # use quorate_e2e::applications::{self, Application, Endpoint};
//! # fn case(lab: &quorate_lab::Lab, workstation: &quorate_e2e::Workstation, judge: &quorate_e2e::Judge<'_>) -> Result<(), quorate_lab::LabError> {
//! let accounts = applications::declare(workstation, &[Application::WordPress])?;
//! let deployments = applications::install(lab, &accounts, &Endpoint::of_site(workstation))?;
//! judge.watch(&deployments)?;
//! assert_eq!(judge.approve("no fault")["wordpress"].failed, 0);
//! # Ok(())
//! # }
//! ```

mod browser;
mod deployment;
mod visitor;

use std::path::PathBuf;
use std::time::Duration;

use quorate_lab::{Lab, LabError};

pub use deployment::Deployment;
pub use visitor::Visitor;

use crate::Workstation;

/// An application that the lab can run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Application {
    /// In Apache. A request publishes a post through the REST API.
    WordPress,
    /// In Apache. A request creates a page through the API.
    MediaWiki,
    /// A new project in Gunicorn. A request saves a model.
    Django,
    /// Java's pool, with MariaDB's driver. A request inserts a row.
    HikariCp,
    /// Node's pool. A request inserts a row.
    Mysql2,
}

impl Application {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::WordPress,
        Self::MediaWiki,
        Self::Django,
        Self::HikariCp,
        Self::Mysql2,
    ];

    /// Also the name of its account, its database, and its client in the judge's counts.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::WordPress => "wordpress",
            Self::MediaWiki => "mediawiki",
            Self::Django => "django",
            Self::HikariCp => "hikaricp",
            Self::Mysql2 => "mysql2",
        }
    }

    /// Where it listens, on the loopback of the lab's network namespace.
    #[must_use]
    pub fn port(self) -> u16 {
        8101 + self as u16
    }

    fn packages(self) -> &'static [&'static str] {
        match self {
            Self::WordPress => &[
                "apache2",
                "libapache2-mod-php",
                "wordpress",
                "wordpress-theme-twentytwentyfive",
            ],
            Self::MediaWiki => &["apache2", "libapache2-mod-php", "mediawiki", "php-mysql"],
            Self::Django => &["gunicorn", "python3-django", "python3-mysqldb"],
            Self::HikariCp => &[
                "default-jdk-headless",
                "libhikaricp-java",
                "libjna-platform-java",
                "libmariadb-java",
            ],
            Self::Mysql2 => &["nodejs"],
        }
    }

    /// The time between an answer and the judge's next request.
    pub(crate) fn pause(self) -> Duration {
        match self {
            // Their requests take much more processor time.
            Self::WordPress | Self::MediaWiki => Duration::from_millis(750),
            // HikariCP tests a connection that was idle for 500 ms. A longer pause would hide the failures that a busy pool has.
            Self::Django | Self::HikariCp | Self::Mysql2 => Duration::from_millis(250),
        }
    }

    /// The query for the numbers that [`Visitor::write`] has stored.
    pub(crate) fn stored_numbers(self) -> &'static str {
        match self {
            Self::WordPress => {
                "SELECT CAST(post_content AS UNSIGNED) FROM wp_posts WHERE post_status = 'publish' AND post_title LIKE 'Entry %'"
            }
            Self::MediaWiki => {
                "SELECT CAST(old_text AS UNSIGNED) FROM page JOIN revision ON rev_id = page_latest JOIN slots ON slot_revision_id = rev_id \
                 JOIN content ON content_id = slot_content_id JOIN text ON old_id = CAST(SUBSTRING(content_address, 4) AS UNSIGNED) \
                 WHERE page_title LIKE 'Entry%'"
            }
            Self::Django => "SELECT number FROM journal_entry",
            Self::HikariCp | Self::Mysql2 => "SELECT number FROM entries",
        }
    }
}

/// Where an application finds its database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// What it connects to.
    pub address: Address,
    /// The file with the CAs that the server is verified against. Without one, the application uses no TLS.
    pub trusted: Option<PathBuf>,
}

/// A place that accepts connections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Address {
    /// In the lab's network namespace.
    Tcp {
        /// An IPv4 address, or `localhost`.
        host: String,
        /// The port.
        port: u16,
    },
    /// A Unix socket on this machine. Every user must be allowed to use it and its directory.
    Socket(PathBuf),
}

impl Endpoint {
    /// The site's virtual address, with TLS.
    #[must_use]
    pub fn of_site(workstation: &Workstation) -> Self {
        Self {
            address: Address::Tcp {
                host: workstation.virtual_address(),
                port: workstation.way_in().port(3306),
            },
            trusted: Some(workstation.path(Workstation::TRUSTED)),
        }
    }
}

/// An application's account on the database server.
#[derive(Debug, Clone)]
pub struct Account {
    /// The account and its database have this application's name.
    pub application: Application,
    /// Its password.
    pub password: String,
}

/// Adds an account with a database for each application to the site file, and runs `quorate up`.
pub fn declare(
    workstation: &Workstation,
    applications: &[Application],
) -> Result<Vec<Account>, LabError> {
    let mut site = workstation.read("site.toml")?;
    for application in applications {
        let table = format!("\n[services.{}]\n", application.name());
        if !site.contains(&table) {
            site += &table;
        }
    }
    workstation.write("site.toml", &site)?;
    workstation.build()?;
    workstation.render_clients()?;
    let account = |&application: &Application| {
        Ok(Account {
            application,
            password: workstation.secret(&format!("mariadb.{}", application.name()))?,
        })
    };
    applications.iter().map(account).collect()
}

/// Installs the accounts' applications into their empty databases, one after the other, and starts them.
pub fn install(
    lab: &Lab,
    accounts: &[Account],
    endpoint: &Endpoint,
) -> Result<Vec<Deployment>, LabError> {
    accounts
        .iter()
        .map(|account| Deployment::install(lab, account, endpoint))
        .collect()
}
