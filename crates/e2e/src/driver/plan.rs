//! A whole run: the hosts, the set-up, and one case after the other.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use quorate_lab::{Lab, LabError, LabOptions, diagnosis, down_on_interrupt, state_dir};
use serde_json::{Map, Value};

use super::{Done, FaultResult, Scenario, run};
use crate::case::{Case, SiteKind, Step};
use crate::cluster::{Cluster, NEXT_VERSION, Peer, Quorate};
use crate::demo::web::WebPage;
use crate::fault::Fault;
use crate::packages;
use crate::program::{Profile, build, build_both};
use crate::wait::{causes, failure};

/// A site before its hosts exist.
pub(crate) trait Plan {
    /// Whose cases it can run.
    fn site(&self) -> SiteKind;
    /// The Debian packages that it needs.
    fn packages(&self) -> Vec<&'static str>;
    /// The build that its hosts need.
    fn profile(&self) -> Profile {
        Profile::Dev
    }
    /// Its hosts.
    fn lab(&self, name: &str, program: &Path) -> LabOptions;
    /// Its hosts with the site running, if it can be saved. [`Plan::set_up`] then builds nothing.
    fn restore(
        &self,
        options: &LabOptions,
        _program: &Path,
        _detection_ms: u64,
    ) -> Result<Lab, LabError> {
        Lab::up(options)
    }
    /// Sets the service up, starts the clients, and calls `then`. The clients stop when that returns.
    fn set_up(&self, context: &Context<'_>, then: &mut dyn FnMut(&mut dyn Scenario)) -> Done;

    /// Installs its packages, and Pacemaker if that is to be run.
    fn install(&self, has_peer: bool) -> Result<(), String> {
        let mut needed = self.packages();
        if has_peer {
            needed.extend(packages::PEER);
        }
        packages::check_machine()?;
        packages::ensure(&needed)
    }
}

/// Hosts that have `program` installed.
pub(crate) fn lab_options(name: &str, hosts: &[&str], program: &Path) -> LabOptions {
    let mut options = LabOptions::new(name, hosts);
    options.install = vec![("/usr/sbin/quorate".into(), program.to_owned())];
    options
}

/// What every set-up is given.
pub(crate) struct Context<'a> {
    pub lab: &'a Lab,
    /// The operator's `quorate`.
    pub program: &'a Path,
    /// Pacemaker manages the cluster.
    pub is_peer: bool,
    /// Milliseconds without an answer after which a node counts as lost.
    pub detection_ms: u64,
    /// Prints a line about the set-up.
    pub say: &'a dyn Fn(&str),
}

impl<'a> Context<'a> {
    /// Makes a cluster of all hosts with that configuration.
    pub fn form(
        &self,
        servers: &[&str],
        configuration: &str,
    ) -> Result<Box<dyn Cluster + 'a>, LabError> {
        let (lab, detection_ms) = (self.lab, self.detection_ms);
        Ok(match self.is_peer {
            true => Box::new(Peer::form(lab, servers, detection_ms, configuration)?),
            false => Box::new(Quorate::form(lab, servers, detection_ms, configuration)?),
        })
    }
}

/// Where the hosts of a run come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hosts {
    New,
    Saved,
    /// An earlier run has left them.
    Kept,
}

/// How a site is run.
pub(crate) struct Request {
    /// The lab's name.
    pub name: String,
    pub program: PathBuf,
    /// The version after it.
    pub next: Option<PathBuf>,
    pub hosts: Hosts,
    pub distribution: Option<String>,
    pub detection_ms: u64,
    pub is_peer: bool,
    pub has_web: bool,
    pub keeps_lab: bool,
    pub stops_at_a_problem: bool,
}

impl Request {
    /// Installs and builds what these cases need. The program is built unless it is given.
    pub fn new(
        name: &str,
        plan: &dyn Plan,
        cases: &[Case],
        program: Option<&Path>,
    ) -> Result<Self, String> {
        plan.install(false)?;
        let needs = |is_it: fn(&Step) -> bool| cases.iter().any(|case| case.has_step(is_it));
        if needs(|step| matches!(step, Step::Inject(_, Fault::ClockAhead))) {
            packages::ensure(&["libfaketime"])?;
        }
        let (program, next) = match program {
            Some(program) => (program.to_owned(), None),
            None if needs(|step| *step == Step::Upgrade) => {
                build_both().map(|(this, next)| (this, Some(next)))?
            }
            None => (build(plan.profile())?, None),
        };
        down_on_interrupt(state_dir(), name.to_owned());
        Ok(Self {
            name: name.to_owned(),
            program,
            next,
            hosts: Hosts::Saved,
            distribution: None,
            detection_ms: plan.site().detection_ms(),
            is_peer: false,
            has_web: false,
            keeps_lab: false,
            stops_at_a_problem: false,
        })
    }

