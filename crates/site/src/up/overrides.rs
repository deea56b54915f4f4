//! Option files that the server reads after the site's, as a host keeps them from an earlier MariaDB.

use std::collections::BTreeMap;

use quorate_model::services::option_file::{Setting, settings};

use crate::common::mariadb::{SCRIPTS, installation};
use crate::common::security;
use crate::host::{cmd, sh};
use crate::steps::Run;
use crate::{Result, services};

/// One warning for each file of the host that overrides an option of the site.
pub fn warnings(run: &Run<'_>, host: &str) -> Result<Vec<String>> {
    let own_path = installation(run.site).own_option_file;
    let listing = run.sh(host, &sh!(option_files_beside, own_path))?;
    let mut warnings = Vec::new();
    let exceptions = security::exceptions_path(run.site);
    for path in listing
        .lines()
        .filter(|it| *it > own_path && *it != exceptions)
    {
        let services = services::on(run.site, host);
        let mut files = services
            .iter()
            .flat_map(|it| it.files(run.site, run.secrets, host));
        let Some(own) = files.find(|it| it.path == own_path) else {
            break;
        };
        let names = overridden(&own.text, &run.sh(host, &cmd!["cat", path])?);
        if !names.is_empty() {
            warnings.push(format!(
                "{path} on {host} overrides the site's {}, which can keep the database from starting; \
                 remove those lines, and put your own options under [mariadb] in the site file",
                names.join(", ")
            ));
        }
    }
    Ok(warnings)
}

/// The server options to which `later` gives another value than `own`.
fn overridden(own: &str, later: &str) -> Vec<String> {
    let values = |text| -> BTreeMap<String, String> {
        let options = settings(text).into_iter().filter(Setting::is_for_server);
        options.map(|it| (it.name, it.value)).collect()
    };
    let (own, mut later) = (values(own), values(later));
    later.retain(|name, value| own.get(name).is_some_and(|it| it != value));
    later.into_keys().collect()
}

#[cfg(test)]
mod tests {
    use super::overridden;

    #[test]
    fn only_another_value_for_a_server_option_of_the_site_counts() {
        let own = "[mysqld]\nuser = mysql\nbind_address = 10.0.0.1\nsync_binlog = \"1\"\n";
        let later = "[mariadbd]\r\nbind-address=0.0.0.0\r\nsync-binlog=1\r\nslow_query_log\r\n[client]\r\nuser=root";
        assert_eq!(overridden(own, later), ["bind_address"]);
    }
}
