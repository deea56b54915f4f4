//! The shell blocks of the README and the guides, run as they are written, on lab hosts.

mod slow {
    use std::path::Path;
    use std::process::Command;

    use quorate_e2e::Scenario;
    use quorate_e2e::cluster::Peer;
    use quorate_e2e::database;
    use quorate_e2e::scenario::mysql::{Fencing, MysqlScenario, SERVERS, configuration};
    use quorate_lab::{Host, Lab, LabOptions, Link};

    const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

    /// Takes the lab down even if the test fails.
    struct Down(&'static str);

    impl Drop for Down {
        fn drop(&mut self) {
            let _ = Lab::down(&quorate_lab::state_dir(), self.0);
        }
    }

    fn lab_up(options: &LabOptions) -> Option<Lab> {
        match Lab::up(options) {
            Err(error) if error.is_about_the_machine() => {
                eprintln!("SKIPPED: {error}");
                None
            }
            other => Some(other.expect("the lab starts")),
        }
    }

    /// The section of the quick start that has this heading.
    fn quick_start(heading: &str) -> &'static str {
        include_str!("../../../docs/guides/quick-start.md")
            .split("\n## ")
            .find(|section| section.lines().next() == Some(heading))
            .expect("the quick start has this section")
    }

    /// Runs the section's `quorate` lines in one shell and returns their output, or `None` if this machine cannot run a lab.
    fn run_lab_commands(section: &str, name: &'static str) -> Option<String> {
        let _down = Down(name);
        drop(lab_up(&LabOptions::new(name, &["alpha"]))?);
        let lines = section
            .lines()
            .filter_map(|line| line.strip_prefix("lab$ ").or(line.strip_prefix("    ")))
            .filter(|line| line.starts_with("quorate "));
        // A busy test machine does not keep its usual speed.
        let script = Vec::from_iter(lines)
            .join("\n")
            .replace("drill power-loss", "drill power-loss --budget 600");
        let programs = Path::new(PROGRAM).parent().unwrap().display();
        let output = Command::new("bash")
            .args(["-exo", "pipefail", "-c", &format!("exec 2>&1\n{script}")])
            .env(
                "PATH",
                format!("{programs}:{}", std::env::var("PATH").unwrap()),
            )
            .env("QUORATE_LAB", name)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        eprintln!("{text}");
        assert!(output.status.success());
        // A failed drill exits with an error, so this shows that one ran.
        assert!(text.contains("+ quorate --yes lab drill power-loss"));
        Some(text)
    }

    #[test]
    fn the_lab_cluster_works_by_copy_and_paste() {
        run_lab_commands(quick_start("Three nodes"), "test-readme-lab");
    }

    #[test]
    fn the_quick_start_works_by_copy_and_paste() {
        if let Some(text) = run_lab_commands(quick_start("Two nodes"), "test-quick-start") {
            let (_, explanation) = text.rsplit_once("quorate explain").unwrap();
            assert!(explanation.contains("target-role"), "{explanation}");
        }
    }

    /// Step 3 of the migration guide, which links to the commands instead of repeating them.
    fn form_cluster(first: &Host, second: &Host) {
        let [one, two] = [Link::Link1, Link::Link2].map(|link| first.address(link));
        let start = "systemctl enable --now quorate";
        first
            .shell(&format!(
                "quorate init --address {one} --address {two} && {start}"
            ))
            .unwrap();
        let token = first.shell("quorate token create").unwrap();
        second
            .shell(&format!(
                "echo {} | quorate join - && {start}",
                token.trim()
            ))
            .unwrap();
    }

    #[test]
    fn the_migration_guide_takes_over_from_pacemaker_without_a_restart() {
        if !Path::new("/usr/sbin/pacemakerd").exists() {
            eprintln!("SKIPPED: the peer is not installed");
            return;
        }
        let mut options = LabOptions::new("test-migration", &SERVERS);
        options.install = vec![("/usr/sbin/quorate".into(), PROGRAM.into())];
        let Some(lab) = lab_up(&options) else {
            return;
        };
        let servers = SERVERS.map(|name| lab.host(name).unwrap());
        database::prepare(&servers).unwrap();
        let text = configuration(&servers, Fencing::FenceIpmilan);
        let pacemaker = Peer::form(&lab, &SERVERS, 3000, &text).unwrap();
        MysqlScenario::start(&lab, &pacemaker)
            .unwrap()
            .settle()
            .unwrap();
        let processes = || servers.map(|host| host.process("mariadbd mysqld"));
        let before = processes();
        let active = before.iter().position(Option::is_some).unwrap();

        let mut commands = 0;
        for line in include_str!("../../../docs/guides/migrating.md").lines() {
            if line.starts_with("3. ") {
                form_cluster(servers[0], servers[1]);
            }
            let (hosts, command) = match line.trim().split_once("# ") {
                Some(("a", command)) => (&servers[..1], command),
                Some(("all", command)) => (&servers[..], command),
                _ => continue,
            };
            for host in hosts {
                // `--yes` answers the questions that a terminal would ask.
                let command = command.replace("quorate ", "quorate --yes ");
                let output = host.shell(&format!("cd /root; {command} 2>&1"));
                eprintln!("{}# {command}\n{}", host.name(), output.unwrap());
            }
            commands += 1;
        }
        assert!(commands > 10, "only {commands} commands were found");
        servers[0]
            .shell("quorate tool crm_resource --wait")
            .unwrap();
        assert_eq!(processes(), before, "the database was restarted");

        // Quorate now manages the database.
        let standby = format!(
            "quorate standby --yes {} && quorate tool crm_resource --wait",
            SERVERS[active]
        );
        servers[0].shell(&standby).unwrap();
        assert_eq!(
            processes().map(|id| id.is_some()),
            [active == 1, active == 0]
        );
    }
}
