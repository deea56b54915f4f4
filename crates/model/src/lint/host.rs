//! The configuration against the hosts that shall run it.

use super::facts::{Account, account, is_mysql, paths, programs, secret_files, units};
use super::{AgentFact, HostFacts, Linter, brokers};
use crate::diag::{Code, Diagnostic, Severity};
use std::collections::{BTreeMap, BTreeSet};

impl Linter<'_> {
    pub(super) fn hosts(&mut self) {
        let mut found = Vec::new();
        self.other_managers(&mut found);
        self.started_by_init(&mut found);
        self.missing(&mut found);
        self.missing_secrets(&mut found);
        for host in &self.facts.hosts {
            self.missing_agents(host, &mut found);
            self.apparmor(host, &mut found);
        }
        self.accounts(&mut found);
        self.storage(&mut found);
        self.found.append(&mut found);
    }

    /// The names of the hosts where it is so; what is alike on several is one finding.
    pub(super) fn hosts_where(&self, is_so: impl Fn(&HostFacts) -> bool) -> Option<Vec<&str>> {
        let hosts = self.facts.hosts.iter().filter(|host| is_so(host));
        let names: Vec<&str> = hosts.map(|host| host.node.as_str()).collect();
        (!names.is_empty()).then_some(names)
    }

    fn other_managers(&self, found: &mut Vec<Diagnostic>) {
        let Some(hosts) = self.hosts_where(|host| !host.other_managers.is_empty()) else {
            return;
        };
        let all = self
            .facts
            .hosts
            .iter()
            .flat_map(|host| &host.other_managers);
        let units: BTreeSet<&str> = all.map(String::as_str).collect();
        let units = Vec::from_iter(units).join(" ");
        found.push(
            Diagnostic::new(
                Code::OtherManager,
                format!(
                    "another cluster manager is running or enabled on `{}`: {units}",
                    hosts.join("`, `")
                ),
            )
            .because("two cluster managers would start, stop and fence the same machines")
            .help(format!(
                "put it in maintenance mode first, so that resources keep running (`crm configure \
                 property maintenance-mode=true`), then run on each host: systemctl disable --now \
                 {units}"
            )),
        );
    }

    fn started_by_init(&self, found: &mut Vec<Diagnostic>) {
        for view in self.views.iter().filter(|view| !view.is_template) {
            for unit in units(view) {
                let Some(hosts) = self.hosts_where(|host| host.enabled_units.contains(&unit))
                else {
                    continue;
                };
                let id = &view.primitive.id;
                let diagnostic = Diagnostic::new(
                    Code::StartedByInit,
                    format!(
                        "{unit} is started by init on `{}`, but `{id}` manages it",
                        hosts.join("`, `")
                    ),
                )
                .at(self.spans.get(id, ""), "managed here")
                .because(
                    "after a reboot it could be active on two nodes, or start before its data is mounted",
                )
                .help(format!(
                    "on {}: systemctl disable --now {unit}",
                    hosts.join(", ")
                ));
                found.push(diagnostic.about(id.clone()));
            }
        }
    }

    fn missing(&self, found: &mut Vec<Diagnostic>) {
        let mut said = BTreeSet::new();
        for view in self.views.iter().filter(|view| !view.is_template) {
            let id = &view.primitive.id;
            for program in programs(view) {
                let Some(hosts) = self.hosts_where(|host| host.missing_programs.contains(*program))
                else {
                    continue;
                };
                // One package brings all of its programs.
                if !said.insert(package(program)) {
                    continue;
                }
                let diagnostic = Diagnostic::new(
                    Code::MissingProgram,
                    format!("`{program}` is not installed on `{}`", hosts.join("`, `")),
                )
                .at(
                    self.spans.near(id, "class"),
                    format!("required by the agent of `{id}`"),
                )
                .help(format!("install it: apt-get install {}", package(program)));
                found.push(diagnostic.about(id.clone()));
            }
            for (pair, path) in paths(view) {
                if self.is_provided(path) {
                    continue;
                }
                let Some(hosts) = self.hosts_where(|host| host.missing_paths.contains(path)) else {
                    continue;
                };
                let span = pair
                    .id
                    .as_deref()
                    .and_then(|id| self.spans.near(id, "value"));
                let mut diagnostic = Diagnostic::new(
                    Code::MissingFile,
                    format!("`{path}` does not exist on `{}`", hosts.join("`, `")),
                )
                .at(span, format!("`{}` of `{id}`", pair.name))
                .about(id.clone());
                if path == "/usr/sbin/mysqld" {
                    diagnostic = diagnostic.help("the MariaDB server is /usr/sbin/mariadbd");
                }
                found.push(diagnostic);
            }
        }
    }

    fn missing_secrets(&self, found: &mut Vec<Diagnostic>) {
        for view in self.views.iter().filter(|view| !view.is_template) {
            let id = &view.primitive.id;
            for (pair, path) in secret_files(view) {
                let Some(hosts) = self.hosts_where(|host| host.missing_paths.contains(&path))
                else {
                    continue;
                };
                let span = pair
                    .id
                    .as_deref()
                    .and_then(|id| self.spans.near(id, "value"));
                let message = format!(
                    "secret file `{path}` does not exist on `{}`",
                    hosts.join("`, `")
                );
                let diagnostic = Diagnostic::new(Code::MissingSecret, message)
                    .at(span, format!("`{}` of `{id}` is read from that file", pair.name))
                    .help("write the value to that file on every node, readable by root only, or copy the directory from a Pacemaker node");
                found.push(diagnostic.about(id.clone()));
            }
        }
    }

    /// Agents that another host does not have; this host's are the business of `agents`.
    fn missing_agents(&self, host: &HostFacts, found: &mut Vec<Diagnostic>) {
        let Some(installed) = &host.ocf_agents else {
            return;
        };
        let mut said = BTreeSet::new();
        for view in self.views.iter().filter(|view| !view.is_template) {
            let Some(name) = view.agent() else { continue };
            let is_there = name.strip_prefix("ocf:").is_none_or(|rest| {
                installed.contains(rest)
                    || brokers::installed_as(rest).is_some_and(|rest| installed.contains(&rest))
            });
            let is_missing_here = self.facts.agents.get(&name) == Some(&AgentFact::Missing);
            if is_there || is_missing_here || !said.insert(name.clone()) {
                continue;
            }
            let id = &view.primitive.id;
            let diagnostic = Diagnostic::new(
                Code::MissingAgent,
                format!("agent `{name}` is not installed on `{}`", host.node),
            )
            .weighing(Severity::Warning)
            .at(self.spans.near(id, "class"), "agent not found")
            .because("every start on that host would fail")
            .help("install the same packages on every node");
            found.push(diagnostic.about(id.clone()));
        }
    }

    fn apparmor(&self, host: &HostFacts, found: &mut Vec<Diagnostic>) {
        for view in self.views.iter().filter(|view| is_mysql(view)) {
            let Some(pair) = view.parameter("datadir") else {
                continue;
            };
            let Some(directory) = pair.value.as_deref().filter(|path| path.starts_with('/')) else {
                continue;
            };
            let database = host.apparmor.iter().filter(|profile| {
                profile.program.ends_with("mysqld") || profile.program.ends_with("mariadbd")
            });
            for profile in database.filter(|profile| !allows(&profile.text, directory)) {
                let id = &view.primitive.id;
                let span = pair
                    .id
                    .as_deref()
                    .and_then(|id| self.spans.near(id, "value"));
                let diagnostic = Diagnostic::new(Code::AppArmor, format!("AppArmor on `{}` denies {} access to `{directory}`", host.node, profile.program))
                    .at(span, "the data directory")
                    .because(format!("{} does not allow this directory, so the start fails with \"permission denied\"", profile.file))
                    .help(format!("add `{directory}/ rw,` and `{directory}/** rwk,` to the profile on every node, then run `apparmor_parser -r {}`", profile.file));
                found.push(diagnostic.about(id.clone()));
            }
        }
    }

    fn accounts(&self, found: &mut Vec<Diagnostic>) {
        let mut said = BTreeSet::new();
        for view in &self.views {
            let Some(name) = account(view).filter(|name| !said.contains(name)) else {
                continue;
            };
            let known: BTreeMap<&str, Account> = self
                .facts
                .hosts
                .iter()
                .filter_map(|host| Some((host.node.as_str(), *host.accounts.get(name)?)))
                .collect();
            let numbers: BTreeSet<Account> = known.values().copied().collect();
            let lacking: Vec<&str> = self
                .facts
                .hosts
                .iter()
                .filter(|host| self.is_node(&host.node) && !host.accounts.contains_key(name))
                .map(|host| host.node.as_str())
                .collect();
            if !known.is_empty() && !lacking.is_empty() && said.insert(name) {
                let id = &view.primitive.id;
                let diagnostic = Diagnostic::new(Code::UidDiffers, format!("user `{name}` does not exist on {}", lacking.join(", ")))
                    .at(self.spans.get(id, ""), "its data moves between these hosts")
                    .because("the server runs as this user, and its UID owns the files on the shared disk")
                    .help(format!("install the same packages there, then give `{name}` the same UID and GID on every node"));
                found.push(diagnostic.about(id.clone()));
            }
            if numbers.len() < 2 {
                continue;
            }
            said.insert(name);
            let list: Vec<String> = known
                .iter()
                .map(|(node, account)| format!("{node} {}:{}", account.uid, account.gid))
                .collect();
            let id = &view.primitive.id;
            let diagnostic = Diagnostic::new(Code::UidDiffers, format!("user `{name}` has different UIDs or GIDs: {}", list.join(", ")))
                .at(self.spans.get(id, ""), "its data moves between these hosts")
                .because("file ownership on the shared disk is numeric, so the server cannot read its files on the other host")
                .help(format!("use the same IDs on every node: usermod -u UID {name}; groupmod -g GID {name}"));
            found.push(diagnostic.about(id.clone()));
        }
    }
}

