//! Command lines: quoting for a POSIX shell, and running a command on another host.
#![forbid(unsafe_code)]

mod transport;

pub use transport::Transport;

/// One word for a POSIX shell, always in quotes.
pub fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// One argument for a POSIX shell, in quotes only if it needs them.
pub fn word(text: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./:,@%+".contains(c);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.to_owned(),
        false => quote(text),
    }
}

/// A command line that a POSIX shell splits into these words.
pub fn join<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> String {
    Vec::from_iter(words.into_iter().map(|it| word(it.as_ref()))).join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_shell_gets_the_words_back() {
        let words = [r#"a'b"c\d $HOME `id` \$ %41 ;#é"#, "", "*", "~", "a\nb"];
        let script = format!("printf '[%s]' {}", join(words));
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let expected = String::from_iter(words.map(|word| format!("[{word}]")));
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}
