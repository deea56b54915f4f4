//! The verbs in `quorate --help`, grouped by task. clap can only print them as one list.

use std::fmt::Write as _;

const GROUPS: [(&str, &str); 8] = [
    (
        "See what happens",
        "status explain history top web metrics notify report version",
    ),
    (
        "Control resources",
        "start stop restart move ban clear cleanup reprobe ticket agent",
    ),
    ("Control nodes", "standby online reboot maintenance fence"),
    ("Run a database", "galera database connect"),
    (
        "Change the configuration",
        "check plan apply show edit configure property backup restore simulate",
    ),
    (
        "Set up and test",
        "blueprint import up site render drill lab completions tool",
    ),
    (
        "Manage members and credentials",
        "init token join leave remove recover client certificate",
    ),
    ("Run by systemd", "run watch renew clustercheck connections"),
];

/// The same command, with the groups in place of its list of subcommands.
pub fn grouped(command: clap::Command) -> clap::Command {
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (task, verbs) in GROUPS {
        let _ = write!(template, "\n{task}:\n");
        for verb in verbs
            .split(' ')
            .filter_map(|it| command.find_subcommand(it))
        {
            let about = verb
                .get_about()
                .map(ToString::to_string)
                .unwrap_or_default();
            let _ = writeln!(template, "  {:<13} {about}", verb.get_name());
        }
    }
    command
        .mut_subcommands(|verb| verb.hide(true))
        .override_usage("quorate [OPTIONS] <COMMAND>")
        .help_template(template + "\n{all-args}{after-help}")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn each_verb_is_in_one_group() {
        let command = crate::Cli::command();
        let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
        let mut visible = Vec::from_iter(visible.map(clap::Command::get_name));
        let mut grouped = Vec::from_iter(super::GROUPS.iter().flat_map(|it| it.1.split(' ')));
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(visible, grouped);
    }
}