    fn lab(&self, plan: &dyn Plan) -> Result<Lab, LabError> {
        let mut options = plan.lab(&self.name, &self.program);
        options.distribution = options
            .distribution
            .map(|own| self.distribution.clone().unwrap_or(own));
        options
            .install
            .extend(self.next.clone().map(|next| (NEXT_VERSION.into(), next)));
        match self.hosts {
            Hosts::New => Lab::up(&options),
            Hosts::Saved => plan.restore(&options, &self.program, self.detection_ms),
            Hosts::Kept => Lab::attach(&state_dir(), &self.name),
        }
    }
}

/// What happens in a run. Cases are numbered from 1.
#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    Begins(usize, &'a Case),
    Progress(&'a str),
    Ended(&'a FaultResult),
    /// The case did not come to an end, and the run ends with it.
    Failed(&'a LabError),
    /// The state of the hosts after a case that has not passed.
    Diagnosis(&'a str),
}

impl Event<'_> {
    /// What to print.
    pub fn text(self) -> String {
        match self {
            Self::Begins(number, case) => format!("\n[{number}] {}: {}", case.name, case.about),
            Self::Progress(text) | Self::Diagnosis(text) => format!("    {text}"),
            Self::Failed(error) => format!("    FAILED: {}", causes(error)),
            Self::Ended(result) => {
                let remark = result.remark.iter().map(|it| format!("\n    {it}"));
                let problems = result
                    .problems
                    .iter()
                    .map(|it| format!("\n    PROBLEM: {it}"));
                format!(
                    "    {}{}",
                    result.line(),
                    String::from_iter(remark.chain(problems))
                )
            }
        }
    }
}

/// What a run came to, as far as it came.
#[derive(Default)]
pub(crate) struct Played {
    pub results: Vec<FaultResult>,
    /// Writes acknowledged in all.
    pub acknowledged: usize,
    /// See [`Scenario::figures`].
    pub figures: Map<String, Value>,
    /// Why it ended early, or failed as a whole.
    pub stuck: Option<LabError>,
}

impl Played {
    /// Whether every case has passed.
    pub fn has_passed(&self) -> bool {
        self.stuck.is_none() && self.results.iter().all(|it| it.problems.is_empty())
    }
}

/// Sets a site up, and runs one case after the other. A case is taken only when it is about to begin. The error is that of the set-up.
pub(crate) fn play(
    plan: &dyn Plan,
    request: &Request,
    mut cases: impl Iterator<Item = Case>,
    tell: &mut dyn FnMut(Event<'_>),
) -> Result<Played, LabError> {
    let tell = RefCell::new(tell);
    let tell = |event: Event<'_>| tell.borrow_mut()(event);
    let lab = request.lab(plan)?;
    let context = Context {
        lab: &lab,
        program: &request.program,
        is_peer: request.is_peer,
        detection_ms: request.detection_ms,
        say: &|text| tell(Event::Progress(text)),
    };
    let web = (request
        .has_web
        .then(|| WebPage::start(&lab, &request.program))
        .transpose())
    .map_err(failure)?;
    web.iter()
        .for_each(|web| (context.say)(&format!("watch the cluster at {}", web.url)));
    let (mut played, mut settled) = (Played::default(), Ok(()));
    let set_up = plan.set_up(&context, &mut |scenario| {
        settled = scenario.settle();
        while settled.is_ok()
            && played.stuck.is_none()
            && (played.has_passed() || !request.stops_at_a_problem)
        {
            let Some(case) = cases.next() else {
                played.stuck = scenario.conclude().err();
                break;
            };
            tell(Event::Begins(played.results.len() + 1, &case));
            let ended = run(scenario, &case, &mut |text| tell(Event::Progress(text)));
            tell(ended.as_ref().map_or_else(Event::Failed, Event::Ended));
            if !ended
                .as_ref()
                .is_ok_and(|result| result.problems.is_empty())
            {
                tell(Event::Diagnosis(&diagnosis::of(&lab)));
            }
            played.stuck = ended.map(|result| played.results.push(result)).err();
        }
        (played.acknowledged, played.figures) = (scenario.acknowledged(), scenario.figures());
    });
    let set_up = set_up
        .and(settled)
        .inspect_err(|_| tell(Event::Diagnosis(&diagnosis::of(&lab))));
    drop(web);
    let has_failed = set_up.is_err() || !played.has_passed();
    if (request.keeps_lab || has_failed && std::env::var_os("QUORATE_LAB_KEEP").is_some())
        && request.hosts != Hosts::Kept
    {
        let name = &request.name;
        tell(Event::Progress(&format!(
            "the lab stays up: `quorate lab --name {name} status` shows it, `quorate lab --name {name} down` ends it"
        )));
        lab.keep()?;
    }
    set_up.map(|()| played)
}
