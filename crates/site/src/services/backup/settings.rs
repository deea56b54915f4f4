//! The `[backup]` table.

use crate::Result;
use crate::common::mariadb;
pub use crate::file::tables::backup::Settings;
use crate::file::{Kind, Role, Site, Source, period_s};

const DAY_S: u32 = 86_400;

/// Server options that would leave transactions out of the log, hide the log, or put data outside the data directory.
const FORBIDDEN: [&str; 13] = [
    "aria_log_dir_path",
    "binlog_do_db",
    "binlog_ignore_db",
    "binlog_row_image",
    "disable_log_bin",
    "encrypt_binlog",
    "innodb_data_home_dir",
    "innodb_log_group_home_dir",
    "innodb_undo_directory",
    "log_basename",
    "log_bin_compress",
    "log_bin_index",
    "skip_log_bin",
];

fn is_directory(path: &str) -> bool {
    let is_part = |part: &str| !["", ".", ".."].contains(&part);
    let parts = path
        .strip_prefix('/')
        .map(|rest| Vec::from_iter(rest.trim_end_matches('/').split('/')));
    parts.is_some_and(|parts| parts.into_iter().all(is_part)) && !path.contains(char::is_control)
}

impl Settings {
    /// The period of base backups, and their time within it.
    pub fn schedule_s(&self) -> Option<(u32, u32)> {
        let Some((hour, minute)) = self.schedule.split_once(':') else {
            return Some((period_s(&self.schedule)?, 0));
        };
        let (hour, minute): (u32, u32) = (hour.parse().ok()?, minute.parse().ok()?);
        (hour < 24 && minute < 60).then(|| (DAY_S, hour * 3600 + minute * 60))
    }

    /// The period of restore tests; 0 for none.
    pub fn test_every_s(&self) -> Option<u32> {
        period_s(&self.test_schedule).or((self.test_schedule == "never").then_some(0))
    }

    pub fn retention_s(&self) -> Option<u32> {
        period_s(&self.retention)
    }

    /// The name of the remote, if the destination is one.
    pub fn remote(&self) -> Option<&str> {
        let (name, _) = self.destination.split_once(':')?;
        (!self.destination.starts_with('/')).then_some(name)
    }

    /// The host with the directory: by default the last one without a database, or else the last one.
    pub fn host<'a>(&'a self, site: &'a Site) -> Option<&'a str> {
        let default = || {
            site.names(Role::is_witness)
                .pop()
                .or(site.all_hosts().pop())
        };
        self.host
            .as_deref()
            .or_else(default)
            .filter(|_| self.remote().is_none())
    }

    pub fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let require = |holds, key, message: &str, help: &str| {
            source.require(holds, &["backup", key], message, help)
        };
        require(
            site.kind().has_services(),
            "",
            "the site has no database to back up",
            "remove the [backup] table",
        )?;
        require(
            self.schedule_s().is_some(),
            "schedule",
            "invalid schedule",
            "give a time of day in UTC such as \"02:00\", or a period such as \"6h\"",
        )?;
        require(
            self.test_every_s().is_some(),
            "test_schedule",
            "invalid schedule",
            "give a period such as \"1d\" or \"12h\", or \"never\"",
        )?;
        require(
            self.retention_s().is_some(),
            "retention",
            "invalid retention",
            "give a period such as \"7d\" or \"36h\"",
        )?;
        let data = match site.kind() {
            Kind::SharedDisk(storage) => storage.directory.as_str(),
            _ => crate::common::galera::DATA_DIRECTORY,
        };
        let is_usable =
            |path: &str| is_directory(path) && !std::path::Path::new(path).starts_with(data);
        let help = format!("give an absolute path outside {data}");
        require(
            is_usable(&self.work_directory),
            "work_directory",
            "invalid directory",
            &help,
        )?;
        source.check_settings(&["backup", "rclone"], &self.rclone)?;
        source.check_text(&["backup", "destination"], &self.destination)?;
        if let Some(name) = self.remote() {
            source.check_name(&["backup", "destination"], name, "-_")?;
            require(
                !self.destination.contains("://"),
                "destination",
                "the destination is a URL",
                "give NAME:PATH, and describe the remote NAME in [backup.rclone]",
            )?;
            require(
                self.host.is_none(),
                "host",
                "`host` applies only to a directory",
                "remove the line",
            )?;
            require(
                self.rclone.is_empty() || self.rclone.contains_key("type"),
                "rclone",
                "the remote has no `type`",
                "add one of rclone's types, such as type = \"s3\"",
            )?;
        } else {
            require(
                is_usable(&self.destination),
                "destination",
                "invalid destination",
                &format!("{help}, or NAME:PATH for a remote of rclone"),
            )?;
            require(
                self.rclone.is_empty(),
                "rclone",
                "the destination is not a remote of rclone",
                "set destination = \"NAME:PATH\", or remove the table",
            )?;
            let host = self.host(site).unwrap_or_default();
            require(
                site.hosts.get(host).is_some_and(|it| it.address.is_some()),
                "host",
                &format!("`{host}` is not a host of the site, or has no address"),
                "name a host from [hosts] that has an `address`",
            )?;
        }
        let fixed = crate::common::backup::fixed_options(site);
        for key in site.mariadb.keys() {
            let name = mariadb::normalized(key);
            source.require(
                !FORBIDDEN.contains(&name.as_str()) && fixed.iter().all(|(it, _)| *it != name),
                &["mariadb", key],
                &format!(
                    "`{key}` cannot be set in a site with [backup]: restores depend on its value"
                ),
                "remove the line",
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::blueprint::tests::example;
    use crate::file::Site;
    use crate::line_number;

    #[test]
    fn each_mistake_is_reported_at_its_line() {
        let good = example();
        for (right, wrong) in [
            ("\"/var/backups/quorate\"", "\"backups\""),
            ("\"/var/backups/quorate\"", "\"/\""),
            ("\"/var/backups/quorate\"", "\"/var/lib/mysql/backups\""),
            ("\"/var/backups/quorate\"", "\"s3://bucket\""),
            ("\"/var/backups/quorate\"", "\"--x:y\""),
            ("\"02:00\"", "\"24:00\""),
            ("\"02:00\"", "\"daily\""),
            ("\"7d\"", "\"0d\""),
            ("\"7d\"", "\"99999999d\""),
            ("\"7d\"", "7"),
            ("retention = \"7d\"", "host = \"c9\""),
            ("max_connections = 2048", "sync-binlog = 0"),
            ("max_connections = 2048", "binlog_ignore_db = \"nova\""),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let error = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(error.message.starts_with(&place), "{wrong}: {error:?}");
        }
    }
}