/// Whether a profile's rules reach into a folder.
fn allows(profile: &str, directory: &str) -> bool {
    let inside = format!("{}/", directory.trim_end_matches('/'));
    profile
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'))
        .any(|line| {
            let Some(path) = line.split_whitespace().find(|word| word.starts_with('/')) else {
                return false;
            };
            let is_recursive = path.contains("**");
            let prefix = path.split('*').next().unwrap_or(path);
            is_recursive && inside.starts_with(prefix)
        })
}

/// The Debian package of a program.
fn package(program: &str) -> &str {
    match program {
        "modprobe" => "kmod",
        "mount" | "umount" => "mount",
        "fuser" => "psmisc",
        "ip" => "iproute2",
        "vgchange" | "lvs" => "lvm2",
        "mysql" => "mariadb-client",
        "rabbitmqctl" => "rabbitmq-server",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        /// Profiles are other hosts' texts.
        #[test]
        fn a_profile_that_names_the_folder_lets_it_in_whatever_else_it_says(
            text in "(?s)([/*# \n]|.){0,200}", folder in "(/[a-z0-9._-]{1,8}){1,3}"
        ) {
            let _ = allows(&text, &folder);
            let with_it = format!("{text}\n  {folder}/** rwk,\n");
            proptest::prop_assert!(allows(&with_it, &folder));
        }
    }
}
