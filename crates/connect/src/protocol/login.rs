//! The packets of a login, for both of the connector's sides.

use std::collections::HashMap;

use mysql_common::constants::{CapabilityFlags as Can, MariadbCapabilities};
use mysql_common::io::ParseBuf;
use mysql_common::packets::{AuthPlugin, HandshakePacket, HandshakeResponse, SslRequest};
use mysql_common::scramble::scramble_native;

use super::{Malformed, serialized};

const NATIVE: &[u8] = b"mysql_native_password";
/// What the connector cannot follow. MySQL has the last three.
const NOT_OFFERED: Can = Can::CLIENT_COMPRESS
    .union(Can::CLIENT_PROGRESS_OBSOLETE)
    .union(Can::CLIENT_SSL_VERIFY_SERVER_CERT)
    .union(Can::CLIENT_ZSTD_COMPRESSION_ALGORITHM)
    .union(Can::CLIENT_OPTIONAL_RESULTSET_METADATA)
    .union(Can::CLIENT_QUERY_ATTRIBUTES);
/// Cached metadata is left out, because a client's cache could differ from what the next server has prepared.
const EXTENSIONS: MariadbCapabilities = MariadbCapabilities::MARIADB_CLIENT_STMT_BULK_OPERATIONS
    .union(MariadbCapabilities::MARIADB_CLIENT_EXTENDED_METADATA);
/// What the connector needs of a server, whatever the client can do.
const NEEDED: Can = Can::CLIENT_PROTOCOL_41
    .union(Can::CLIENT_SECURE_CONNECTION)
    .union(Can::CLIENT_PLUGIN_AUTH)
    .union(Can::CLIENT_TRANSACTIONS)
    .union(Can::CLIENT_SESSION_TRACK);
/// Where a login has its collation.
const COLLATION_AT: usize = 8;
const UTF8MB4: u8 = 45;

/// The random text with which a password is proven.
pub type Nonce = [u8; 20];

