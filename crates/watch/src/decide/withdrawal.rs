//! Whether this host leaves the virtual address and the database's writer to others.

use std::time::{Duration, SystemTime};

use quorate_core::api::network::Withdrawal;
use quorate_core::api::service::{
    ConditionKind, Finding, Fitness, HostReport, Redundancy, ServiceReport, Verdict,
};
use quorate_core::state::services::as_clients;
use quorate_probe::settings::DATABASE;
use quorate_status::services::Network;

use super::Lasting;

/// By then the others have reported a fault that they share.
const BLAME_MS: u64 = 500;
/// For how long the network must be good again. This doubles with each relapse, up to the maximum.
const RETURN_MS: u64 = 2_000;
const RETURN_MS_MAX: u64 = 32_000;
const RELAPSE_MS: u64 = 120_000;

/// For how long the probes must have failed before the likeliest host withdraws. Another host with a role waits twice as long.
const UNSERVED_MS: u64 = 8_000;
/// A trial that has not helped by then ends, so that the roles can come back.
const TRIAL_MS: u64 = 7_000;
/// One that has helped keeps the host behind the others for this long. Clients must be served as long before it tries again.
const HELPED_MS: u64 = 60_000;
/// How long `up` can take from writing the probes' settings to restarting them. After that, it has probably been interrupted.
const CHANGE_MAX: Duration = Duration::from_secs(600);

/// Whether `up` is changing the site. The probes then still have their earlier settings, and may ask for something that it has closed.
pub fn is_site_changing(
    probes_started: SystemTime,
    settings_written: SystemTime,
    now: SystemTime,
) -> bool {
    probes_started < settings_written
        && now
            .duration_since(settings_written)
            .is_ok_and(|age| age < CHANGE_MAX)
}

/// What a host knows at one moment.
pub struct Situation<'a> {
    pub name: &'a str,
    pub own: &'a HostReport,
    pub others: &'a [(&'a str, &'a HostReport)],
    pub writer: Option<&'a str>,
    /// The cluster, an agent or `up` is already acting on a cause, or the cluster may not act at all.
    pub is_attended: bool,
    pub detection_ms: u64,
}

impl Situation<'_> {
    fn all(&self) -> impl Iterator<Item = (&str, &HostReport)> + Clone {
        self.others.iter().copied().chain([(self.name, self.own)])
    }

    pub fn network(&self) -> Network<'_> {
        Network::new(self.all())
    }

    fn holder(&self) -> Option<(&str, &HostReport)> {
        self.all().find(|(_, report)| report.holds_address)
    }

    fn findings(&self, service: &str) -> Vec<&Finding> {
        as_clients(self.all().map(|(_, report)| report), service)
    }

    fn is_served(&self) -> bool {
        let mut public = self.own.services.iter().filter(|service| service.is_public);
        public.all(|service| {
            self.findings(&service.name)
                .iter()
                .any(|finding| finding.answers())
        })
    }

    /// After how long this host should withdraw, if the service is not served and another host could serve it.
    fn patience_ms(&self, service: &ServiceReport) -> Option<u64> {
        let findings = self.findings(&service.name);
        // Without a virtual address, this host's own view includes its entrance.
        let inside = match self.holder() {
            Some((_, holder)) => holder.service(&service.name)?,
            None => Some(service).filter(|own| own.at_entrances.is_some())?,
        };
        let inside = inside.at_address.as_ref()?;
        // One other host is not enough, because it could be the one that is cut off.
        let is_unserved = findings
            .iter()
            .all(|finding| finding.verdict == Verdict::Fails)
            && (findings.len() >= 2 || inside.verdict == Verdict::Fails);
        let could_serve = |report: &HostReport| {
            let instance = report
                .service(&service.name)
                .and_then(|own| own.instance.as_ref());
            report.fitness >= Fitness::NoWriter
                && (service.redundancy == Redundancy::Failover
                    || instance.is_some_and(Finding::answers))
        };
        let is_overloaded = self
            .all()
            .flat_map(|(_, report)| &report.conditions)
            .any(|condition| condition.kind == ConditionKind::Overloaded);
        if !is_unserved
            || is_overloaded
            || !self.others.iter().any(|(_, report)| could_serve(report))
        {
            return None;
        }
        let writer = self.writer.filter(|_| service.name == DATABASE);
        let is_writer = writer == Some(self.name);
        match (self.own.holds_address, is_writer, inside.answers()) {
            // The way to the holder is at fault, or the way from there to the writer.
            (true, _, true) | (_, true, false) => Some(UNSERVED_MS),
            (false, true, true) => Some(2 * UNSERVED_MS),
            (true, false, false) => writer.map(|_| 2 * UNSERVED_MS),
            (false, false, _) => None,
        }
    }
}

