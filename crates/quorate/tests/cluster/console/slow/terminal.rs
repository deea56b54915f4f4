//! `quorate top` and the completions, in tmux at 80x24.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::console::can_run;
use crate::cluster::console::{MARKUP, SECRET, cluster, eventually};
use crate::cluster::daemons::{Node, state_of, where_is};

const TMUX: &str = "/usr/bin/tmux";

/// A tmux server of the test's own.
struct Terminal(PathBuf);

impl Terminal {
    fn open(node: &Node, name: &str, line: &str) -> Self {
        let terminal = Self(node.root.join(name));
        let programs = Path::new(env!("CARGO_BIN_EXE_quorate"))
            .parent()
            .unwrap()
            .display();
        let root = node.root.display();
        let line = format!(
            "cd {root}; export HOME={root} LANG=C.UTF-8 NO_COLOR=1 PATH={programs}:$PATH QUORATE_SOCKET={root}/run/socket; {line}"
        );
        terminal.tmux(&[
            "new-session",
            "-d",
            "-x",
            "80",
            "-y",
            "24",
            "sh",
            "-c",
            &line,
        ]);
        terminal
    }

    fn tmux(&self, words: &[&str]) -> String {
        let output = Command::new(TMUX)
            .args(["-u", "-f", "/dev/null", "-S"])
            .arg(&self.0)
            .args(words)
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }

    fn press(&self, keys: &[&str]) {
        self.tmux(&[&["send-keys"], keys].concat());
    }

    #[track_caller]
    fn sees(&self, text: &str) -> String {
        let screen = eventually(
            || self.tmux(&["capture-pane", "-p"]),
            |screen| screen.contains(text),
        );
        eprintln!("{screen}");
        screen
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.tmux(&["kill-server"]);
    }
}

#[test]
fn top_explains_acts_and_follows_a_failover_without_colour() {
    if !can_run(&[TMUX]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    assert_eq!(nodes[2].quorate(&["top"]).status.code(), Some(2));
    let terminal = Terminal::open(&nodes[2], "top", "quorate top; echo exit=$?; read line");
    terminal.sees("Running");
    terminal.press(&["Down", "e"]);
    terminal.sees("prefer-n1");
    terminal.press(&["q", "m", "2"]);
    terminal.sees("mysql moves from n1 to n2");
    terminal.press(&["n"]);
    terminal.sees("e explain");
    assert_eq!(nodes[2].status().unwrap()["moves"], serde_json::json!([]));
    terminal.press(&["m", "2"]);
    terminal.sees("y yes");
    terminal.press(&["y"]);
    nodes[2].until("the move", |status| {
        where_is(status, "address").as_deref() == Some("n2")
    });

    fs::write(root.path().join("backups.fail"), "").unwrap();
    terminal.press(&["q", "/back", "Enter"]);
    terminal.sees("! backups");
    terminal.press(&["o"]);
    assert!(!terminal.sees("[2Jlogin").contains(SECRET));
    terminal.press(&["q", "a"]);
    terminal.sees(&MARKUP[..4]);
    terminal.press(&["0"]);
    terminal.sees("Clear the failures of backups");
    for (key, effect, result) in [
        ("S", "backups stops", "Stopped"),
        ("s", "backups starts", "Running"),
    ] {
        terminal.press(&["q", key]);
        terminal.sees(effect);
        terminal.press(&["y"]);
        terminal.sees("Done");
        terminal.press(&["q"]);
        terminal.sees(result);
        terminal.press(&["Enter"]);
        terminal.sees("Parameters");
    }
    terminal.press(&["q", "h"]);
    terminal.sees("backups stopped on");
    terminal.press(&["q", "/", "Escape"]);

    nodes[1].kill();
    terminal.sees("the start of mysql");
    let styled = terminal.tmux(&["capture-pane", "-p", "-e"]);
    assert!(
        (1..=8).all(|colour| !styled.contains(&format!("\x1b[3{colour}"))),
        "{styled:?}"
    );
    nodes[0].kill();
    terminal.sees("NO QUORUM");
    nodes[2].signal("-STOP");
    terminal.sees("NOT LIVE");
    terminal.press(&["q"]);
    terminal.sees("exit=0");
    nodes[2].signal("-CONT");
}

#[test]
fn top_and_the_command_line_ask_again_if_the_effect_has_changed() {
    if !can_run(&[TMUX]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    let top = Terminal::open(&nodes[2], "top", "quorate top");
    top.sees("Running");
    top.press(&["Tab", "s"]);
    top.sees("mysql moves from n1");
    let shells = ["fence n1", "stop mysql"].map(|command| {
        let line = format!("quorate {command}; echo exit=$?; read line");
        let shell = Terminal::open(&nodes[2], &command[..4], &line);
        shell.sees("(yes/no)");
        shell
    });
    nodes[2].good(&["move", "database", "n2"]);
    nodes[2].until("the move", |status| {
        where_is(status, "address").as_deref() == Some("n2")
    });
    top.press(&["y"]);
    top.sees("the effect has changed");
    for shell in shells {
        shell.press(&["yes", "Enter"]);
        shell.sees("the effect has changed");
        shell.press(&["no", "Enter"]);
        shell.sees("nothing was done");
    }
    let status = nodes[2].status().unwrap();
    assert_eq!(state_of(&status, "n1"), "online");
    assert_eq!(where_is(&status, "mysql").as_deref(), Some("n2"));
    top.press(&["y"]);
    nodes[2].until("standby", |status| state_of(status, "n1") == "standby");
}

#[test]
fn three_shells_complete_commands_and_the_names_of_the_cluster() {
    if !can_run(&[TMUX, "/usr/bin/zsh", "/usr/bin/fish"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = cluster(root.path(), &["n1"]).remove(0);
    for (shell, line) in [
        (
            "bash",
            "(quorate completions bash; echo 'PS1=ready:') >.bashrc; bash",
        ),
        (
            "zsh",
            "quorate completions zsh >_quorate; echo 'fpath+=~; autoload compinit; compinit -u; PS1=ready:' >.zshrc; zsh",
        ),
        (
            "fish",
            "fish -C 'quorate completions fish | source; set fish_autosuggestion_enabled 0; function fish_prompt; echo ready:; end'",
        ),
    ] {
        let terminal = Terminal::open(&node, shell, line);
        terminal.sees("ready:");
        terminal.press(&["quorate mov", "Tab", "datab", "Tab", "n", "Tab"]);
        terminal.sees("quorate move database n1");
    }
}
