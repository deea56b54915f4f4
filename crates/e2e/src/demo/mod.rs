//! `cargo xtask demo`: some cases of a site, with a page of their timelines.

pub(crate) mod report;
pub(crate) mod web;

use std::path::PathBuf;

use clap::Args;

use crate::agents::Agents;
use crate::case::{Case, SiteKind};
use crate::driver::{self, Hosts, Plan, Played, Request};
use crate::galera::Setup;
use crate::galera::stock::{self, Entry, Sst, Timers};
use crate::rabbitmq::{self, Agent};
use crate::scenario::galera::GaleraPlan;
use crate::scenario::openstack::OpenStackPlan;
use crate::scenario::rabbitmq::RabbitmqPlan;
use crate::wait::describe;
use crate::{backup, packages};

/// What the demo shows of the database site.
const TOUR: [&str; 5] = [
    "wordpress",
    "switchover",
    "server-killed",
    "power-cord",
    "table-restored",
];

/// A database site with WordPress: a switchover, a crash, a pulled power cord, and a restored table.
#[derive(Debug, Args)]
pub struct Demo {
    /// MariaDB on a shared disk with Debian's agents, through the ten faults of `quorate drill`.
    #[arg(long, conflicts_with_all = ["galera", "rabbitmq", "openstack", "storage", "backup"])]
    shared_disk: bool,
    /// The same with two servers and no witness. With --storage, SBD is their only fence device.
    #[arg(long)]
    two_node: bool,
    /// Print the results as JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// Where to write the page with the timelines.
    #[arg(long, value_name = "FILE", default_value = "target/demo.html")]
    report: PathBuf,
    /// All cases of the database site.
    #[arg(long, conflicts_with = "two_node")]
    galera: bool,
    /// RabbitMQ on three controllers under a publisher with confirms.
    #[arg(long, conflicts_with_all = ["two_node", "galera"])]
    rabbitmq: bool,
    /// Keystone and Nova on hosts that `quorate up` sets up, under real OpenStack clients.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq"])]
    openstack: bool,
    /// MariaDB on LVM, multipath and DRBD in virtual machines, with fencing through the disks. It takes most of an hour.
    #[arg(long, conflicts_with_all = ["galera", "rabbitmq", "openstack", "web", "detection_ms"])]
    storage: bool,
    /// Backups of Galera through failovers and a state transfer, the restore of a dropped table, and the rebuilding of a lost site.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq", "openstack", "storage", "web", "faults"])]
    backup: bool,
    /// For a site that `quorate up` builds: bare hosts of this distribution [default: debian-13].
    #[arg(long, value_parser = quorate_lab::DISTRIBUTIONS, conflicts_with_all = ["agents", "direct", "short_timers"])]
    distribution: Option<String>,
    /// Restore such a site from a saved copy. It is built and saved first, if need be.
    #[arg(long, conflicts_with_all = ["resume", "rabbitmq_in", "no_compute"])]
    saved: bool,
    /// Use the RabbitMQ installed under this prefix, which must be below /usr or /var/lib.
    #[arg(long, requires = "openstack", value_name = "DIRECTORY")]
    rabbitmq_in: Option<String>,
    /// Only Keystone and Nova's API and conductor, without a compute host. An earlier release can build that site too.
    #[arg(long, requires = "openstack")]
    no_compute: bool,
    /// Use the lab that --keep has left.
    #[arg(long, requires = "openstack")]
    resume: bool,
    /// First run `quorate up` on that lab's site, while the clients run.
    #[arg(long, requires = "resume")]
    update: bool,
    /// How often to run the faults.
    #[arg(long, default_value_t = 1)]
    runs: usize,
    /// The brokers under `ocf:heartbeat:rabbitmq-cluster` in place of `rabbitmq-server-ha`.
    #[arg(long, requires = "rabbitmq")]
    cluster_agent: bool,
    /// With `cluster_partition_handling = pause_minority`: a broker that is alone stops.
    #[arg(long, requires = "rabbitmq")]
    pause_minority: bool,
    /// Whose agents run Galera. By default Quorate's, set up by `quorate up`; `--direct` and `--short-timers` select the stock agents.
    #[arg(long, value_enum, requires = "galera")]
    agents: Option<Agents>,
    /// With the stock agents, state transfer by mariabackup in place of rsync. `quorate up` always uses it.
    #[arg(long, requires = "galera")]
    mariabackup: bool,
    /// Clients reach the database on the address's host without a load balancer.
    #[arg(long, requires = "galera")]
    direct: bool,
    /// Galera's own timers lowered alike everywhere: a member counts as lost after 1 s instead of 5.
    #[arg(long, requires = "galera")]
    short_timers: bool,
    /// Only these cases; `cargo xtask cases` lists them.
    #[arg(
        long = "case",
        visible_alias = "fault",
        value_delimiter = ',',
        value_name = "NAME"
    )]
    faults: Vec<String>,
    /// Milliseconds without an answer after which a node counts as lost [default: 1000, or 3000 with Keystone].
    #[arg(long)]
    detection_ms: Option<u64>,
    /// Serve the cluster's web page on this machine's loopback, and print its address.
    #[arg(long, conflicts_with_all = ["rabbitmq"])]
    web: bool,
    /// Leave the lab up afterwards, to look at it.
    #[arg(long)]
    keep: bool,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "demo")]
    name: String,
    /// Put this program onto the hosts instead of building it.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Demo {
    /// Whether every case has passed.
    pub fn run(&self) -> Result<bool, String> {
        if self.agents == Some(Agents::Native) && (self.direct || self.short_timers) {
            return Err(
                "--direct and --short-timers need the stock agents: remove `--agents native`"
                    .to_owned(),
            );
        }
        let plan = self.plan();
        let cases = if self.backup {
            Vec::new()
        } else {
            self.cases(plan.site())?
        };
        let usual = Request::new(&self.name, &*plan, &cases, self.program.as_deref())?;
        let request = Request {
            hosts: match (self.resume, self.saved) {
                (true, _) => Hosts::Kept,
                (_, true) => Hosts::Saved,
                _ => Hosts::New,
            },
            distribution: self.distribution.clone(),
            detection_ms: self.detection_ms.unwrap_or(usual.detection_ms),
            has_web: self.web,
            keeps_lab: self.keep,
            ..usual
        };
        if self.backup {
            // For reading the archive with the standard tools.
            packages::ensure(&["age", "mariadb-server"])?;
            let demo = backup::demo::Demo {
                request: &request,
                say: &|text| self.say(text),
            };
            return self.conclude(backup::demo::TITLE, demo.play());
        }
        self.say("booting the hosts");
        let all = cases.iter().cycle().take(cases.len() * self.runs).cloned();
        let played = driver::play(&*plan, &request, all, &mut |event| self.say(&event.text()));
        self.conclude(&plan.site().title(), played.map_err(describe)?)
    }

    fn cases(&self, site: SiteKind) -> Result<Vec<Case>, String> {
        let names = match site {
            _ if !self.faults.is_empty() => self.faults.clone(),
            SiteKind::Database if !self.galera => TOUR.map(str::to_owned).into(),
            SiteKind::SharedDisk | SiteKind::SharedDiskPair => quorate_lab::drill::Fault::ALL
                .map(|it| it.name().to_owned())
                .into(),
            _ => Vec::from_iter(Case::of(site)?.into_iter().map(|case| case.name)),
        };
        names.iter().map(|name| Case::find(site, name)).collect()
    }

    fn plan(&self) -> Box<dyn Plan> {
        if self.rabbitmq {
            Box::new(RabbitmqPlan(rabbitmq::Setup {
                agent: if self.cluster_agent {
                    Agent::Cluster
                } else {
                    Agent::ServerHa
                },
                pauses_minority: self.pause_minority,
                ..rabbitmq::Setup::default()
            }))
        } else if self.openstack {
            Box::new(OpenStackPlan {
                rabbitmq_in: self.rabbitmq_in.clone(),
                has_compute: !self.no_compute,
                updates: self.update,
            })
        } else if self.agents == Some(Agents::Stock) || self.direct || self.short_timers {
            Box::new(GaleraPlan {
                site: SiteKind::DebianGalera,
                setup: Setup::Stock(stock::Options {
                    sst: if self.mariabackup {
                        Sst::Mariabackup
                    } else {
                        Sst::Rsync
                    },
                    entry: if self.direct {
                        Entry::Direct
                    } else {
                        Entry::Proxy
                    },
                    timers: if self.short_timers {
                        Timers::Short
                    } else {
                        Timers::Default
                    },
                }),
            })
        } else {
            match (self.storage, self.two_node) {
                (true, true) => SiteKind::VmPair,
                (true, false) => SiteKind::Vm,
                (false, true) => SiteKind::SharedDiskPair,
                _ if self.shared_disk => SiteKind::SharedDisk,
                _ if self.backup => SiteKind::Keystone,
                _ => SiteKind::Database,
            }
            .plan()
        }
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    fn conclude(&self, title: &str, played: Played) -> Result<bool, String> {
        let page = report::html(
            &format!("Quorate: {title}"),
            &played.results,
            played.acknowledged,
        );
        (self.report.parent().map_or(Ok(()), std::fs::create_dir_all))
            .and_then(|()| std::fs::write(&self.report, page))
            .map_err(|error| format!("cannot write {}: {error}", self.report.display()))?;
        if self.json {
            println!("{}", report::json(&played));
        } else {
            println!("\n{}", report::table(&played));
        }
        self.say(&format!("report: {}", self.report.display()));
        let has_passed = played.has_passed();
        played.stuck.map(describe).map_or(Ok(has_passed), Err)
    }
}
