//! The kernel's guard, in a network namespace of its own.

use std::net::{IpAddr, UdpSocket};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use quorate_core::api::guard::Guard;
use quorate_node::clock;
use quorate_node::guard::Tables;

const INSIDE: &str = "QUORATE_TEST_NAMESPACE";

fn works(address: &IpAddr) -> bool {
    let socket = UdpSocket::bind((*address, 0)).unwrap();
    socket.send_to(b"x", socket.local_addr().unwrap()).is_ok()
}

#[test]
fn an_address_works_only_until_its_lease_ends() {
    if std::env::var_os(INSIDE).is_none() {
        let namespace = || {
            let mut command = Command::new("unshare");
            command
                .args([
                    "--net",
                    "sh",
                    "-c",
                    r#"ip link set lo up && exec "$@""#,
                    "sh",
                ])
                .env(INSIDE, "1");
            command
        };
        if !namespace()
            .args(["nft", "list", "ruleset"])
            .status()
            .is_ok_and(|it| it.success())
        {
            return quorate_testing::skip("this test needs root, network namespaces and nftables");
        }
        return assert!(
            namespace()
                .arg(std::env::current_exe().unwrap())
                .arg("guard::")
                .status()
                .unwrap()
                .success()
        );
    }
    let addresses = ["127.0.0.2", "::1"].map(|it| it.parse::<IpAddr>().unwrap());
    let working = || addresses.each_ref().map(works);
    let lease = |ms| Guard {
        addresses: addresses.into(),
        held: addresses.into(),
        until: clock::mono().plus(ms),
        ..Guard::default()
    };
    let mut tables = Tables::default();
    tables.write(&lease(600_000)).unwrap();
    assert_eq!(working(), [true; 2]);
    tables.write(&lease(200)).unwrap();
    sleep(Duration::from_millis(200));
    assert_eq!(working(), [false; 2]);

    tables
        .renew(&lease(600_000), || sleep(Duration::from_millis(100)))
        .unwrap_err();
    assert_eq!(
        working(),
        [false; 2],
        "a renewal that was delayed has no effect"
    );

    for command in ["flush ruleset", "flush table inet quorate_lease"] {
        assert!(Command::new("nft").arg(command).status().unwrap().success());
        assert_eq!(working(), [true; 2]);
        sleep(Duration::from_secs(1));
        tables.write(&lease(0)).unwrap();
        assert_eq!(working(), [false; 2], "after `nft {command}`");
    }
    tables.write(&Guard::default()).unwrap();
    assert_eq!(working(), [true; 2]);

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let connects = || {
        std::net::TcpStream::connect_timeout(&address, Duration::from_secs(5))
            .map(drop)
            .map_err(|error| error.kind())
    };
    let port = |ms| Guard {
        ports: [address.port()].into(),
        held_ports: [address.port()].into(),
        until: clock::mono().plus(ms),
        ..Guard::default()
    };
    tables.write(&port(600_000)).unwrap();
    assert_eq!(connects(), Ok(()));
    tables.write(&port(200)).unwrap();
    sleep(Duration::from_millis(200));
    assert_eq!(connects(), Err(std::io::ErrorKind::ConnectionRefused));
}