#[derive(Debug, Default)]
pub struct Decider {
    pub current: Option<Withdrawal>,
    since_ms: u64,
    is_bad: Lasting,
    is_good: Lasting,
    return_ms: u64,
    /// The holder and the writer.
    roles: [Option<String>; 2],
    is_unserved: Lasting,
    is_served: Lasting,
    /// Clients have been served since this process started, and since its last trial.
    may_try: bool,
    has_tried: bool,
}

impl Decider {
    /// A process that is restarted continues from its host's last report.
    pub fn new(reported: Option<Withdrawal>) -> Self {
        Self {
            current: reported.filter(|why| *why == Withdrawal::BadNetwork),
            return_ms: RETURN_MS_MAX / 4,
            ..Self::default()
        }
    }

    pub fn decide(&mut self, now: &Situation<'_>, now_ms: u64) -> Option<Withdrawal> {
        let (has_bad_network, tries) = (self.has_bad_network(now, now_ms), self.tries(now, now_ms));
        let next = has_bad_network
            .then_some(Withdrawal::BadNetwork)
            .or(tries.then_some(Withdrawal::Trial));
        if next != self.current {
            if has_bad_network {
                let is_relapse = self.since_ms > 0 && now_ms - self.since_ms < RELAPSE_MS;
                self.return_ms = if is_relapse {
                    RETURN_MS_MAX.min(2 * self.return_ms)
                } else {
                    RETURN_MS
                };
            }
            (self.current, self.since_ms) = (next, now_ms);
        }
        next
    }

    fn has_bad_network(&mut self, now: &Situation<'_>, now_ms: u64) -> bool {
        let network = now.network();
        let has_no_link = now.own.fitness == Fitness::NoLink;
        let is_alone_without = has_no_link
            && !now.others.is_empty()
            && now
                .others
                .iter()
                .all(|(_, report)| report.fitness != Fitness::NoLink);
        let is_bad = is_alone_without || network.is_to_blame(now.name);
        // A lost carrier is certain, so it needs less than the detection time.
        let least_ms = if has_no_link {
            now.detection_ms / 2
        } else {
            BLAME_MS
        };
        let has_lasted = self.is_bad.reaches(is_bad, now_ms, least_ms);
        let is_good = !(is_bad || has_no_link || network.is_cut_off(now.name));
        let has_recovered = self.is_good.reaches(is_good, now_ms, self.return_ms);
        has_lasted || self.current == Some(Withdrawal::BadNetwork) && !has_recovered
    }

