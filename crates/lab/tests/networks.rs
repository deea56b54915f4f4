//! Delays, losses and small packets on a link, and routed zones.

use quorate_lab::{Host, LAB_ADDRESS, Lab, LabOptions, Link, Saved, Wear, Zones};

fn lab(options: &LabOptions) -> Option<Lab> {
    match Lab::up(options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {}: {error}", options.name);
            None
        }
        other => Some(other.expect("the lab comes up")),
    }
}

/// The shortest round trip. A busy machine can only make it longer.
fn round_trip_ms(from: &Host, to: &str) -> Option<f64> {
    let report = from.run(["ping", "-c3", "-i0.1", "-W1", to]).ok()?;
    let times = report.rsplit_once(" = ").unwrap().1;
    Some(times.split('/').next().unwrap().parse().unwrap())
}

/// Whether so many bytes arrive over TCP, which hands the link much larger frames than its MTU.
fn transfers(from: &Host, to: &Host, bytes: usize) -> bool {
    let receive = "timeout 5 socat -u TCP-LISTEN:4000,reuseaddr - | wc -c";
    let send = format!(
        "head -c {bytes} /dev/zero | timeout 5 socat -u - TCP:{}:4000,retry=50,interval=0.05",
        to.name()
    );
    std::thread::scope(|scope| {
        scope.spawn(|| from.shell(&send));
        to.shell(receive).unwrap().trim() == bytes.to_string()
    })
}

#[test]
fn a_link_can_be_slow_lossy_or_drop_large_packets() {
    let Some(lab) = lab(&LabOptions::new("test-links", &["n1", "n2"])) else {
        return;
    };
    let (n1, n2) = (&lab.hosts()[0], &lab.hosts()[1]);
    let wear = |change: fn(&mut Wear)| {
        let mut wear = Wear::default();
        change(&mut wear);
        n2.wear(Link::Service, wear, wear).unwrap();
    };
    wear(|link| link.delay_ms = 20);
    assert!(round_trip_ms(n1, "n2") >= Some(40.0));
    assert!(transfers(n1, n2, 2_000_000));
    assert_eq!(lab.status().unwrap()[1].degraded, ["service"]);

    wear(|link| link.loss_percent = 30);
    let report = n1.run(["ping", "-q", "-c100", "-i0.005", "-W1", "n2"]);
    assert!(!report.unwrap().contains(" 100 received"));

    wear(|link| link.mtu = Some(1400));
    // The headers of IP and ICMP take 28 bytes.
    let ping = |bytes: &str| n1.run(["ping", "-c1", "-W2", "-Mdo", "-s", bytes, "n2"]);
    ping("1372").unwrap();
    ping("1373").unwrap_err();
    assert!(transfers(n1, n2, 1000) && !transfers(n1, n2, 100_000));
    n1.shell("ip link set service mtu 1400").unwrap();
    assert!(transfers(n1, n2, 100_000));

    n2.power_off().unwrap();
    lab.heal().unwrap();
    assert!(!n2.powered().unwrap(), "healing switches no host on");
    assert_eq!(lab.status().unwrap()[1].degraded, [""; 0]);
}

#[test]
fn zones_are_routed_delayed_isolated_and_saved() {
    let options = LabOptions {
        zones: Zones {
            of_hosts: vec![1, 1, 2],
            delay_ms: 15,
        },
        ..LabOptions::new("test-zones", &["a1", "a2", "b1"])
    };
    let Some(first) = lab(&options) else {
        return;
    };
    first.zones()[0].isolate().unwrap();
    let saved = Saved::create(&first, "test-zones", "").unwrap();
    drop(first);
    let lab = saved.restore(&LabOptions::new("test-zones", &[])).unwrap();
    std::fs::remove_dir_all(saved.directory()).unwrap();

    let [a1, a2, b1] = lab.hosts() else {
        panic!("the lab has three hosts");
    };
    assert_eq!(b1.address(Link::Service), "10.78.12.3");
    assert!(round_trip_ms(a1, "b1") >= Some(30.0));
    assert!(round_trip_ms(b1, LAB_ADDRESS) >= Some(15.0));
    assert!(transfers(a1, b1, 2_000_000));
    // An address does not follow its host into another subnet.
    let address = lab.zones()[0].address(100);
    let add = format!("ip address add {address}/32 dev service");
    b1.shell(&add).unwrap();
    assert_eq!(round_trip_ms(a1, &address), None);

    lab.zones()[0].isolate().unwrap();
    a2.power_reset().unwrap();
    a2.wait_ready().unwrap();
    assert!(round_trip_ms(a1, "a2").is_some());
    assert!(round_trip_ms(b1, LAB_ADDRESS).is_some());
    for outside in ["b1", LAB_ADDRESS] {
        assert_eq!(round_trip_ms(a2, outside), None);
    }
    lab.heal().unwrap();
    assert!(round_trip_ms(b1, "a2") >= Some(30.0));
}
