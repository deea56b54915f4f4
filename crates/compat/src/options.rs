//! Arguments of the compatibility tools: short options in clusters, long ones with `=`, values that may be left
//! out. Unknown options are an error: an agent that uses one must not get a wrong answer.

/// Whether an option has a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Takes {
    /// None.
    Nothing,
    /// Always one.
    Value,
    /// One, unless another option follows.
    Maybe,
}

/// An option: its short letter (blank for none), its long names, the first of which names it in the result.
#[derive(Debug, Clone, Copy)]
pub struct Opt {
    /// `n`.
    pub short: char,
    /// `["name", "attr-name"]`.
    pub long: &'static [&'static str],
    /// Its value.
    pub takes: Takes,
    /// The name of its value in `--help`.
    pub value_name: &'static str,
    /// What it does, for `--help`.
    pub help: &'static str,
    /// Set if the real tool has this option and Quorate refuses it.
    pub unsupported: Option<Unsupported>,
}

/// Why an option is refused, and what to use in its place.
#[derive(Debug, Clone, Copy)]
pub struct Unsupported {
    /// A clause without a final period.
    pub reason: &'static str,
    /// The native command, without quotes: `quorate cleanup RESOURCE`.
    pub native: &'static str,
}

impl Unsupported {
    /// The refusal of `what`: an option, or a subcommand of `crm`.
    pub fn message(&self, what: &str) -> String {
        format!(
            "{what} is not supported: {}\nuse `{}`",
            self.reason, self.native
        )
    }
}

impl Opt {
    /// Describes the option for `--help`.
    pub const fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }

    /// Names the option's value for `--help`.
    pub const fn named(self, value_name: &'static str) -> Self {
        Self { value_name, ..self }
    }

    /// Makes [`parse`] refuse the option with this reason and native command. `--help` lists it as unsupported.
    pub const fn unsupported(self, reason: &'static str, native: &'static str) -> Self {
        Self {
            unsupported: Some(Unsupported { reason, native }),
            ..self
        }
    }

    const fn new(short: char, long: &'static [&'static str], takes: Takes) -> Self {
        Self {
            short,
            long,
            takes,
            value_name: "VALUE",
            help: "",
            unsupported: None,
        }
    }

    /// Fails if the option, written as `spelling`, is unsupported.
    fn check(&self, spelling: &str) -> Result<(), String> {
        self.unsupported
            .map_or(Ok(()), |refusal| Err(refusal.message(spelling)))
    }
}

/// An option without a value.
pub const fn flag(short: char, long: &'static [&'static str]) -> Opt {
    Opt::new(short, long, Takes::Nothing)
}

/// An option with a value.
pub const fn value(short: char, long: &'static [&'static str]) -> Opt {
    Opt::new(short, long, Takes::Value)
}

/// An option whose value may be left out.
pub const fn maybe(short: char, long: &'static [&'static str]) -> Opt {
    Opt::new(short, long, Takes::Maybe)
}

/// What was given: options by their first long name, and the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Given {
    /// In their order.
    pub options: Vec<(&'static str, String)>,
    /// Arguments that are no options.
    pub rest: Vec<String>,
}

