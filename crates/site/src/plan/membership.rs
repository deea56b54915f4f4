//! Hosts that leave and join, and the backups that they take along.

use super::record::Place;
use super::{Action, Observed, Plan};
use crate::file::Site;
use crate::{Error, Result};

/// The members that are not in the site, or whose hosts were reinstalled or have a copied disk.
pub fn leaving<'a>(site: &Site, seen: &'a Observed) -> Vec<&'a String> {
    let stays = |it: &String| {
        site.hosts.contains_key(it)
            && !seen.copies.contains_key(it)
            && (seen.enrolled.contains(it) || seen.absent.contains(it))
    };
    seen.members.keys().filter(|it| !stays(it)).collect()
}

/// The lead of a new site creates the cluster.
pub fn joining<'a>(site: &'a Site, seen: &Observed) -> Vec<&'a String> {
    let leaving = leaving(site, seen);
    site.hosts
        .keys()
        .filter(|it| **it != seen.lead && (!seen.members.contains_key(*it) || leaving.contains(it)))
        .collect()
}

/// A member that runs keeps its vote until the new hosts have joined, unless one of them takes its name.
fn keeps_vote(site: &Site, seen: &Observed, host: &String) -> bool {
    seen.members[host].is_online && !site.hosts.contains_key(host)
}

impl Plan {
    /// This comes before the new files, which close the firewall to the hosts that leave.
    pub(super) fn depart(&mut self, site: &Site, seen: &Observed) -> Result<()> {
        let (leaving, mut replicas) = (leaving(site, seen), seen.replicas.clone());
        for (host, member) in &seen.copies {
            let copy = match host == member {
                true => "an old copy of its disk".to_owned(),
                false => format!("a copy of the disk of {member}"),
            };
            self.consequences.push(format!("{host} runs from {copy}; it will be treated as reinstalled, and get its data from the other hosts"));
        }
        for host in leaving
            .iter()
            .filter(|host| !seen.copies.contains_key(**host))
        {
            self.consequences.push(match (site.hosts.contains_key(*host), seen.members[*host].is_online) {
                (true, _) => format!("{host} does not have the state of the member of that name, which will be removed and join again"),
                (false, false) => format!("{host} is not in the site file, and will be removed from the cluster"),
                (false, true) => format!("{host} is not in the site file: its services will stop or move, and it will be removed from the cluster"),
            });
        }
        let (running, dead): (Vec<_>, Vec<_>) = leaving
            .into_iter()
            .partition(|it| seen.members[*it].is_online);
        for host in dead {
            if seen.writer.is_none()
                && !site.controllers().is_empty()
                && !seen.members[host].is_witness
            {
                self.consequences.push(format!(
                    "the database has no writer; transactions that only {host} had will be lost"
                ));
            }
            self.then(Action::Remove(host.clone()));
        }
        for service in replicas.values_mut() {
            let is_gone = |it: &&String| {
                (!site.hosts.contains_key(*it) || seen.empty_brokers.contains(*it))
                    && !running.contains(it)
            };
            let gone = Vec::from_iter(service.voters.iter().filter(is_gone).cloned());
            if !gone.is_empty() && service.working.is_empty() {
                self.consequences.push(format!("the brokers will start without {}; users and queues that only those had are lost", gone.join(", ")));
                self.then(Action::ForceBoot);
                service.working = service
                    .voters
                    .iter()
                    .filter(|it| !gone.contains(it))
                    .cloned()
                    .collect();
            }
            let new = joining(site, seen);
            for host in gone
                .iter()
                .filter(|it| site.hosts.contains_key(*it) && !new.contains(it))
            {
                self.consequences.push(format!("the broker of {host} has lost its data; it will be removed from the others, and join again"));
            }
            service.voters.retain(|it| !gone.contains(it));
            gone.into_iter()
                .for_each(|it| self.then(Action::Forget(it)));
        }
        for host in running {
            self.then(Action::Drain(host.clone()));
            for (name, service) in &mut replicas {
                if let Some(why) = service.objection(&[host]) {
                    let help = "add the new hosts in one run and remove the old ones in the next, when `quorate status` shows no problem";
                    return Err(Error::diagnosed(
                        format!("{host} cannot be removed now: {name} {why}"),
                        help,
                    ));
                }
                service.working.remove(host);
                if service.voters.remove(host) {
                    self.then(Action::Forget(host.clone()));
                }
            }
            if !keeps_vote(site, seen, host) {
                self.then(Action::Remove(host.clone()));
            }
        }
        for host in joining(site, seen)
            .into_iter()
            .filter(|it| seen.enrolled.contains(*it))
        {
            let is_told = seen.copies.contains_key(host);
            self.consequences.extend(
                (!is_told).then(|| format!("{host} is no longer a member, and will join again")),
            );
            self.then(Action::Reset(host.clone()));
        }
        Ok(())
    }

    pub(super) fn join(&mut self, site: &Site, seen: &Observed) {
        joining(site, seen)
            .into_iter()
            .for_each(|it| self.then(Action::Join(it.clone())));
        for host in leaving(site, seen)
            .into_iter()
            .filter(|it| keeps_vote(site, seen, it))
        {
            self.then(Action::Remove(host.clone()));
        }
    }

    /// The source and the target, if the backups must and can be copied.
    pub(super) fn backups(
        &mut self,
        wanted: Option<&Place>,
        seen: &Observed,
    ) -> Option<(Place, Place)> {
        let from = seen.backups.as_ref()?;
        self.consequences.push(match wanted {
            None => format!("no more backups will be made; the existing ones stay in {from}"),
            Some(to) if seen.lacks_backups => format!("the backups in {from} cannot be read, so no earlier point will be restorable; new ones begin in {to}"),
            Some(to) if to == from => return None,
            Some(to) if to.host.is_some() && from.host.is_some() => return Some((from.clone(), to.clone())),
            Some(to) => format!("the existing backups stay in {from}, and new ones begin in {to}; to keep them restorable, copy them there first"),
        });
        None
    }
}
