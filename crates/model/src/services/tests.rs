use super::*;
use crate::diag::{Code, Source, render_all};

fn report(name: &str, text: &str, surroundings: &Surroundings) -> String {
    let kind = Kind::of(name).expect("a known kind");
    report_on(file(name, text, kind), surroundings)
}

fn report_on(file: File<'_>, surroundings: &Surroundings) -> String {
    let (name, text) = (file.name, file.text);
    render_all(&check(file, surroundings), Source { name, text }, false)
}

fn file<'a>(name: &'a str, text: &'a str, kind: Kind) -> File<'a> {
    File {
        name,
        text,
        kind,
        readers: Readers::default(),
    }
}

fn controllers() -> Surroundings {
    Surroundings {
        nodes: vec!["controller01".into(), "controller02".into()],
        max_connections: Some(2048),
        ..Surroundings::default()
    }
}

/// Files of several services often lie in one folder, which is named after one of them.
#[test]
fn a_files_own_name_says_what_it_is_for() {
    for (path, kind) in [
        ("openstack/haproxy.cfg", Some(Kind::Haproxy)),
        ("rabbitmq-galera/75-galera-custom.cnf", Some(Kind::MyCnf)),
        ("/etc/rabbitmq/policy.sh", Some(Kind::Rabbitmq)),
        ("/etc/nova/nova.conf", Some(Kind::OpenStack)),
        ("/etc/nova/conf.d/cache.conf", Some(Kind::OpenStack)),
        ("/var/log/mysql/error.log", Some(Kind::DatabaseLog)),
        ("/var/log/rabbitmq/rabbit.log", None),
        ("/etc/ssl/openssl.cnf", None),
        ("notes.txt", None),
    ] {
        assert_eq!(Kind::of(path), kind, "{path}");
    }
    assert_eq!(
        Kind::of_text("[client]\nx=1\n[mysqld]\n"),
        Some(Kind::MyCnf)
    );
    assert_eq!(Kind::of_text("primitive a Dummy\n"), None);
    let policy = include_str!("../../../../examples/rabbitmq/ocf-promote");
    assert_eq!(Kind::of_text(policy), Some(Kind::Rabbitmq));
    let account = include_str!("../../../../examples/galera/clustercheck.default");
    assert_eq!(Kind::of_text(account), Some(Kind::Account));
    assert!(Kind::of_service("rabbitmq/haproxy.cfg"));
    assert!(!Kind::of_service("examples/rabbitmq/rabbitmq.crm"));
}

const HAPROXY: &str = "\
listen galera
        mode tcp
        stick-table type ip size 1000
        stick on dst
        option httpchk
        maxconn 2048
        default-server port 8000
        server controller01 check inter 2000 rise 5 fall 2 backup on-marked-down shutdown-sessions
        server controller02 10.0.0.2:3306 inter 2000 backup
";

#[test]
fn a_load_balancer_with_many_faults() {
    insta::assert_snapshot!(report("haproxy.cfg", HAPROXY, &controllers()));
}

const MY_CNF: &str = "\
[mysqld]
innodb_log_file_size = 64M
innodb_log_file_size = 64M
innodb_flush_log_at_trx_commit = 0
wsrep_on = ON
wsrep_provider = /usr/lib64/galera-3/
wsrep_cluster_address = \"gcomm://controller01,controller03\"
wsrep_provider_options = \"gmcast.listen_addr = tcp://; \\
gcs.fc_limit = 5; gcs.fc_factor = 0.8;\"
binlog_format = ROW
innodb_autoinc_lock_mode = 1
bind-address           =
";

#[test]
fn a_database_with_many_faults() {
    insta::assert_snapshot!(report("/etc/mysql/my.cnf", MY_CNF, &controllers()));
}

#[test]
fn a_bootstrap_address_that_was_left_behind() {
    let text = "[mysqld]\nwsrep_cluster_address = \"gcomm://\"\n";
    let found = report("my.cnf", text, &controllers());
    assert!(found.contains("error[galera-bootstrap-left]"), "{found}");
}

/// The arbitrator's name for the group and its timers are the servers', or it is no member.
#[test]
fn an_arbitrator_that_does_not_fit() {
    let text = "primitive garbd ocf:heartbeat:garbd params wsrep_cluster_name=galera options=\"'evs.suspect_timeout=PT3S'\"\n";
    let (document, _) = crate::crm::parse(text);
    let surroundings = Surroundings::gather(document.configuration(), &[]);
    let options = "wsrep_provider_options = \"evs.suspect_timeout = PT3S\"\n";
    let fits = format!("[mysqld]\nwsrep_cluster_name = galera\n{options}");
    let found = report("my.cnf", &fits, &surroundings);
    assert!(found.contains("0 errors, 0 warnings"), "{found}");
    let not = fits.replace("= galera", "= wiki").replace("PT3S", "PT2S");
    insta::assert_snapshot!(report("my.cnf", &not, &surroundings));
}