    /// Each host tries once in an outage. So the roles move on, or return, until every host has had them.
    fn tries(&mut self, now: &Situation<'_>, now_ms: u64) -> bool {
        let roles =
            [now.holder().map(|(name, _)| name), now.writer].map(|name| name.map(str::to_owned));
        let has_moved = std::mem::replace(&mut self.roles, roles.clone()) != roles;
        let is_served = now.is_served();
        self.may_try |= self.is_served.reaches(
            is_served,
            now_ms,
            if self.has_tried { HELPED_MS } else { 0 },
        );
        let services = now.own.services.iter().filter(|service| service.is_public);
        let patience_ms = services
            .filter_map(|service| now.patience_ms(service))
            .min();
        let is_suspect = patience_ms.is_some() && !has_moved && !now.is_attended;
        let is_due = self
            .is_unserved
            .reaches(is_suspect, now_ms, patience_ms.unwrap_or(0));
        if self.current == Some(Withdrawal::Trial) {
            return now_ms - self.since_ms < if is_served { HELPED_MS } else { TRIAL_MS };
        }
        let tries = is_due && self.may_try;
        (self.may_try, self.has_tried) = (self.may_try && !tries, self.has_tried || tries);
        tries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTS: [&str; 3] = ["a", "b", "tiebreaker"];

    /// Two servers and a tiebreaker, with one decider each. A host that withdraws loses its roles to the other server.
    struct Site {
        deciders: [Decider; 3],
        holder: usize,
        writer: usize,
        is_attended: bool,
        without_link: Vec<usize>,
        now_ms: u64,
        /// The hosts that have withdrawn, in order.
        withdrawn: String,
    }

    impl Site {
        fn new(holder: usize, writer: usize) -> Self {
            let mut site = Self {
                deciders: Default::default(),
                holder,
                writer,
                is_attended: false,
                without_link: Vec::new(),
                now_ms: 0,
                withdrawn: String::new(),
            };
            site.run(1, |_, _| true);
            site
        }

        /// `answers` says whether a host's probe at the address succeeds.
        fn run(&mut self, seconds: u64, answers: impl Fn(&Self, usize) -> bool) -> &str {
            for _ in 0..seconds * 4 {
                self.now_ms += 250;
                let reports = [0, 1, 2].map(|host| self.report(host, answers(self, host)));
                for host in 0..3 {
                    let others = Vec::from_iter(
                        HOSTS
                            .into_iter()
                            .zip(&reports)
                            .filter(|(name, _)| *name != HOSTS[host]),
                    );
                    let now = Situation {
                        name: HOSTS[host],
                        own: &reports[host],
                        others: &others,
                        writer: Some(HOSTS[self.writer]),
                        is_attended: self.is_attended,
                        detection_ms: 1000,
                    };
                    let before = self.deciders[host].current;
                    if self.deciders[host].decide(&now, self.now_ms).is_some() && before.is_none() {
                        self.withdrawn += HOSTS[host];
                    }
                }
                for role in [&mut self.holder, &mut self.writer] {
                    *role = if self.deciders[*role].current.is_some() {
                        1 - *role
                    } else {
                        *role
                    };
                }
            }
            &self.withdrawn
        }

        fn report(&self, host: usize, answers: bool) -> HostReport {
            let verdict = if answers {
                Verdict::Answers
            } else {
                Verdict::Fails
            };
            let database = ServiceReport {
                name: DATABASE.into(),
                is_public: true,
                instance: (host < 2).then(Finding::default),
                at_address: Some(Finding {
                    verdict,
                    ..Finding::default()
                }),
                ..ServiceReport::default()
            };
            let fitness = match host {
                _ if self.without_link.contains(&host) => Fitness::NoLink,
                2 => Fitness::NoProxy,
                _ if self.deciders[host].current.is_some() => Fitness::Unreachable,
                _ => Fitness::Fit,
            };
            HostReport {
                fitness,
                holds_address: host == self.holder,
                services: vec![database],
                ..HostReport::default()
            }
        }
    }

    #[test]
    fn the_likelier_host_withdraws_first_and_that_is_all_if_it_helps() {
        let holder_is_filtered = |site: &Site, host| site.holder == 1 || host == 0;
        assert_eq!(Site::new(0, 1).run(200, holder_is_filtered), "a");
        assert_eq!(Site::new(0, 1).run(200, |site, _| site.writer == 0), "b");
    }

    #[test]
    fn if_nothing_helps_each_host_tries_once_and_the_roles_are_back() {
        let mut site = Site::new(0, 0);
        assert_eq!(site.run(600, |_, _| false), "ab");
        assert_eq!((site.holder, site.writer), (0, 0));
        site.run(61, |_, _| true);
        assert_eq!(site.run(600, |_, _| false), "abab");
    }

    #[test]
    fn nothing_moves_for_a_known_cause_or_for_one_host_that_gets_no_answer() {
        let mut site = Site::new(0, 0);
        assert_eq!(site.run(60, |_, host| host != 2), "");
        site.is_attended = true;
        assert_eq!(site.run(60, |_, _| false), "");
    }

    #[test]
    fn a_site_is_changing_for_a_while_after_running_probes_get_new_settings() {
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        let is_changing = |written, now| is_site_changing(at(100), at(written), at(now));
        assert!(is_changing(200, 230));
        assert!(!is_changing(90, 230), "the probes have these settings");
        assert!(!is_changing(200, 900), "`up` was interrupted");
        assert!(!is_changing(5000, 230), "the clock was set back");
    }

    #[test]
    fn a_host_without_a_link_withdraws_unless_another_has_none_either_and_returns_later_after_a_relapse()
     {
        let mut site = Site::new(0, 0);
        site.without_link = vec![0, 1];
        assert_eq!(site.run(5, |_, _| true), "");
        for (withdrawn, is_back) in [("a", true), ("aa", false)] {
            site.without_link = vec![0];
            assert_eq!(site.run(1, |_, _| true), withdrawn);
            site.without_link.clear();
            site.run(3, |_, _| true);
            assert_eq!(site.deciders[0].current.is_none(), is_back);
        }
    }
}
