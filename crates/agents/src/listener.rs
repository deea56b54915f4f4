//! The `tcp_port` attribute of a monitor: a unit that is active but accepts no clients has failed.

use std::net::IpAddr;
use std::num::NonZeroU16;

use quorate_core::api::event::AgentCall;

/// The kernel's number for the state LISTEN.
const LISTEN: &str = "0A";

/// The socket that a monitor must find.
#[derive(Clone)]
pub(crate) struct Listener {
    pub port: NonZeroU16,
    /// A load balancer on this host has the same port at these addresses.
    except: Vec<IpAddr>,
}

/// What a recurring monitor must find. A probe needs nothing: it must report a unit that runs as running.
pub(crate) fn required(call: &AgentCall) -> Result<Option<Listener>, String> {
    let attribute = |wanted: &str| {
        let mut parameters = call.parameters.iter().filter(|_| call.interval_ms > 0);
        parameters
            .find(|(name, _)| name == wanted)
            .map(|(_, value)| value)
    };
    let Some(port) = attribute("tcp_port") else {
        return Ok(None);
    };
    let address = |text: &str| {
        (text.parse()).map_err(|_| format!("tcp_except must be an IP address, found `{text}`"))
    };
    Ok(Some(Listener {
        port: (port.parse())
            .map_err(|_| format!("tcp_port must be between 1 and 65535, found `{port}`"))?,
        except: attribute("tcp_except")
            .into_iter()
            .flat_map(|text| text.split_whitespace())
            .map(address)
            .collect::<Result<_, _>>()?,
    }))
}

/// The kernel's tables have an address as the 32-bit numbers that lie in memory.
fn as_listed(octets: &[u8]) -> String {
    let words = octets.as_chunks::<4>().0.iter();
    String::from_iter(words.map(|it| format!("{:08X}", u32::from_ne_bytes(*it))))
}

impl Listener {
    /// Whether a process on this host listens there. No connection is made, so the service logs nothing.
    pub fn is_open(&self) -> bool {
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter();
        let mut tables = tables.filter_map(|path| std::fs::read_to_string(path).ok());
        let suffix = format!(":{:04X}", self.port);
        let except = Vec::from_iter(self.except.iter().map(|it| match it {
            IpAddr::V4(it) => as_listed(&it.octets()),
            IpAddr::V6(it) => as_listed(&it.octets()),
        }));
        let is_listener = |line: &str| {
            let mut columns = line.split_whitespace().skip(1).step_by(2);
            let address = columns.next().and_then(|local| local.strip_suffix(&suffix));
            address.is_some_and(|address| except.iter().all(|other| other != address))
                && columns.next() == Some(LISTEN)
        };
        tables.any(|table| table.lines().any(is_listener))
    }
}
