//! Planned changes of a site's certificates and keys.

use quorate_lab::{Host, Link, VIRTUAL_ADDRESS};

use super::{Done, Scenario};
use crate::wait::failure;

/// Arguments: a certificate file, an address with its port, and options for `openssl s_client`.
const SERVES: &str = r#"file=$1; shift
    served=$(timeout 20 openssl s_client -connect "$@" </dev/null 2>/dev/null | openssl x509 -noout -serial)
    [ "$served" = "$(openssl x509 -noout -serial -in "/etc/ssl/quorate/$file.pem")" ]"#;

/// Files of CA certificates, which a renewal leaves unchanged.
const AUTHORITIES: [&str; 3] = ["/ca.pem", "/issuer.pem", "/https.pem"];

/// The trust bundle of OpenStack's services starts with the site's current CAs.
const TRUSTS: &str =
    r#"cd /etc/ssl/quorate; [ ! -e https.pem ] || cmp -n "$(wc -c <ca.pem)" ca.pem https.pem"#;

/// Every server of a host presents the certificate that is in its file.
fn expect_loaded(host: &Host) -> Done {
    let own = host.address(Link::Service);
    let mut servers = vec![("broker", &*own, 5671), ("broker", &own, 25672)];
    match host.runs("garbd") {
        true => servers.push(("arbitrator", &own, 4567)),
        false => servers.extend([
            ("database", &*own, 3306),
            ("database", &own, 4567),
            ("proxy", &own, 15000),
        ]),
    }
    servers.extend(
        host.has_address(VIRTUAL_ADDRESS)
            .then_some(("proxy", VIRTUAL_ADDRESS, 5000)),
    );
    servers.into_iter().try_for_each(|(file, address, port)| {
        let target = format!("{address}:{port}");
        let mut words = vec!["sh", "-c", SERVES, "sh", file, &target];
        words.extend(["-starttls", "mysql"].iter().filter(|_| port == 3306));
        let stale = |_| failure(format!("{target} does not present its current certificate"));
        host.run(words).map(drop).map_err(stale)
    })
}

/// What `change` does must replace every certificate.
fn replace_all(on: &dyn Scenario, change: impl FnOnce() -> Done) -> Done {
    let certificates = |host: &Host| host.shell("sha256sum /etc/ssl/quorate/*.pem");
    let before: Vec<String> = on
        .lab()
        .hosts()
        .iter()
        .map(certificates)
        .collect::<Result<_, _>>()?;
    change()?;
    on.wait_served()?;
    on.lab()
        .hosts()
        .iter()
        .zip(before)
        .try_for_each(|(host, before)| {
            host.shell(TRUSTS)?;
            let is_kept = |line: &&str| {
                before.contains(line) && !AUTHORITIES.iter().any(|file| line.ends_with(file))
            };
            match certificates(host)?.lines().find(is_kept) {
                Some(line) => Err(failure(format!("{} has kept {line}", host.name()))),
                None => expect_loaded(host),
            }
        })
}

/// As each host's timer does after 30 days.
pub(super) fn renew(on: &dyn Scenario) -> Done {
    let renew = |host: &Host| host.run(["quorate", "renew", "--force"]).map(drop);
    replace_all(on, || on.lab().hosts().iter().try_for_each(renew))
}

/// Deletes the signing CA and the seed of the token keys from the secrets file, and runs `up`. The clients keep their files meanwhile.
pub(super) fn rotate(on: &dyn Scenario) -> Done {
    let workstation = on.workstation()?;
    let text = workstation.read("site.secrets.toml")?;
    let signing = text.lines().find(|line| line.starts_with("\"tls.ca."));
    let is_kept =
        |line: &&str| Some(*line) != signing && !line.starts_with("\"keystone.token-keys\"");
    let kept = String::from_iter(text.lines().filter(is_kept).map(|line| format!("{line}\n")));
    workstation.write("site.secrets.toml", &kept)?;
    replace_all(on, || workstation.changes(&[]).map(drop))?;
    workstation.render_clients()
}