#[test]
fn brokers_that_an_upgrade_would_surprise() {
    let text = "rabbitmqctl set_policy ha-queues '.*' '{\"ha-mode\": \"exactly\"}'\nrabbitmqctl add_user openstack secret\n";
    insta::assert_snapshot!(report("rabbitmq/setup.sh", text, &Surroundings::default()));
}

#[test]
fn passwords_in_clear_text() {
    let nothing = Surroundings::default();
    let my_cnf = "[client]\nuser = monitoring\npassword = \"secret\"\n[mysqld]\nwsrep_sst_auth = sst:secret\n";
    let closed = file("my.cnf", my_cnf, Kind::MyCnf);
    let said = report_on(closed, &nothing);
    assert!(said.contains("0 errors, 0 warnings"), "{said}");
    let readers = Readers::Everybody;
    let mut said = report_on(File { readers, ..closed }, &nothing);
    let haproxy = "userlist people\n  user root insecure-password secret\n  user joe password $6$hash\n\
                   listen stats\n  bind 10.0.0.1:9000\n  stats auth \"admin:a secret\" # why\n  stats auth \"op:$PASS\"\n";
    said += &report("haproxy.cfg", haproxy, &nothing);
    let rabbitmq = "default_user = openstack\ndefault_pass = secret # the first\n";
    said += &report("rabbitmq.conf", rabbitmq, &nothing);
    insta::assert_snapshot!(said);
    let account = "MYSQL_USERNAME=monitoring\nMYSQL_PASSWORD='secret'\n";
    let closed = file("/etc/default/clustercheck", account, Kind::Account);
    assert!(check(closed, &nothing).is_empty());
    let found = check(File { readers, ..closed }, &nothing);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0].code, Code::PasswordInClear);
    let elsewhere = "default_pass = $(PASSWORD)\ndefault_pass = encrypted:abc\n";
    let said = report("rabbitmq.conf", elsewhere, &nothing);
    assert!(said.contains("0 errors, 0 warnings"), "{said}");
}

#[test]
fn flow_control_that_galera_refuses() {
    let text =
        "[mysqld]\nwsrep_provider_options = \"gcs.fc_factor = 1.5; evs.suspect_timeout = PT5S\"\n";
    insta::assert_snapshot!(report("my.cnf", text, &controllers()));
}

#[test]
fn a_promotion_that_would_cut_a_transfer_off() {
    let log = "\
2026-11-22  5:48:10 2 [Note] WSREP: ####### IST uuid:00000000-0000-0000-0000-000000000000 f: 0, l: 2836, STRv: 3
2026-11-22  5:53:14 2 [Note] WSREP: Installed new state from SST: b56129c8-fa95-11f1-9c13-2241b3160f8e:3447
";
    let text = "primitive db galera params log=/var/log/db/server.log op promote interval=0 timeout=600s\n";
    let (document, _) = crate::crm::parse(text);
    let surroundings = Surroundings::gather(document.configuration(), &[]);
    let unsaid = |text: &str| promote_timeout_ms(crate::crm::parse(text).0.configuration());
    assert_eq!(
        unsaid("primitive db galera\nop_defaults timeout=90s\n"),
        Some(90_000)
    );
    assert_eq!(
        unsaid("primitive db galera op promote interval=0\n"),
        Some(20_000)
    );
    assert_eq!(unsaid("primitive db mysql\n"), None);
    let (kind, name) = &files_on_hosts(document.configuration())[1];
    // As long as a log becomes: nothing of it may be lost.
    let long = format!("{}{log}", "\n".repeat(FILE_BYTES_MAX));
    let found = check(file(name, &long, *kind), &surroundings);
    assert_eq!(found.len(), 1, "{found:?}");
    insta::assert_snapshot!(report_on(file(name, log, *kind), &surroundings));
}

#[test]
fn limits_come_from_the_database_file() {
    let limit = |text| {
        let file = file("my.cnf", text, Kind::MyCnf);
        Surroundings::gather(&Configuration::default(), &[file]).max_connections
    };
    assert_eq!(limit("[mysqld]\nmax-connections = 100\n"), Some(100));
    assert_eq!(limit("[mysqld]\nport = 3306\n"), Some(MAX_CONNECTIONS));
    assert_eq!(limit("[client]\nuser = monitoring\n"), None);
}

