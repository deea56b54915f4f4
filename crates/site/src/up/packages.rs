//! Checks that a host's packages are what `up` expects of its distribution: before any change, and their files again once they are installed.

use super::{SCRIPTS, hosts};
use crate::distribution::OLDEST;
use crate::host::{cmd, sh};
use crate::steps::{Run, Step, refuse_unless};
use crate::{Error, Result, services};

/// The numbers of a package's upstream version, without its epoch.
fn numbers(version: &str) -> Vec<u32> {
    let upstream = version.split_once(':').map_or(version, |(_, rest)| rest);
    upstream
        .split(|c: char| !c.is_ascii_digit())
        .map_while(|part| part.parse().ok())
        .collect()
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Expected,
    /// It may be the maker's own package.
    Other {
        expected: &'static str,
    },
    TooOld {
        oldest: &'static str,
    },
}

fn judge(expected: &[(&str, &'static str)], package: &str, version: &str) -> Verdict {
    let of = |table: &[(&str, &'static str)]| {
        table
            .iter()
            .find(|(name, _)| *name == package)
            .map(|(_, version)| *version)
    };
    match (of(&OLDEST), of(expected)) {
        (Some(oldest), _) if numbers(version) < numbers(oldest) => Verdict::TooOld { oldest },
        (_, Some(expected)) if !numbers(version).starts_with(&numbers(expected)) => {
            Verdict::Other { expected }
        }
        _ => Verdict::Expected,
    }
}

pub fn inspect(run: &Run<'_>, host: &str) -> Result<()> {
    let (wanted, table) = (
        hosts::wanted_packages(run.site, host),
        run.site.distribution(),
    );
    if wanted.is_empty() || !run.site.kind().has_services() {
        return Ok(());
    }
    let check = || {
        let missing = hosts::missing_packages(run, host)?;
        let mut versions = run.sh(host, &cmd!["installed_versions", wanted])?;
        if missing.is_empty() {
            require_paths(run, host)?;
        } else {
            versions += &run
                .sh(host, &cmd!["available_versions", missing])
                .map_err(|error| {
                    let help = format!(
                        "add the package sources of {}; on Ubuntu, that includes `universe`",
                        table.name
                    );
                    Error::diagnosed(
                        format!(
                            "these packages cannot be installed: {}\n{}",
                            missing.join(" "),
                            error.message
                        ),
                        help,
                    )
                })?;
        }
        for (package, version) in versions.lines().filter_map(|line| line.split_once(' ')) {
            match judge(table.versions, package, version) {
                Verdict::Expected => {}
                Verdict::Other { expected } => run.warn(&format!("{host} has {package} {version}, but the settings for {} were written for {expected}", table.name)),
                Verdict::TooOld { oldest } => {
                    return Err(Error::diagnosed(format!("{package} {version} is too old"), format!("install version {oldest} or later")));
                }
            }
        }
        Ok(())
    };
    check().map_err(|error| run.explain(&Step::new(host, "packages"), error))
}

pub fn require_paths(run: &Run<'_>, host: &str) -> Result<()> {
    let (site, services) = (run.site, services::on(run.site, host));
    let paths = Vec::from_iter(
        services
            .iter()
            .flat_map(|service| service.paths(site, site.hosts[host].role)),
    );
    let missing = if paths.is_empty() {
        String::new()
    } else {
        run.sh(host, &sh!(missing_paths, paths))?
    };
    refuse_unless(
        missing.is_empty(),
        format!(
            "the packages on {host} lack {}",
            Vec::from_iter(missing.lines()).join(", ")
        ),
        &format!(
            "reinstall them from the sources of {}; if they are from there, report this with the output of `quorate version`",
            site.distribution().name
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_refused_only_if_it_is_too_old() {
        let of = |version| judge(&[("mariadb-server", "11.8")], "mariadb-server", version);
        assert_eq!(of("1:11.8.3-0+deb13u1"), Verdict::Expected);
        assert_eq!(
            of("1:11.4.5+maria~deb12"),
            Verdict::Other { expected: "11.8" }
        );
        assert_eq!(
            of("1:10.6.18-0ubuntu0.22.04.1"),
            Verdict::TooOld { oldest: "10.11" }
        );
        assert_eq!(judge(&[], "socat", "1.0"), Verdict::Expected);
    }
}
