//! Debian's database drivers, on the workstation.

use std::io::{BufRead, BufReader, Read};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use quorate_e2e::Workstation;
use quorate_lab::run::{command, run};
use quorate_lab::{LAB_ADDRESS, Lab, VIRTUAL_ADDRESS};
use quorate_testing::cargo::target;
use serde_json::Value;

const PACKAGES: [&str; 13] = [
    "default-jdk-headless",
    "golang-github-go-sql-driver-mysql-dev",
    "golang-go",
    "libmariadb-java",
    "mariadb-client",
    "nodejs",
    "php-cli",
    "php-mysql",
    "python3-django",
    "python3-mysqldb",
    "python3-pymysql",
    "ruby-activerecord",
    "ruby-mysql2",
];
const MYSQL2: &str = "mysql2@3.26.1";
const INSIDE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/assets/drivers/inside.sh");
/// The lines of `connect.sh`.
const DRIVERS: usize = 12;

/// An account and its password.
#[derive(Clone, Copy)]
pub struct Login {
    pub account: &'static str,
    pub password: &'static str,
}

/// One line of `connect.sh`.
struct Answer {
    driver: String,
    text: String,
}

pub struct Drivers {
    workstation: Workstation,
    root: PathBuf,
    cache: PathBuf,
}

impl Drivers {
    /// `hosts` is the text of their `/etc/hosts`.
    pub fn install(lab: &Lab, workstation: Workstation, hosts: &str) -> Self {
        let distribution = lab.distribution().unwrap().expect("the hosts are bare");
        let root = distribution.with_packages(&PACKAGES.map(String::from));
        let cache = std::path::absolute(target().join("drivers").join(MYSQL2)).unwrap();
        // npm writes this file when the installation is complete.
        if !cache.join("package-lock.json").exists() {
            let mut install = command(["npm", "install", "--ignore-scripts", "--no-audit", MYSQL2]);
            run(install.arg("--prefix").arg(&cache)).unwrap();
        }
        workstation.write("hosts", hosts).unwrap();
        Self {
            workstation,
            root: root.unwrap(),
            cache,
        }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self
            .workstation
            .command(["unshare", "--mount", "sh", INSIDE]);
        command.arg(&self.root).arg(&self.cache).args(words);
        command
    }

    /// What each driver gets with an account's files in a directory of `render --client`.
    fn answers(&self, directory: &str, account: &str) -> Vec<Answer> {
        let words = ["sh", "/srv/drivers/connect.sh", directory, account];
        let text = run(&mut self.command(&words)).unwrap();
        eprintln!("with the settings in {directory}:\n{text}");
        assert_eq!(text.lines().count(), DRIVERS);
        let answers = text.lines().filter_map(|line| line.split_once(": "));
        Vec::from_iter(answers.map(|(driver, text)| Answer {
            driver: driver.to_owned(),
            text: text.to_owned(),
        }))
    }

    /// The drivers that do not connect with TLS. The account's database has its name.
    pub fn failing(&self, directory: &str, account: &str) -> Vec<String> {
        let expected = format!("{account} {account} TLS");
        let answers = self.answers(directory, account).into_iter();
        Vec::from_iter(
            answers.filter_map(|answer| (answer.text != expected).then_some(answer.driver)),
        )
    }

    pub fn all_connect(&self, directory: &str, account: &str) {
        assert_eq!(self.failing(directory, account), [""; 0]);
    }

    /// The drivers have no common code for this error.
    pub fn all_reject_the_certificate(&self, directory: &str, account: &str) {
        for answer in self.answers(directory, account) {
            let error = answer
                .text
                .strip_prefix("failed: ")
                .expect(&answer.text)
                .to_lowercase();
            assert!(error.contains("cert") || error.contains("ssl"), "{error}");
        }
    }

    fn clear(&self, words: &[&str]) -> Command {
        self.command(&[&["python3", "/srv/drivers/clear.py"], words].concat())
    }

    /// Whether a login without TLS is admitted. Any error but the refusal for lack of TLS fails the test.
    pub fn admits(&self, source: &str, port: &str, login: Login) -> bool {
        let Login { account, password } = login;
        let words = ["once", source, VIRTUAL_ADDRESS, port, account, password];
        is_admitted(&run(&mut self.clear(&words)).unwrap())
    }

    /// The same for a change of the account in an open session.
    pub fn admits_change(&self, from: Login, to: Login) -> bool {
        let logins = [from.account, from.password, to.account, to.password];
        let words = [&["change", VIRTUAL_ADDRESS], &logins[..]].concat();
        is_admitted(&run(&mut self.clear(&words)).unwrap())
    }

    /// Tries a login without TLS again and again during `work`.
    pub fn never_admits(&self, login: Login, work: impl FnOnce()) {
        let Login { account, password } = login;
        let mut command = self.clear(&[
            "repeat",
            LAB_ADDRESS,
            VIRTUAL_ADDRESS,
            "3306",
            account,
            password,
        ]);
        let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let (mut output, mut text) = (BufReader::new(child.stdout.take().unwrap()), String::new());
        output.read_line(&mut String::new()).unwrap();
        work();
        drop(child.stdin.take());
        output.read_to_string(&mut text).unwrap();
        assert!(child.wait().unwrap().success());
        let results: Value = serde_json::from_str(&text).unwrap();
        eprintln!("logins of {account} without TLS: {results}");
        assert!(results["admitted"].is_null());
        assert!(REFUSALS.iter().any(|number| results[number].is_u64()));
    }
}

/// MariaDB 10.11 answers with the second, as it does to a wrong password.
const REFUSALS: [&str; 2] = ["3159", "1045"];

fn is_admitted(answer: &str) -> bool {
    let answer = answer.trim();
    assert!(
        answer == "admitted" || REFUSALS.contains(&answer),
        "{answer}"
    );
    answer == "admitted"
}
