//! Reads certificates, and decides when a host's must be replaced.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use x509_parser::extensions::GeneralName;

use crate::{DAY_S, Result};

/// How long a host's certificate lasts.
pub const LIFETIME_S: i64 = 90 * DAY_S;
/// It is renewed when this much is left.
const RENEW_WITHIN_S: i64 = 60 * DAY_S;

/// What a certificate says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// Its owner.
    pub subject: String,
    /// The subject of its CA.
    pub issuer: String,
    /// The host names and IPv4 addresses for which it is valid.
    pub names: BTreeSet<String>,
    /// The beginning of its validity, in Unix time.
    pub begins_s: i64,
    /// The end of its validity.
    pub ends_s: i64,
}

impl Facts {
    pub(crate) fn of(der: &[u8]) -> Result<Self> {
        let (_, certificate) =
            x509_parser::parse_x509_certificate(der).or(Err("the certificate is damaged"))?;
        let names = certificate.subject_alternative_name().ok().flatten();
        let names = names.iter().flat_map(|it| &it.value.general_names);
        let text = |name: &GeneralName<'_>| match *name {
            GeneralName::DNSName(name) => Some(name.to_owned()),
            GeneralName::IPAddress(&[a, b, c, d]) => Some(IpAddr::from([a, b, c, d]).to_string()),
            GeneralName::IPAddress(bytes) => {
                Some(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_string())
            }
            _ => None,
        };
        Ok(Self {
            subject: certificate.subject().to_string(),
            issuer: certificate.issuer().to_string(),
            names: names.filter_map(text).collect(),
            begins_s: certificate.validity().not_before.timestamp(),
            ends_s: certificate.validity().not_after.timestamp(),
        })
    }

    /// Whether a host can keep it.
    pub fn is_current(&self, authority: &Self, names: &[String], now_s: i64) -> bool {
        self.issuer == authority.subject
            && self.names == BTreeSet::from_iter(names.iter().cloned())
            && (self.begins_s..self.ends_s - RENEW_WITHIN_S).contains(&now_s)
    }
}

/// Reads a certificate chain with the key of its first certificate.
pub fn with_key(text: &str) -> Result<Facts> {
    let chain = CertificateDer::pem_slice_iter(text.as_bytes());
    let chain = chain.collect::<std::result::Result<Vec<_>, _>>();
    let chain = chain.or(Err("the PEM text is damaged"))?;
    let facts = Facts::of(
        chain
            .first()
            .ok_or("there is no certificate in PEM format")?,
    )?;
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).or(Err(
        "there is no private key in PEM format without a passphrase",
    ))?;
    match CertifiedKey::from_der(chain, key, &crate::tls::provider()) {
        Ok(_) => Ok(facts),
        Err(rustls::Error::InconsistentKeys(_)) => {
            Err("the key does not belong to the first certificate".to_owned())
        }
        Err(error) => Err(format!("the certificate or its key is not usable: {error}")),
    }
}

/// Whether a client that connects to `name` accepts the names in the first certificate.
pub fn is_for(text: &str, name: &str) -> bool {
    let matches = || {
        let der = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
        let certificate = ParsedCertificate::try_from(&der).ok()?;
        rustls::client::verify_server_name(&certificate, &ServerName::try_from(name).ok()?).ok()
    };
    matches().is_some()
}

/// The text of each certificate in a file.
pub fn split(text: &str) -> Vec<String> {
    const END: &str = "-----END CERTIFICATE-----";
    let parts = text.split_inclusive(END).filter(|it| it.ends_with(END));
    Vec::from_iter(parts.map(|part| format!("{}\n", part.trim())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::Authority;

    const NOW: i64 = 20_000 * DAY_S;

    #[test]
    fn a_certificate_is_replaced_for_its_age_its_names_its_issuer_or_a_wrong_clock() {
        let [own, other] = [(); 2].map(|()| Authority::generate(NOW).unwrap());
        let names = ["c1", "192.0.2.1"].map(String::from);
        let facts = with_key(&own.issue(&names, NOW).unwrap()).unwrap();
        let (own, other) = (own.facts().unwrap(), other.facts().unwrap());
        let is_current = |day: i64| facts.is_current(&own, &names, NOW + day * DAY_S);
        assert_eq!([-2, 0, 29, 30].map(is_current), [false, true, true, false]);
        assert!(!facts.is_current(&other, &names, NOW));
        assert!(!facts.is_current(&own, &names[..1], NOW));
    }

    #[test]
    fn an_operators_file_needs_its_own_key_and_the_right_name() {
        let authority = Authority::generate(NOW).unwrap();
        let text = authority.issue(&["*.example.org".into()], NOW).unwrap();
        assert!(with_key(&text.replace('\n', "\r\n")).is_ok());
        assert!(is_for(&text, "cloud.example.org") && !is_for(&text, "example.com"));
        let without_key = &split(&text)[0];
        assert!(
            with_key(without_key)
                .unwrap_err()
                .contains("no private key")
        );
        let wrong_order = authority.certificate_pem() + &text;
        assert!(with_key(&wrong_order).unwrap_err().contains("not belong"));
    }
}