/// A frontend decides what its backend gets, wherever that stands.
#[test]
fn connections_through_a_frontend() {
    let gathered = Surroundings {
        max_connections: Some(100),
        ..Surroundings::default()
    };
    let found = |frontend: &str, server: &str| {
        let text = format!(
            "global\n  maxconn 4000\nfrontend clients\n  mode tcp\n  bind 10.0.0.1:3307\n  default_backend galera\n{frontend}\
             frontend web\n  bind 10.0.0.1:80\n  default_backend pages\n\
             backend galera\n  mode tcp\n  server a 10.0.0.2:3306 check on-marked-down shutdown-sessions {server}\n\
             backend pages\n  server w 10.0.0.2:80 check\n"
        );
        let found = check(file("haproxy.cfg", &text, Kind::Haproxy), &gathered);
        let limits = found.iter().filter(|d| d.code == Code::ConnectionLimits);
        limits.map(|d| d.message.clone()).collect::<Vec<_>>()
    };
    let says = |many: &str| {
        vec![format!(
            "'clients' allows {many} connections, but the database accepts 100"
        )]
    };
    assert_eq!(found("", ""), says("4000"));
    assert_eq!(found("  maxconn 300\n", ""), says("300"));
    assert!(found("  maxconn 90\n", "").is_empty());
    assert!(found("", "maxconn 80").is_empty());
}

/// The limit that counts is the server's own, then the proxy's, then what it inherits.
#[test]
fn connections_that_the_database_does_not_take() {
    let gathered = Surroundings {
        max_connections: Some(100),
        ..Surroundings::default()
    };
    let found = |global: &str, proxy: &str, server: &str| {
        let text = format!(
            "global\n  maxconn 4000\ndefaults\n  mode tcp\n{global}listen db\n  bind 10.0.0.1:3306\n{proxy}  \
             server a 10.0.0.2:3306 check on-marked-down shutdown-sessions {server}\n\
             listen web\n  mode http\n  bind 10.0.0.1:80\n  maxconn 9000\n  server w 10.0.0.2:80 check\n"
        );
        let found = check(file("haproxy.cfg", &text, Kind::Haproxy), &gathered);
        let limits = found.iter().filter(|d| d.code == Code::ConnectionLimits);
        limits.map(|d| d.message.clone()).collect::<Vec<_>>()
    };
    let passes = |many: &str| {
        vec![format!(
            "'db' allows {many} connections, but the database accepts 100"
        )]
    };
    assert_eq!(found("", "", ""), passes("4000"));
    assert_eq!(found("  maxconn 300\n", "", ""), passes("300"));
    assert_eq!(
        found("  maxconn 300\n", "  maxconn 200\n", ""),
        passes("200")
    );
    assert!(found("  maxconn 300\n", "  maxconn 90\n", "").is_empty());
    assert!(found("", "  default-server maxconn 50\n", "").is_empty());
    assert_eq!(
        found(
            "",
            "  maxconn 50\n  default-server maxconn 50\n",
            "maxconn 100"
        ),
        passes("100")
    );
}

/// Defaults are values, too: the arbitrator with shorter timers than the servers leaves them behind.
#[test]
fn what_no_option_file_says() {
    let text = "primitive garbd ocf:heartbeat:garbd params wsrep_cluster_name=galera options=\"'evs.suspect_timeout=PT2S'\"\n";
    let (document, _) = crate::crm::parse(text);
    let one = "[mysqld]\nwsrep_on = ON\nwsrep_provider = /usr/lib/galera/libgalera_smm.so\n";
    let other = "[mysqld]\nwsrep_provider_options = \"evs.suspect_timeout = PT2S\"\nwsrep_cluster_address = \"gcomm://a,b\"\n";
    let said = |files: &[File<'_>]| {
        let surroundings = Surroundings::gather(document.configuration(), files);
        report_on(files[0], &surroundings)
    };
    let (one, other) = (
        file("my.cnf", one, Kind::MyCnf),
        file("2.cnf", other, Kind::MyCnf),
    );
    assert!(said(&[one, other]).contains("0 errors, 0 warnings"));
    insta::assert_snapshot!(said(&[one]));
}

/// What the document ended up with, and the two variants that it rejected.
#[test]
fn caches_as_they_were_tried() {
    let nothing = Surroundings::default();
    let good = report(
        "nova.conf",
        "[cache]\nmemcached_servers = localhost:11211\n",
        &nothing,
    );
    assert!(good.contains("0 errors, 0 warnings"), "{good}");
    let daemon = "-d\n-U 0\n-m 64\n-l 127.0.0.1,10.0.0.7\n-p 11211\n-c 4096\n";
    let good = report("/etc/memcached.conf", daemon, &nothing);
    assert!(good.contains("0 errors, 0 warnings"), "{good}");
    let sysconfig = "MEMCACHED_PARAMS=\"-U 0 -m 64 -l 127.0.0.1,10.0.0.7 -p 11211 -c 4096\"\n";
    let good = report("/etc/sysconfig/memcached", sysconfig, &nothing);
    assert!(good.contains("0 errors, 0 warnings"), "{good}");
    let tried = "memcached_servers = controller01:11211,controller02:11211\n# or\nmemcached_servers = controller:11211\n\
                 transport_url = rabbit://openstack:secret@controller01:5672,openstack:secret@controller02:5672/openstack\n";
    let name = "/etc/nova/nova.conf.d/100-custom.conf";
    let open_to_all = File {
        readers: Readers::Everybody,
        ..file(name, tried, Kind::OpenStack)
    };
    insta::assert_snapshot!(report_on(open_to_all, &nothing));
    let open = "-l 0.0.0.0\n-U 11211\n";
    insta::assert_snapshot!(report("memcached.conf", open, &nothing));
}

