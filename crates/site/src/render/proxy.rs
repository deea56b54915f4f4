//! HAProxy and Memcached.

use std::fmt::Write as _;

use super::names::{CACHE, GALERA, PROXY};
use super::{File, database};
use crate::site::Site;

/// HAProxy's runtime API.
pub const ADMIN_SOCKET: &str = "/run/haproxy-admin.sock";

/// Keeps the route to the writer across a reload.
pub const STATE_FILE: &str = "/run/haproxy-galera.state";

const HOLD_FILE: &str = "/etc/haproxy/haproxy-hold.lua";
const HOLD: &str = include_str!("../../../../examples/galera/haproxy-hold.lua");

/// Connections that the proxy leaves for monitors and administrators.
const SPARE_CONNECTIONS: u64 = 10;

pub fn files(site: &Site, host: &str) -> [File; 3] {
    let table = site.distribution();
    let options = format!(
        "-U 0\n-m 64\n-l 127.0.0.1,{}\n-p 11211\n-c 4096\n",
        site.address_of(host)
    );
    let cache = match table.memcached_uses_variables {
        true => format!(
            "MEMCACHED_PARAMS=\"{}\"\nMEMCACHED_USER=memcached\nMEMCACHED_GROUP=memcached\n",
            options.trim_end().replace('\n', " ")
        ),
        false => format!("{options}-u memcache\n"),
    };
    [
        File::verbatim(HOLD_FILE, HOLD.to_owned()).restarting(PROXY),
        File::new("/etc/haproxy/haproxy.cfg", &haproxy(site)).restarting(PROXY),
        File::new(table.memcached_file, &cache).restarting(CACHE),
    ]
}

fn haproxy(site: &Site) -> String {
    let address = site.virtual_address();
    let limit = database::option(site, "max_connections").and_then(|n| n.parse::<u64>().ok());
    let limit = limit.unwrap_or(0).saturating_sub(SPARE_CONNECTIONS).max(1);
    let mut text = format!(
        "# HAProxy runs on every controller. `transparent` lets it listen before the address arrives.
global
        log /dev/log local0 notice
        user haproxy
        group haproxy
        maxconn 8192
        stats socket {ADMIN_SOCKET} mode 600 level admin
        lua-load {HOLD_FILE}
        server-state-file {STATE_FILE}

defaults
        log global
        retries 3
        option redispatch 1
        timeout connect 2s
        timeout check 5s
        timeout client 90m
        timeout server 90m

# The cluster enables the one server that is writable. New connections wait while the writer moves.
listen {GALERA}
        bind {address}:3306 transparent
        mode tcp
        option httpchk
        option clitcpka
        maxconn {limit}
        tcp-request inspect-delay 10s
        tcp-request content lua.hold {GALERA}
        load-server-state-from-file global
        default-server port 8000 check inter 1000 fastinter 500 downinter 500 rise 1 fall 2 on-marked-down shutdown-sessions
"
    );
    for host in site.controllers() {
        let address = site.address_of(host);
        let _ = writeln!(text, "        server {host} {address}:3306 disabled");
    }
    for recipe in site.running_services() {
        let (name, port) = (recipe.api_unit, recipe.port);
        let _ = write!(
            text,
            "\nlisten {name}
        bind {address}:{port} transparent
        mode http
        balance roundrobin
        option httpchk GET /
        option http-server-close
        timeout client 2m
        timeout server 2m
"
        );
        for host in site.controllers() {
            let _ = writeln!(
                text,
                "        server {host} {}:{port} check inter 2000 fastinter 500 rise 1 fall 2",
                site.address_of(host)
            );
        }
    }
    text
}
