//! `cargo xtask demo`: a database that survives its machine, broken in ten ways.

pub(crate) mod report;
mod web;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use quorate_lab::{Lab, diagnosis, down_on_interrupt, state_dir};

use self::web::WebPage;
use crate::agents::Agents;
use crate::backup;
use crate::cluster::NEXT_VERSION;
use crate::driver::{self, Context, Event, Plan, Played, Step};
use crate::fault::Fault;
use crate::galera::Setup;
use crate::galera::stock::{self, Entry, Sst, Timers};
use crate::packages;
use crate::program::{Profile, build, build_both};
use crate::rabbitmq::{self, Agent};
use crate::scenario::StoragePlan;
use crate::scenario::galera::GaleraPlan;
use crate::scenario::mysql::MysqlPlan;
use crate::scenario::openstack::OpenStackPlan;
use crate::scenario::rabbitmq::RabbitmqPlan;
use crate::wait::describe;

/// A database that survives its machine: ten faults, one after the other.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("built_by_up").args(["openstack", "galera", "backup"]))]
pub struct Demo {
    /// Two servers without a witness. With --storage, SBD is their only fence device.
    #[arg(long)]
    two_node: bool,
    /// Print the results as JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// Where to write the page with the timelines.
    #[arg(long, value_name = "FILE", default_value = "target/demo.html")]
    report: PathBuf,
    /// Galera on two controllers with a tiebreaker, behind HAProxy.
    #[arg(long, conflicts_with = "two_node")]
    galera: bool,
    /// RabbitMQ on three controllers under a publisher with confirms.
    #[arg(long, conflicts_with_all = ["two_node", "galera"])]
    rabbitmq: bool,
    /// Keystone and Nova on hosts that `quorate up` sets up, under real OpenStack clients.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq", "peer"])]
    openstack: bool,
    /// MariaDB on LVM, multipath and DRBD in virtual machines, with fencing through the disks. It takes most of an hour.
    #[arg(long, conflicts_with_all = ["galera", "rabbitmq", "openstack", "peer", "web", "detection_ms"])]
    storage: bool,
    /// Backups of Galera through failovers and a state transfer, the restore of a dropped table, and the rebuilding of a lost site.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq", "openstack", "storage", "peer", "web", "faults"])]
    backup: bool,
    /// With --openstack, --galera or --backup: bare hosts of this distribution, on which `quorate up` installs the packages [default: debian-13].
    #[arg(long, value_parser = quorate_lab::DISTRIBUTIONS, requires = "built_by_up", conflicts_with_all = ["agents", "direct", "short_timers", "peer"])]
    distribution: Option<String>,
    /// With --openstack, --galera or --backup: restore the site from a saved copy. It is built and saved first, if need be.
    #[arg(long, requires = "built_by_up", conflicts_with_all = ["agents", "direct", "short_timers", "peer", "resume", "rabbitmq_in", "no_compute"])]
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
    /// Only these faults.
    #[arg(long = "fault", value_delimiter = ',', value_name = "NAME", value_parser = Fault::names(|fault| !fault.is_second()))]
    faults: Vec<String>,
    /// Milliseconds without an answer after which a node counts as lost; 3000 with --openstack or --backup, whose hosts are busy.
    #[arg(
        long,
        default_value_t = 1000,
        default_value_ifs([("openstack", "true", "3000"), ("backup", "true", "3000")])
    )]
    detection_ms: u64,
    /// Run the peer (Pacemaker) instead, with its own idea of the same faults.
    #[arg(long, hide = true)]
    peer: bool,
    /// Serve the cluster's web page on this machine's loopback, and print its address.
    #[arg(long, conflicts_with_all = ["peer", "rabbitmq"])]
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
    /// Runs it.
    pub fn run(&self) -> ExitCode {
        let played = match self.backup {
            true => self.play_backup(),
            false => self.play(&*self.plan()),
        };
        match played {
            Ok(true) => ExitCode::SUCCESS,
            Ok(false) => ExitCode::FAILURE,
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        }
    }

    fn needs_stock_agents(&self) -> bool {
        self.peer || self.direct || self.short_timers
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
        } else if self.storage {
            Box::new(StoragePlan {
                has_witness: !self.two_node,
            })
        } else if self.openstack {
            Box::new(OpenStackPlan {
                rabbitmq_in: self.rabbitmq_in.clone(),
                has_compute: !self.no_compute,
                updates: self.update,
            })
        } else if self.galera && self.agents != Some(Agents::Stock) && !self.needs_stock_agents() {
            Box::new(GaleraPlan(Setup::Site))
        } else if self.galera {
            Box::new(GaleraPlan(Setup::Stock(stock::Options {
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
            })))
        } else {
            Box::new(MysqlPlan {
                has_witness: !self.two_node && !self.peer,
                ..MysqlPlan::default()
            })
        }
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    /// Whether every fault was survived.
    fn play(&self, plan: &dyn Plan) -> Result<bool, String> {
        if self.agents == Some(Agents::Native) && self.needs_stock_agents() {
            let options = "--direct, --short-timers and --peer";
            return Err(format!(
                "{options} need the stock agents: remove `--agents native`"
            ));
        }
        let faults = plan.choose(&self.faults)?;
        plan.install(self.peer)?;
        if faults.contains(&Fault::WrongClock) {
            packages::ensure(&["libfaketime"])?;
        }
        let (program, next) = match &self.program {
            Some(program) => (program.clone(), None),
            None if faults.contains(&Fault::Upgrade) => {
                build_both(plan.profile()).map(|(this, next)| (this, Some(next)))?
            }
            None => (build(plan.profile())?, None),
        };
        self.say("booting the hosts");
        down_on_interrupt(state_dir(), self.name.clone());
        let mut options = plan.lab(&self.name, &program);
        options.distribution = self.distribution.clone().or(options.distribution);
        options
            .install
            .extend(next.map(|next| (NEXT_VERSION.into(), next)));
        let lab = match self.resume {
            true => Lab::attach(&state_dir(), &self.name),
            false if self.saved => plan.restore(&options, &program, self.detection_ms),
            false => Lab::up(&options),
        };
        let lab = lab.map_err(describe)?;
        let web = self
            .web
            .then(|| WebPage::start(&lab, &program))
            .transpose()?;
        if let Some(web) = &web {
            self.say(&format!("watch the cluster at {}", web.url));
        }
        let context = Context {
            is_judged: self.saved,
            lab: &lab,
            program: &program,
            is_peer: self.peer,
            detection_ms: self.detection_ms,
            say: &|text| self.say(text),
        };
        let steps = faults.repeat(self.runs).into_iter().map(Step::from);
        let played = driver::play(plan, &context, steps, &mut |event| {
            narrate(plan, &context, event);
        });
        drop(web);
        let is_stuck = !played.as_ref().is_ok_and(|it| it.stuck.is_none());
        let keeps_lab = self.keep || is_stuck && std::env::var_os("QUORATE_LAB_KEEP").is_some();
        if keeps_lab && !self.resume {
            self.say(&format!(
                "the lab stays up: `quorate lab --name {0} status` shows it, `quorate lab --name {0} down` ends it",
                lab.name()
            ));
            lab.keep().map_err(describe)?;
        } else {
            drop(lab);
        }
        let played = played.map_err(describe)?;
        self.conclude(plan, plan.title(), played)
    }

    fn play_backup(&self) -> Result<bool, String> {
        GaleraPlan(Setup::Site).install(false)?;
        // For reading the archive with the standard tools.
        packages::ensure(&["age", "mariadb-server"])?;
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Dev), Ok)?;
        down_on_interrupt(state_dir(), self.name.clone());
        let demo = backup::demo::Demo {
            name: &self.name,
            program: &program,
            detection_ms: self.detection_ms,
            is_saved: self.saved,
            keeps_lab: self.keep,
            distribution: self.distribution.clone(),
            say: &|text| self.say(text),
        };
        self.conclude(&GaleraPlan(Setup::Site), backup::demo::TITLE, demo.play())
    }

    fn conclude(&self, plan: &dyn Plan, title: &str, played: Played) -> Result<bool, String> {
        self.report(plan, title, &played)?;
        match played.stuck {
            Some(error) => Err(describe(error)),
            None => Ok(played.results.iter().all(|it| it.problems.is_empty())),
        }
    }

    fn report(&self, plan: &dyn Plan, title: &str, played: &Played) -> Result<(), String> {
        let results = &played.results;
        let manager = if self.peer { "Pacemaker" } else { "Quorate" };
        let title = format!("{manager}: {title}, {} faults", results.len());
        let page = report::html(&title, results, played.acknowledged, plan.noun());
        if let Some(directory) = self.report.parent() {
            std::fs::create_dir_all(directory)
                .map_err(|error| format!("cannot create {}: {error}", directory.display()))?;
        }
        std::fs::write(&self.report, page)
            .map_err(|error| format!("cannot write {}: {error}", self.report.display()))?;
        if self.json {
            println!("{}", report::json(played));
        } else {
            println!("\n{}", plan.summary(results, played.acknowledged));
        }
        self.say(&format!("report: {}", self.report.display()));
        Ok(())
    }
}

/// Tells of each fault. A failed one is followed by the state of the hosts.
pub(crate) fn narrate(plan: &dyn Plan, context: &Context<'_>, event: Event<'_>) {
    let Context { lab, say, .. } = *context;
    match event {
        Event::Begins(number, step) => say(&format!("\n[{number}] {}", step.title())),
        Event::Progress(text) => say(&format!("    {text}")),
        Event::Failed(_, _, error) => say(&format!("    FAILED: {error}{}", diagnosis::of(lab))),
        Event::Ended(_, result) => {
            say(&format!("    {}", plan.line(result)));
            for problem in &result.problems {
                say(&format!("    PROBLEM: {problem}"));
            }
            if !result.problems.is_empty() {
                say(&diagnosis::of(lab));
            }
        }
    }
}