proptest::proptest! {
    #[test]
    fn no_text_panics(text in "(?s).{0,300}") {
        for kind in [Kind::MyCnf, Kind::Haproxy, Kind::Rabbitmq] {
            let _ = check(file("x", &text, kind), &controllers());
        }
    }

    #[test]
    fn no_options_panic(text in "wsrep_provider_options ?= ?\"?[a-z.;= \\\\\n\"é]{0,60}\n(server|listen|bind)?[ a-z]{0,20}") {
        for kind in [Kind::MyCnf, Kind::Haproxy, Kind::Rabbitmq] {
            let _ = check(file("x", &text, kind), &controllers());
        }
    }
}

/// The servers' command line counts before the arbitrator's options, and files are read as the server reads them.
#[test]
fn how_long_galera_needs_to_miss_a_server() {
    let configured = |text: &str| {
        let (document, _) = crate::crm::parse(text);
        let configuration = document.configuration();
        let own = suspect_timeout_of_servers_ms(configuration);
        (own, suspect_timeout_of_arbitrator_ms(configuration))
    };
    let garbd =
        "primitive garbd ocf:heartbeat:garbd params options=\"'evs.suspect_timeout=PT3S'\"\n";
    assert_eq!(configured(garbd), (None, Some(3_000)));
    let galera = "primitive db ocf:heartbeat:galera params \
        additional_parameters=\"--skip-x --wsrep_provider_options=gcs.fc_limit=16;evs.suspect_timeout=PT1.5S --y=1\"\n";
    assert_eq!(
        configured(&format!("{garbd}{galera}")),
        (Some(1_500), Some(3_000))
    );
    assert_eq!(
        configured("primitive db ocf:heartbeat:galera params config=/etc/db.cnf\n"),
        (None, None)
    );

    let files = |texts: &[&str]| {
        let texts: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
        suspect_timeout_in_files_ms(&texts)
    };
    let provider = "[mysqld]\nwsrep_provider = /usr/lib/galera/libgalera_smm.so\n";
    let short =
        "[mysqld]\nwsrep-provider-options = \"gcs.fc_limit = 16; evs.suspect_timeout = PT2S\"\n";
    assert_eq!(files(&["[mysqld]\nport = 3306\n"]), None);
    assert_eq!(files(&[provider]), Some(SUSPECT_TIMEOUT_MS));
    assert_eq!(files(&[short, provider]), Some(2_000));
    let last = "[galera]\nwsrep_provider_options = \"gcs.fc_limit = 16\"\n";
    assert_eq!(
        files(&[provider, short, last]),
        Some(SUSPECT_TIMEOUT_MS),
        "the last value replaces the whole of the one before"
    );
}

/// Whoever leaves out one of two lines has a load balancer that believes every open port, or no server at all.
#[test]
fn a_database_is_asked_by_who_can_answer() {
    let text = include_str!("../../../../examples/galera/haproxy.cfg");
    let said = |text: &str| report("haproxy.cfg", text, &controllers());
    assert!(!said(text).contains("database-check"));
    for (line, expected) in [
        (
            "option httpchk",
            "does not test whether the databases can serve",
        ),
        ("default-server port 8000", "on the database port"),
    ] {
        assert!(text.contains(line));
        let said = said(&text.replace(line, ""));
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn who_answers_otherwise_is_asked_as_well() {
    let proxy = |lines: &str, option: &str| {
        format!(
            "listen mysql\n  bind 10.0.0.1:80\n{lines}  server a 10.0.0.2:9104 check {option}\n  server b 10.0.0.3:9104 check {option} backup\n"
        )
    };
    for text in [
        proxy("  mode http\n  option httpchk\n", ""),
        proxy(
            "  mode tcp\n  option httpchk\n  http-check connect port 9200\n",
            "",
        ),
        proxy("  mode tcp\n", "agent-check agent-port 9200"),
    ] {
        let said = report("haproxy.cfg", &text, &controllers());
        assert!(!said.contains("database-check"), "{said}");
    }
}