/// A server's first packet.
#[derive(Debug, Clone)]
pub struct Greeting(HandshakePacket<'static>);

impl Greeting {
    /// Reads its payload.
    pub fn parse(payload: &[u8]) -> Result<Self, Malformed> {
        // The library's arithmetic overflows on a nonce of 128 bytes or more.
        let after_version = payload.iter().skip(1).skip_while(|byte| **byte != 0);
        if payload.first() != Some(&10)
            || after_version
                .copied()
                .nth(21)
                .is_none_or(|length| length > 127)
        {
            return Err(Malformed);
        }
        let packet: HandshakePacket<'_> = ParseBuf(payload).parse(()).map_err(|_| Malformed)?;
        packet
            .capabilities()
            .contains(NEEDED)
            .then(|| Self(packet.into_owned()))
            .ok_or(Malformed)
    }

    /// The connection's number in the server.
    pub fn id(&self) -> u32 {
        self.0.connection_id()
    }

    /// Whether the server has a certificate.
    pub fn offers_tls(&self) -> bool {
        self.0.capabilities().contains(Can::CLIENT_SSL)
    }

    /// The server's.
    pub fn nonce(&self) -> Vec<u8> {
        self.0.nonce()
    }

    /// The greeting that the connector sends to its client.
    pub fn for_client(&self, nonce: &Nonce) -> Vec<u8> {
        let (first, rest) = nonce.split_first_chunk::<8>().expect("a nonce is longer");
        let packet = HandshakePacket::new(
            10,
            self.0.server_version_ref(),
            self.id(),
            *first,
            Some([rest, &[0]].concat()),
            (self.0.capabilities() - NOT_OFFERED) | Can::CLIENT_SSL,
            self.0.default_collation(),
            self.0.status_flags(),
            Some(NATIVE),
        );
        serialized(
            &packet.with_mariadb_ext_capabilities(self.0.mariadb_ext_capabilities() & EXTENSIONS),
        )
    }
}

/// What a client has asked for. The connector repeats it on each server.
#[derive(Debug, Clone)]
pub struct Login {
    /// The account's name.
    pub user: Vec<u8>,
    /// Those that the connector has offered too.
    pub capabilities: Can,
    extensions: MariadbCapabilities,
    packet_bytes_max: u32,
    /// That of the connection, by its number.
    pub collation: u8,
    attributes: Option<HashMap<String, String>>,
}

/// A login, and what belongs only to its first use.
#[derive(Debug)]
pub struct Attempt {
    /// What is repeated.
    pub login: Login,
    /// The first default database.
    pub database: Option<Vec<u8>>,
    /// The proof of the password; `None` if the client has used another method.
    pub proof: Option<Vec<u8>>,
}

impl Attempt {
    /// Reads a client's answer to the greeting.
    pub fn parse(payload: &[u8]) -> Result<Self, Malformed> {
        let packet: HandshakeResponse<'_> = ParseBuf(payload).parse(()).map_err(|_| Malformed)?;
        if !packet.capabilities().contains(Can::CLIENT_PROTOCOL_41) {
            return Err(Malformed);
        }
        let is_native = packet
            .auth_plugin()
            .is_none_or(|plugin| plugin.as_bytes() == NATIVE);
        // The flag tells MySQL's clients from MariaDB's, which alone have the extensions.
        let is_mysql = packet.capabilities().contains(Can::CLIENT_LONG_PASSWORD);
        Ok(Self {
            login: Login {
                user: packet.user().to_vec(),
                capabilities: packet.capabilities() - NOT_OFFERED - Can::CLIENT_SSL,
                extensions: if is_mysql {
                    MariadbCapabilities::empty()
                } else {
                    packet.mariadb_ext_capabilities() & EXTENSIONS
                },
                packet_bytes_max: ParseBuf(&payload[4..])
                    .checked_eat_u32_le()
                    .ok_or(Malformed)?,
                collation: packet.collation(),
                attributes: packet.connect_attributes(),
            },
            database: packet
                .db_name()
                .filter(|name| !name.is_empty())
                .map(<[u8]>::to_vec),
            proof: is_native.then(|| packet.scramble_buf().to_vec()),
        })
    }

    /// Reads `COM_CHANGE_USER`. Clients differ in which nonce they use for it, so its proof is asked for again if possible.
    pub fn parse_change(payload: &[u8], former: &Login) -> Result<Self, Malformed> {
        let mut rest = ParseBuf(payload.get(1..).ok_or(Malformed)?);
        let user = rest.eat_null_str().to_vec();
        let proof = rest.checked_eat_u8_str().ok_or(Malformed)?.to_vec();
        let database = Some(rest.eat_null_str().to_vec()).filter(|name| !name.is_empty());
        let collation = rest
            .checked_eat_u16_le()
            .map_or(Ok(former.collation), u8::try_from)
            .map_err(|_| Malformed)?;
        let proof = (!former.capabilities.contains(Can::CLIENT_PLUGIN_AUTH)).then_some(proof);
        Ok(Self {
            login: Login {
                user,
                collation,
                ..former.clone()
            },
            database,
            proof,
        })
    }
}

impl Login {
    /// The connector's own.
    pub fn of_connector(user: &str) -> Self {
        Self {
            user: user.into(),
            capabilities: NEEDED | Can::CLIENT_CONNECT_ATTRS,
            extensions: MariadbCapabilities::empty(),
            packet_bytes_max: 1 << 20,
            collation: UTF8MB4,
            attributes: Some(HashMap::from([(
                "program_name".to_owned(),
                "quorate connect".to_owned(),
            )])),
        }
    }

    /// The request for TLS, and the login that follows it.
    pub fn packets(
        &self,
        greeting: &Greeting,
        password: &str,
        database: Option<&[u8]>,
        has_tls: bool,
    ) -> (Vec<u8>, Vec<u8>) {
        let mut capabilities = (self.capabilities | NEEDED) & greeting.0.capabilities()
            | self.capabilities & Can::CLIENT_LONG_PASSWORD;
        capabilities.set(Can::CLIENT_SSL, has_tls);
        let proof = Some(proof(&greeting.nonce(), password));
        let (user, plugin, attributes) = (
            Some(&self.user[..]),
            Some(AuthPlugin::MysqlNativePassword),
            self.attributes.clone(),
        );
        let login = HandshakeResponse::new(
            proof,
            (10, 0, 0),
            user,
            database,
            plugin,
            capabilities,
            attributes,
            self.packet_bytes_max,
        );
        let request = SslRequest::new(login.capabilities(), self.packet_bytes_max, self.collation)
            .with_mariadb_capabilities(self.extensions);
        let mut payload = serialized(&login.with_mariadb_ext_capabilities(self.extensions));
        payload[COLLATION_AT] = self.collation;
        (serialized(&request), payload)
    }
}

/// Whether a client's answer to the greeting asks for TLS, in which its login then follows.
pub fn asks_for_tls(payload: &[u8]) -> bool {
    let capabilities = ParseBuf(payload).checked_eat_u32_le();
    capabilities.is_some_and(|bits| Can::from_bits_retain(bits).contains(Can::CLIENT_SSL))
}

/// What proves a password.
pub fn proof(nonce: &[u8], password: &str) -> Vec<u8> {
    scramble_native(nonce, password.as_bytes()).map_or_else(Vec::new, Vec::from)
}

/// Its time does not depend on where a proof is wrong.
pub fn is_proven(given: &[u8], nonce: &Nonce, password: &str) -> bool {
    let expected = proof(nonce, password);
    given.len() == expected.len()
        && given
            .iter()
            .zip(expected)
            .fold(0, |difference, (one, other)| difference | (one ^ other))
            == 0
}

/// Asks a client to prove its password with this nonce.
pub fn request_for_proof(nonce: &Nonce) -> Vec<u8> {
    [&[0xfe], NATIVE, &[0], nonce, &[0]].concat()
}

/// The nonce of such a request from a server; `None` if it asks for another method.
pub fn requested_nonce(payload: &[u8]) -> Option<&[u8]> {
    payload
        .strip_prefix(&[0xfe])?
        .strip_prefix(NATIVE)?
        .strip_prefix(&[0])?
        .get(..size_of::<Nonce>())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn greeting() -> Greeting {
        let packet = HandshakePacket::new(
            10,
            &b"11.8.3-MariaDB"[..],
            7,
            *b"abcdefgh",
            Some(&b"ijklmnopqrst\0"[..]),
            Can::all() - Can::CLIENT_LONG_PASSWORD,
            8,
            Default::default(),
            Some(NATIVE),
        );
        Greeting::parse(&serialized(
            &packet.with_mariadb_ext_capabilities(MariadbCapabilities::all()),
        ))
        .unwrap()
    }

    #[test]
    fn a_client_is_offered_tls_but_no_compression_and_gets_another_nonce() {
        let offered = Greeting::parse(&greeting().for_client(&[b'x'; 20])).unwrap();
        assert_eq!((offered.id(), offered.nonce()), (7, vec![b'x'; 20]));
        assert!(offered.offers_tls());
        assert!(!offered.0.capabilities().contains(Can::CLIENT_COMPRESS));
        assert_eq!(offered.0.mariadb_ext_capabilities(), EXTENSIONS);
    }

    #[test]
    fn a_login_keeps_its_collation_and_proves_only_its_password() {
        let login = Login {
            collation: 8,
            ..Login::of_connector("app")
        };
        let attempt =
            Attempt::parse(&login.packets(&greeting(), "secret", Some(b"shop"), false).1).unwrap();
        assert_eq!(
            (attempt.login.collation, attempt.database.as_deref()),
            (8, Some(&b"shop"[..]))
        );
        let is_right = |password| {
            is_proven(
                attempt.proof.as_ref().unwrap(),
                b"abcdefghijklmnopqrst",
                password,
            )
        };
        assert_eq!(["secret", "Secret", ""].map(is_right), [true, false, false]);
        assert!(!is_proven(&[], b"abcdefghijklmnopqrst", "secret"));
    }

    #[test]
    fn a_greeting_with_an_impossible_nonce_is_refused() {
        let mut payload = greeting().for_client(&[b'x'; 20]);
        payload[1 + "11.8.3-MariaDB".len() + 21] = 128;
        assert!(Greeting::parse(&payload).is_err());
    }
}
