//! HAProxy and Memcached.

use std::fmt::Write as _;

use super::names::{CACHE, GALERA, PROXY};
use super::{File, database};
use crate::site::Site;

/// HAProxy's runtime API.
pub const ADMIN_SOCKET: &str = "/run/haproxy-admin.sock";

/// Connections that the proxy leaves for monitors and administrators.
const SPARE_CONNECTIONS: u64 = 10;

pub fn files(site: &Site, host: &str) -> [File; 2] {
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

defaults
        log global
        retries 3
        option redispatch 1
        timeout connect 2s
        timeout check 5s
        timeout client 90m
        timeout server 90m

# One server takes all connections, because concurrent writes on two servers cause certification conflicts.
listen {GALERA}
        bind {address}:3306 transparent
        mode tcp
        stick-table type ip size 1000
        stick on dst
        option httpchk
        option clitcpka
        maxconn {limit}
        default-server port 8000
"
    );
    for (index, host) in site.controllers().into_iter().enumerate() {
        let backup = if index == 0 { "" } else { " backup" };
        let _ = writeln!(
            text,
            "        server {host} {}:3306 check inter 1000 fastinter 500 rise 2 fall 2{backup} on-marked-down shutdown-sessions",
            site.address_of(host)
        );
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
