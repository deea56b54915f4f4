//! The first message on a link: who speaks, over which link, in which version; or why not.
//!
//! The version of the framing is the level that a node speaks; it speaks the one before, too, and both use the greater one that they have
//! in common. The greeting itself comes before that: later versions add fields at its end, and change nothing else.

use minicbor::{Decode, Encode};
use quorate_core::base::level::Level;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::Problem;

const BYTES_MAX: usize = 2048;

/// The first message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Hello {
    /// Here I am.
    #[n(0)]
    Welcome {
        /// Of the framing.
        #[n(0)]
        version: u32,
        /// Which link it is, as the dialer counts.
        #[n(1)]
        link: u8,
        /// The cluster's name, for a clear message only.
        #[n(2)]
        cluster: String,
        /// The oldest version of the framing that it speaks, too; `None`: no other.
        #[n(3)]
        oldest: Option<u32>,
    },
    /// Not with you.
    #[n(1)]
    Refused {
        /// Why, for the other's log.
        #[n(0)]
        reason: String,
    },
}

/// The oldest framing that a node of this level speaks: members are upgraded one after the other.
fn oldest_of(speaks: Level) -> u32 {
    match speaks <= Level::FOURTH {
        // All released versions have the same framing.
        true => Level::FIRST.0,
        false => speaks.0 - 1,
    }
}

/// What a node that speaks this level says of itself.
#[must_use]
pub fn welcome(speaks: Level, link: u8, cluster: &str) -> Hello {
    Hello::Welcome {
        version: speaks.0,
        link,
        cluster: cluster.to_owned(),
        oldest: Some(oldest_of(speaks)),
    }
}

/// The framing that a node of this level and one that speaks these have in common.
///
/// # Errors
/// There is none.
pub fn common(speaks: Level, version: u32, oldest: Option<u32>) -> Result<Level, Problem> {
    let common = version.min(speaks.0);
    match common >= oldest.unwrap_or(version).max(oldest_of(speaks)) {
        true => Ok(Level(common)),
        false => Err(Problem::Version {
            theirs: version,
            own: speaks,
        }),
    }
}

/// Its bytes. Those of the rehearsed level have a field more.
fn encode(hello: &Hello) -> Vec<u8> {
    let encoded = match hello {
        Hello::Welcome {
            version,
            link,
            cluster,
            oldest,
        } if *version >= Level::REHEARSED.0 => {
            minicbor::to_vec((0, (version, link, cluster, oldest, "of the next version")))
        }
        _ => minicbor::to_vec(hello),
    };
    encoded.expect("writing to memory cannot fail")
}

/// Sends it.
pub async fn send<S: AsyncWrite + Unpin>(stream: &mut S, hello: &Hello) -> std::io::Result<()> {
    let bytes = encode(hello);
    let mut frame = (bytes.len() as u16).to_be_bytes().to_vec();
    frame.extend_from_slice(&bytes);
    stream.write_all(&frame).await?;
    stream.flush().await
}

/// Receives it.
pub async fn receive<S: AsyncRead + Unpin>(stream: &mut S) -> std::io::Result<Hello> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).await?;
    let length = usize::from(u16::from_be_bytes(length));
    if length > BYTES_MAX {
        return Err(invalid("the handshake message is too long"));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    minicbor::decode(&bytes).map_err(|_| invalid("cannot decode the handshake message"))
}

fn invalid(text: &str) -> std::io::Error {
    std::io::Error::new(std::io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_have_a_framing_in_common_and_others_none() {
        let next = Level::FIRST.next();
        let met = |speaks: Level, other: Level| {
            let Hello::Welcome {
                version, oldest, ..
            } = welcome(other, 0, "test")
            else {
                panic!("a welcome");
            };
            common(speaks, version, oldest)
        };
        assert_eq!(met(Level::FIRST, Level::FIRST), Ok(Level::FIRST));
        assert_eq!(met(next, next), Ok(next));
        assert_eq!(met(next, Level::FIRST), Ok(Level::FIRST));
        assert_eq!(met(Level::FIRST, next), Ok(Level::FIRST));
        assert_eq!(met(Level::FIRST, Level::THIRD), Ok(Level::FIRST));
        for (one, other) in [(next, Level::REHEARSED), (Level::REHEARSED, next)] {
            assert!(matches!(met(one, other), Err(Problem::Version { .. })));
        }
    }

    #[tokio::test]
    async fn a_greeting_of_the_next_version_is_read_without_what_it_says_besides() {
        let sent = welcome(Level::REHEARSED, 1, "test");
        assert_ne!(encode(&sent), minicbor::to_vec(&sent).unwrap());
        let mut wire = Vec::new();
        send(&mut wire, &sent).await.unwrap();
        assert_eq!(receive(&mut &wire[..]).await.unwrap(), sent);
    }
}
