//! How a command reaches another host.

use std::path::PathBuf;

/// ssh, or the operator's replacement for it.
#[derive(Debug, Clone)]
pub enum Transport {
    /// The OpenSSH client.
    Ssh {
        /// Its configuration file.
        config: Option<PathBuf>,
        /// Settings such as `BatchMode=yes`.
        options: Vec<String>,
    },
    /// A command prefix, as `--via` takes it. `{node}` is replaced with the host's name. An empty prefix runs the command here.
    Prefix(String),
}

impl Transport {
    /// The local command that runs `command` on `node`. ssh connects to `destination`.
    pub fn words(&self, node: &str, destination: &str, command: &[&str]) -> Vec<String> {
        let mut words = Vec::new();
        match self {
            Self::Prefix(prefix) => {
                words.extend((prefix.split_whitespace()).map(|word| word.replace("{node}", node)));
            }
            Self::Ssh { config, options } => {
                words.push("ssh".to_owned());
                if let Some(file) = config {
                    words.extend(["-F".to_owned(), file.display().to_string()]);
                }
                for option in options {
                    words.extend(["-o".to_owned(), option.clone()]);
                }
                words.extend(["-T", "--", destination].map(str::to_owned));
            }
        }
        // ssh joins its arguments, and a shell on the host splits them again.
        let is_ssh = words.first().is_some_and(|it| it.ends_with("ssh"));
        words.extend(command.iter().map(|word| match is_ssh {
            true => crate::word(word),
            false => (*word).to_owned(),
        }));
        words
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ssh_gets_quoted_words() {
        let words = |transport: Transport| transport.words("n1", "root@n1", &["echo", "a b"]);
        let prefix = |text: &str| Transport::Prefix(text.to_owned());
        assert_eq!(words(prefix("")), ["echo", "a b"]);
        assert_eq!(
            words(prefix("enter {node}")),
            ["enter", "n1", "echo", "a b"]
        );
        assert_eq!(words(prefix("ssh {node}")), ["ssh", "n1", "echo", "'a b'"]);
        let ssh = Transport::Ssh {
            config: Some("hosts".into()),
            options: vec!["BatchMode=yes".to_owned()],
        };
        assert_eq!(
            words(ssh).join(" "),
            "ssh -F hosts -o BatchMode=yes -T -- root@n1 echo 'a b'"
        );
    }
}
