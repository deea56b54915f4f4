//! The judge's applications on a single MariaDB server: each way to reach a database, and the checks of its certificate.

use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use quorate_e2e::applications::{Account, Address, Application, Deployment, Endpoint};
use quorate_lab::run::{command, run};
use quorate_lab::{LAB_ADDRESS, Lab, LabOptions, STRANGER_ADDRESS};

use crate::common;

const PORT: u16 = 3307;
const PASSWORD: &str = "a&b c";

/// The certificate has only the address `$1`. The CA `other.pem` has signed nothing.
const PREPARE: &str = r#"
    new_key='-newkey rsa:2048 -nodes'
    for ca in ca other; do openssl req -x509 $new_key -subj "/CN=$ca" -keyout $ca.key -out $ca.pem; done
    openssl req -x509 $new_key -subj /CN=server -CA ca.pem -CAkey ca.key -keyout server.key -out server.pem \
        -addext basicConstraints=CA:FALSE -addext "subjectAltName=IP:$1"
    mariadb-install-db --no-defaults --datadir="$PWD/data" --skip-test-db --innodb-log-file-size=8M"#;

/// A server in the lab's network namespace.
struct Server {
    directory: PathBuf,
    process: Child,
}

impl Server {
    fn start(lab: &Lab) -> Self {
        let directory = lab.dir().join("server");
        std::fs::create_dir(&directory).unwrap();
        run(command(["sh", "-ec", PREPARE, "sh", LAB_ADDRESS]).current_dir(&directory)).unwrap();
        let file = |option: &str, name: &str| format!("--{option}={}/{name}", directory.display());
        let process = Command::new("nsenter")
            .arg(format!("--net={}", lab.namespace_file().display()))
            .args(["/usr/sbin/mariadbd", "--no-defaults", "--user=root"])
            .args(["--skip-name-resolve", "--innodb-log-file-size=8M"])
            .arg(format!("--port={PORT}"))
            .args([file("datadir", "data"), file("socket", "socket")])
            .args([
                file("ssl-cert", "server.pem"),
                file("ssl-key", "server.key"),
            ])
            .arg("--log-warnings=0")
            .spawn()
            .unwrap();
        let server = Self { directory, process };
        let is_up = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(100));
            server.client("DO 1").output().unwrap().status.success()
        });
        assert!(is_up, "the server did not start");
        server
    }

    fn client(&self, statements: &str) -> Command {
        let mut client = command(["mariadb", "--no-defaults", "-e", statements, "--socket"]);
        client.arg(self.directory.join("socket"));
        client
    }

    fn add_account(&self, application: Application) -> Account {
        let name = application.name();
        run(&mut self.client(&format!(
            "CREATE DATABASE {name}; GRANT ALL ON {name}.* TO {name} IDENTIFIED BY '{PASSWORD}'"
        )))
        .unwrap();
        Account {
            application,
            password: PASSWORD.to_owned(),
        }
    }

    fn tcp(&self, host: &str, trusted: Option<&str>) -> Endpoint {
        Endpoint {
            address: Address::Tcp {
                host: host.to_owned(),
                port: PORT,
            },
            trusted: trusted.map(|name| self.directory.join(name)),
        }
    }

    fn socket(&self) -> Endpoint {
        Endpoint {
            address: Address::Socket(self.directory.join("socket")),
            trusted: None,
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn each_application_follows_its_endpoint_and_verifies_the_certificate() {
    let Some(lab) = common::or_skip(Lab::up(&LabOptions::new("test-applications", &["idle"])))
    else {
        return;
    };
    let server = Server::start(&lab);
    for application in Application::ALL {
        let account = server.add_account(application);
        let mut deployment = Deployment::install(&lab, &account, &server.socket()).unwrap();
        let mut numbers = 1..;
        let mut is_served = |endpoint: Endpoint| {
            deployment.restart(&endpoint).unwrap();
            let result = deployment.visitor().write(numbers.next().unwrap());
            eprintln!("{} with {endpoint:?}: {result:?}", application.name());
            result.is_ok()
        };
        assert!(is_served(server.socket()));
        assert!(is_served(server.tcp("127.0.0.1", None)));
        assert!(!is_served(server.tcp(LAB_ADDRESS, Some("other.pem"))));
        // mysql2 cannot compare an IP address with a certificate.
        if application != Application::Mysql2 {
            assert!(!is_served(server.tcp(STRANGER_ADDRESS, Some("ca.pem"))));
        }
        assert!(is_served(server.tcp(LAB_ADDRESS, Some("ca.pem"))));
    }
}