impl Given {
    /// The last value of an option.
    pub fn get(&self, name: &str) -> Option<&str> {
        let found = self.options.iter().rfind(|(known, _)| *known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The option was given.
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Fails if there is an argument that is not an option.
    pub fn no_operands(&self) -> Result<(), String> {
        let first = self.rest.first();
        first.map_or(Ok(()), |word| Err(format!("unexpected argument `{word}`")))
    }

    /// The last of these options, which exclude each other.
    pub fn last_of(&self, names: &[&str]) -> Option<&'static str> {
        let found = self
            .options
            .iter()
            .rfind(|(known, _)| names.contains(known));
        found.map(|(known, _)| *known)
    }
}

/// Reads arguments. `Err` is the sentence for the user.
pub fn parse(arguments: &[String], known: &[Opt]) -> Result<Given, String> {
    let mut given = Given::default();
    let mut left = arguments.iter().peekable();
    while let Some(argument) = left.next() {
        if argument == "--" {
            given.rest.extend(left.cloned());
            break;
        }
        if let Some(long) = argument.strip_prefix("--") {
            let (name, attached) = match long.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (long, None),
            };
            let option = known
                .iter()
                .find(|option| option.long.contains(&name))
                .ok_or_else(|| format!("unknown option --{name}"))?;
            option.check(&format!("--{name}"))?;
            let value = match (option.takes, attached) {
                (Takes::Nothing, Some(_)) => return Err(format!("--{name} takes no value")),
                (Takes::Nothing, None) => String::new(),
                (_, Some(value)) => value,
                (takes, None) => {
                    follow(takes, &mut left).ok_or_else(|| format!("--{name} requires a value"))?
                }
            };
            given.options.push((option.long[0], value));
            continue;
        }
        let Some(cluster) = argument
            .strip_prefix('-')
            .filter(|cluster| !cluster.is_empty())
        else {
            given.rest.push(argument.clone());
            continue;
        };
        for (at, letter) in cluster.char_indices() {
            let option = known
                .iter()
                .find(|option| option.short == letter && letter != ' ')
                .ok_or_else(|| format!("unknown option -{letter}"))?;
            option.check(&format!("-{letter}"))?;
            if option.takes == Takes::Nothing {
                given.options.push((option.long[0], String::new()));
                continue;
            }
            let attached = &cluster[at + letter.len_utf8()..];
            let value = if attached.is_empty() {
                follow(option.takes, &mut left)
                    .ok_or_else(|| format!("-{letter} requires a value"))?
            } else {
                attached.to_owned()
            };
            given.options.push((option.long[0], value));
            break;
        }
    }
    Ok(given)
}

fn follow<'a>(
    takes: Takes,
    left: &mut std::iter::Peekable<impl Iterator<Item = &'a String>>,
) -> Option<String> {
    match takes {
        Takes::Maybe => Some(
            left.next_if(|next| !next.starts_with('-'))
                .cloned()
                .unwrap_or_default(),
        ),
        // A negative number is a value, too.
        _ => left.next().cloned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const KNOWN: &[Opt] = &[
        value('n', &["name", "attr-name"]),
        flag('q', &["quiet"]),
        flag('l', &["list"]),
        maybe('p', &["promotion"]),
        flag('E', &["erase"]).unsupported("it is too blunt", "quorate edit"),
        value('v', &["update"]),
    ];

    fn read(line: &str) -> Result<Given, String> {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        parse(&arguments, KNOWN)
    }

    #[test]
    fn the_ways_to_write_an_option() {
        for line in [
            "-n x -q",
            "-qn x",
            "-nx -q",
            "--name x --quiet",
            "--attr-name=x -q",
        ] {
            let given = read(line).unwrap();
            assert_eq!(
                (given.get("name"), given.has("quiet")),
                (Some("x"), true),
                "{line}"
            );
        }
        assert_eq!(read("-v -5").unwrap().get("update"), Some("-5"));
        assert_eq!(read("-p -q").unwrap().get("promotion"), Some(""));
        assert_eq!(read("-p db -q").unwrap().get("promotion"), Some("db"));
        assert_eq!(read("-l a b").unwrap().rest, ["a", "b"]);
    }

    #[test]
    fn what_is_not_known_is_refused() {
        assert_eq!(read("-x").unwrap_err(), "unknown option -x");
        assert_eq!(read("--bogus=1").unwrap_err(), "unknown option --bogus");
        assert_eq!(read("-n").unwrap_err(), "-n requires a value");
        assert_eq!(read("--quiet=1").unwrap_err(), "--quiet takes no value");
    }

    #[test]
    fn an_unsupported_option_gives_the_reason_and_the_native_command() {
        for (line, spelling) in [("-qE", "-E"), ("-n x --erase", "--erase")] {
            assert_eq!(
                read(line).unwrap_err(),
                format!("{spelling} is not supported: it is too blunt\nuse `quorate edit`")
            );
        }
    }

    proptest! {
        #[test]
        fn any_arguments_are_survived(arguments in proptest::collection::vec(".{0,12}", 0..8)) {
            let _ = parse(&arguments, KNOWN);
        }
    }
}
