//! What runs on a host: calls of programs, and of functions in script files. Values are only ever arguments, never shell text.
//!
//! A function's arguments do not appear in a process list, so a function can take a secret.

/// Where a host keeps what `up` has written and done. Scripts have it as `$STATE`.
pub const STATE: &str = "/var/lib/quorate-site";

/// Functions that every script can call.
const COMMON: &str = include_str!("common.sh");

/// Commands, and the script files that define their functions.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Script {
    files: Vec<&'static str>,
    commands: Vec<Vec<String>>,
}

/// A call of a program, or of a function in `common.sh`. A list among the arguments gives one word for each element.
macro_rules! cmd {
    ($($word:expr),+ $(,)?) => {
        $crate::host::Script::new(&[$(&$word as &dyn $crate::host::Words),+])
    };
}
pub(crate) use cmd;

/// A call of a function in the script file that the calling module has as `SCRIPTS`. The compiler checks that the function exists.
macro_rules! sh {
    ($function:ident $(, $word:expr)* $(,)?) => {{
        const {
            assert!(
                $crate::host::defines(SCRIPTS, concat!("\n", stringify!($function), "() ")),
                concat!("the script file has no function ", stringify!($function)),
            );
        }
        $crate::host::cmd!(stringify!($function) $(, $word)*).using(SCRIPTS)
    }};
}
pub(crate) use sh;

/// Whether `file` contains `head`.
pub const fn defines(file: &str, head: &str) -> bool {
    let (file, head) = (file.as_bytes(), head.as_bytes());
    let (mut start, mut length) = (0, 0);
    while length < head.len() && start + length < file.len() {
        if file[start + length] == head[length] {
            length += 1;
        } else {
            (start, length) = (start + 1, 0);
        }
    }
    length == head.len()
}

impl Script {
    pub fn new(words: &[&dyn Words]) -> Self {
        let mut command = Vec::new();
        words.iter().for_each(|it| it.add_to(&mut command));
        Self {
            files: Vec::new(),
            commands: vec![command],
        }
    }

    pub fn using(mut self, file: &'static str) -> Self {
        if !self.files.contains(&file) {
            self.files.push(file);
        }
        self
    }

    /// Both in one connection, so that an interrupted run does not stop between them.
    pub fn then(mut self, next: Self) -> Self {
        self.commands.extend(next.commands);
        next.files.into_iter().fold(self, Self::using)
    }

    /// Makes each command the last arguments of `outer`, which is one command.
    pub fn under(mut self, outer: Self) -> Self {
        for command in &mut self.commands {
            command.splice(0..0, outer.commands.concat());
        }
        outer.files.into_iter().fold(self, Self::using)
    }

    /// Prints its output only if it fails, and survives the loss of the connection.
    pub fn quietly(self) -> Self {
        self.under(cmd!["quietly"])
    }

    /// Takes this exit code for success too.
    pub fn allowing(self, code: u16) -> Self {
        self.under(cmd!["allow_exit", code])
    }

    pub fn with_input(self, text: &str) -> Self {
        self.under(cmd!["with_input", text])
    }

    /// One line for each command.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.commands.iter().map(quorate_shell::join)
    }

    /// The whole text for a shell. `distribution` is the script file of the host's distribution.
    pub fn text(&self, distribution: &str) -> String {
        let (files, commands) = (self.files.concat(), Vec::from_iter(self.lines()).join("\n"));
        format!("STATE={STATE}\n{COMMON}{distribution}{files}{commands}")
    }
}

impl FromIterator<Script> for Script {
    fn from_iter<I: IntoIterator<Item = Script>>(scripts: I) -> Self {
        scripts.into_iter().fold(Self::default(), Self::then)
    }
}

/// A value that gives arguments of a command.
pub trait Words {
    fn add_to(&self, words: &mut Vec<String>);
}

macro_rules! one_word {
    ($($type:ty),*) => {$(
        impl Words for $type {
            fn add_to(&self, words: &mut Vec<String>) {
                words.push(self.to_string());
            }
        }
    )*};
}
one_word!(str, String, bool, u16, u32, u64, usize);

impl<T: Words + ?Sized> Words for &T {
    fn add_to(&self, words: &mut Vec<String>) {
        (**self).add_to(words);
    }
}

impl<T: Words> Words for [T] {
    fn add_to(&self, words: &mut Vec<String>) {
        self.iter().for_each(|it| it.add_to(words));
    }
}

impl<T: Words, const N: usize> Words for [T; N] {
    fn add_to(&self, words: &mut Vec<String>) {
        self[..].add_to(words);
    }
}

impl<T: Words> Words for Vec<T> {
    fn add_to(&self, words: &mut Vec<String>) {
        self[..].add_to(words);
    }
}

impl<T: Words> Words for Option<T> {
    fn add_to(&self, words: &mut Vec<String>) {
        self.as_slice().add_to(words);
    }
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};
    use std::process::Command;

    use super::*;

    fn run(script: &Script) -> Result<String, String> {
        let output = Command::new("sh").args(["-euc", &script.text("")]).output();
        let output = output.unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        match output.status.success() {
            true => Ok(text),
            false => Err(text),
        }
    }

    #[test]
    fn values_stay_text_and_the_first_failure_ends_a_script() {
        let text = "$(exit 3) 'a' \"b\" *\n";
        assert_eq!(run(&cmd!["cat"].with_input(text)), Ok(text.to_owned()));
        let fail = || cmd!["sh", "-c", "echo why; exit 6"];
        let after = || cmd!["echo", ["a", "b"], None::<&str>, 1u16];
        assert_eq!(run(&fail().quietly().then(after())), Err("why\n".into()));
        assert_eq!(run(&fail().allowing(3).then(after())), Err("why\n".into()));
        let allowed = fail().allowing(6).quietly();
        assert_eq!(run(&allowed.then(after())), Ok("a b 1\n".into()));
    }

    fn script_files(directory: &Path) -> Vec<PathBuf> {
        let paths = directory.read_dir().unwrap().map(|it| it.unwrap().path());
        let found = paths.flat_map(|path| match path.is_dir() {
            true => script_files(&path),
            false => vec![path],
        });
        Vec::from_iter(found.filter(|path| path.extension().is_some_and(|it| it == "sh")))
    }

    fn functions(text: &str) -> Vec<&str> {
        Vec::from_iter(text.lines().filter_map(|line| line.strip_suffix("() {")))
    }

    /// Any two files can meet in one script, where the later function would replace the earlier.
    #[test]
    fn function_names_are_unique_and_all_distributions_have_the_same() {
        let [first, others @ ..] = &crate::distribution::ALL;
        for other in others {
            assert_eq!(functions(other.scripts), functions(first.scripts));
        }
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let mut files = script_files(&source);
        files.retain(|path| !path.starts_with(source.join("distribution")));
        let texts = files.iter().map(|it| std::fs::read_to_string(it).unwrap());
        let all = String::from_iter(texts) + first.scripts;
        let mut names = functions(&all);
        assert!(names.contains(&"quietly") && names.contains(&"bootstrap_galera"));
        names.sort_unstable();
        assert_eq!(names.windows(2).find(|pair| pair[0] == pair[1]), None);
    }
}
