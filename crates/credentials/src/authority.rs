//! A site's certificate authority (CA). It issues certificates only to the site's hosts, so its signature proves membership.

use data_encoding::{BASE64, HEXLOWER};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use time::OffsetDateTime;

use crate::certificate::{self, Facts, LIFETIME_S};
use crate::{DAY_S, Result};

const AUTHORITY_LIFETIME_S: i64 = 20 * 365 * DAY_S;
/// A certificate is valid from this long before it was made, for hosts whose clocks are behind.
const BACKDATED_S: i64 = DAY_S;

/// A CA with its key. It has no `Debug`, so that it cannot be logged.
pub struct Authority {
    certificate: CertificateDer<'static>,
    key: Vec<u8>,
}

fn parameters(
    name: &str,
    names: &[String],
    now_s: i64,
    lifetime_s: i64,
) -> std::result::Result<CertificateParams, rcgen::Error> {
    let mut parameters = CertificateParams::new(names)?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    let at = |seconds| OffsetDateTime::from_unix_timestamp(seconds).or(Err(rcgen::Error::Time));
    parameters.not_before = at(now_s - BACKDATED_S)?;
    parameters.not_after = at(now_s + lifetime_s)?;
    Ok(parameters)
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines = der.chunks(48).map(|line| BASE64.encode(line) + "\n");
    let lines = String::from_iter(lines);
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

impl Authority {
    /// A new CA. Its name is unique, because some libraries find an issuer by its name alone.
    pub fn generate(now_s: i64) -> Result<Self> {
        let generate = || {
            let key = KeyPair::generate()?;
            let id = HEXLOWER.encode(&key.der_bytes()[1..9]);
            let name = format!("Quorate site CA {id}");
            let mut own = parameters(&name, &[], now_s, AUTHORITY_LIFETIME_S)?;
            own.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
            own.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
            Ok(Self {
                certificate: own.self_signed(&key)?.into(),
                key: key.serialize_der(),
            })
        };
        generate().map_err(|error: rcgen::Error| format!("cannot create a CA: {error}"))
    }

    /// One line for a secrets file: the certificate and the key in Base64, with a dot between them.
    pub fn encode(&self) -> String {
        let [certificate, key] = [&self.certificate[..], &self.key].map(|it| BASE64.encode(it));
        format!("{certificate}.{key}")
    }

    /// Reads what [`Self::encode`] has written.
    pub fn decode(line: &str) -> Option<Self> {
        let (certificate, key) = line.split_once('.')?;
        let [certificate, key] = [certificate, key].map(|it| BASE64.decode(it.as_bytes()).ok());
        Self::checked(certificate?.into(), key?)
    }

    /// Reads what [`Self::pem`] has written.
    pub fn from_pem(text: &str) -> Option<Self> {
        let certificate = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
        let key = PrivatePkcs8KeyDer::from_pem_slice(text.as_bytes()).ok()?;
        Self::checked(certificate, key.secret_pkcs8_der().to_vec())
    }

    fn checked(certificate: CertificateDer<'static>, key: Vec<u8>) -> Option<Self> {
        let authority = Self { certificate, key };
        let is_whole = certificate::with_key(&authority.pem()).is_ok();
        (is_whole && authority.issuer().is_ok()).then_some(authority)
    }

    fn issuer(&self) -> std::result::Result<Issuer<'static, KeyPair>, rcgen::Error> {
        Issuer::from_ca_cert_der(&self.certificate, KeyPair::try_from(&self.key[..])?)
    }

    /// What clients must trust.
    pub fn certificate_pem(&self) -> String {
        pem("CERTIFICATE", &self.certificate)
    }

    /// The certificate and the key.
    pub fn pem(&self) -> String {
        self.certificate_pem() + &pem("PRIVATE KEY", &self.key)
    }

    /// What its certificate says.
    pub fn facts(&self) -> Result<Facts> {
        Facts::of(&self.certificate)
    }

    /// A certificate for a server and client with these names and addresses, followed by its new key.
    pub fn issue(&self, names: &[String], now_s: i64) -> Result<String> {
        let issue = || {
            let name = names.first().map_or("", String::as_str);
            let mut own = parameters(name, names, now_s, LIFETIME_S)?;
            own.is_ca = IsCa::ExplicitNoCa;
            own.key_usages = vec![KeyUsagePurpose::DigitalSignature];
            own.extended_key_usages = vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ];
            own.use_authority_key_identifier_extension = true;
            let key = KeyPair::generate()?;
            let certificate = own.signed_by(&key, &self.issuer()?)?;
            Ok(pem("CERTIFICATE", certificate.der()) + &pem("PRIVATE KEY", key.serialized_der()))
        };
        issue().map_err(|error: rcgen::Error| format!("cannot issue a certificate: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_stored_forms_read_back_and_a_damaged_one_does_not() {
        let [one, other] = [(); 2].map(|()| Authority::generate(DAY_S).unwrap());
        let line = one.encode();
        assert_eq!(Authority::decode(&line).unwrap().pem(), one.pem());
        assert_eq!(Authority::from_pem(&one.pem()).unwrap().encode(), line);
        assert_ne!(one.facts().unwrap().subject, other.facts().unwrap().subject);

        let (certificate, other_line) = (line.split_once('.').unwrap().0, other.encode());
        let mixed = format!("{certificate}.{}", other_line.split_once('.').unwrap().1);
        for wrong in ["", ".", certificate, &line[4..], &mixed] {
            assert!(Authority::decode(wrong).is_none(), "{wrong}");
        }
    }
}
