//! Finds the plain SQL in a file of MariaDB's test suite. The format is that of `mariadb-test`, described in MariaDB's manual.

/// The test program's own commands, apart from those that begin with one of [`COMMAND_PREFIXES`].
const COMMANDS: &str = "assert cat_file change_user character_set chmod connect connection copy_file dec die diff_files \
    dirty_close disconnect echo end error evalp exec execw exit expr file_exists force-cpdir force-rmdir horizontal_results inc let \
    lowercase_result mkdir move_file optimizer_trace ping real_sleep reap reset_connection result_format rmdir save_master_pos \
    send_quit send_shutdown shutdown_server skip sleep sorted_result source start_timer end_timer system vertical_results write_line";
const COMMAND_PREFIXES: [&str; 8] = [
    "disable_",
    "enable_",
    "replace_",
    "remove_",
    "list_files",
    "sync_",
    "ps_",
    "query_get",
];
/// Commands whose argument is a statement, which may refer to the test program's variables.
const SENDING: [&str; 6] = [
    "eval",
    "query",
    "query_horizontal",
    "query_vertical",
    "send",
    "send_eval",
];
/// Commands that are followed by a text, up to a line with `EOF`.
const WITH_TEXT: [&str; 3] = ["append_file", "perl", "write_file"];

/// The statements, as bytes: the files use many character sets. The body of a loop or a condition counts once.
pub fn statements(mut text: &[u8]) -> Vec<Vec<u8>> {
    let (mut delimiter, mut all) = (b";".to_vec(), Vec::new());
    loop {
        text = text.trim_ascii_start();
        let command;
        (command, text) = match text {
            [] => return all,
            [b'{' | b'}', rest @ ..] => (&[][..], rest),
            [b'#', ..] => (&[][..], split_line(text).1),
            [b'-', b'-', rest @ ..] => {
                let (line, rest) = split_line(rest);
                let word = first_word(line.trim_ascii()).0;
                // Any other such line is one of the program's commands, or a comment.
                let matters =
                    word == "delimiter" || SENDING.contains(&&*word) || WITH_TEXT.contains(&&*word);
                (if matters { line } else { &[] }, rest)
            }
            _ if is_condition(text) => {
                let end = text.iter().position(|byte| *byte == b'{');
                (&[][..], &text[end.unwrap_or(text.len())..])
            }
            _ => split_command(text, &delimiter),
        };
        let command = command.trim_ascii();
        let (word, argument) = first_word(command);
        if word == "delimiter" && !argument.is_empty() {
            delimiter = argument.to_vec();
        } else if WITH_TEXT.contains(&&*word) {
            text = after_text(text, if word == "perl" { argument } else { b"" });
        } else if SENDING.contains(&&*word) {
            all.extend(
                (!argument.is_empty() && !argument.contains(&b'$')).then(|| argument.to_vec()),
            );
        } else if !command.is_empty() && !is_command(&word) {
            all.push(command.to_vec());
        }
    }
}

fn is_command(word: &str) -> bool {
    COMMANDS.split(' ').any(|command| command == word)
        || COMMAND_PREFIXES
            .iter()
            .any(|prefix| word.starts_with(prefix))
}

fn is_condition(text: &[u8]) -> bool {
    let (word, rest) = first_word(text);
    ["if", "while"].contains(&&*word) && rest.starts_with(b"(")
}

/// The first word in lower case, and what follows it.
fn first_word(text: &[u8]) -> (String, &[u8]) {
    let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_-".contains(byte);
    let (word, rest) = text.split_at(text.iter().take_while(is_part).count());
    (
        String::from_utf8_lossy(word).to_lowercase(),
        rest.trim_ascii_start(),
    )
}

fn split_line(text: &[u8]) -> (&[u8], &[u8]) {
    let end = text.iter().position(|byte| *byte == b'\n');
    text.split_at(end.unwrap_or(text.len()))
}

/// The text up to the first delimiter outside quotes, and what follows that.
fn split_command<'t>(text: &'t [u8], delimiter: &[u8]) -> (&'t [u8], &'t [u8]) {
    let (mut quote, mut at) = (None, 0);
    while let Some(&byte) = text.get(at) {
        match quote {
            None if text[at..].starts_with(delimiter) => {
                return (&text[..at], &text[at + delimiter.len()..]);
            }
            None if byte == b'\n' && text[at..].trim_ascii_start().starts_with(b"#") => {
                at = text.len() - split_line(text[at..].trim_ascii_start()).1.len();
                continue;
            }
            None if b"'\"`".contains(&byte) => quote = Some(byte),
            Some(_) if byte == b'\\' => at += 1,
            Some(opening) if byte == opening => quote = None,
            _ => {}
        }
        at += 1;
    }
    (text, &[])
}

fn after_text<'t>(mut text: &'t [u8], end: &[u8]) -> &'t [u8] {
    loop {
        let line;
        (line, text) = split_line(text.trim_ascii_start());
        if text.is_empty() || [b"EOF", end].contains(&line.trim_ascii()) {
            return text;
        }
    }
}

/// The statements without the `DROP`s at their end, so that there is something left to compare.
pub fn without_clean_up(mut statements: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let is_kept = |statement: &Vec<u8>| !["drop", "set"].contains(&&*first_word(statement).0);
    statements.truncate(
        statements
            .iter()
            .rposition(is_kept)
            .map_or(0, |last| last + 1),
    );
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_server_would_get_is_kept() {
        let file = "--source include/x.inc\n# it's a comment\nCREATE TABLE t (a TEXT) ENGINE=MyISAM;\n--error 1062\n\
            INSERT INTO t\n# it's one too\nVALUES ('a;\\'b');\nlet $n = 3;\nwhile ($n)\n{\n  eval SELECT $n;\n  DO 1;\n  dec $n;\n}\n\
            --write_file x\nnot; SQL\nEOF\ndelimiter |;\nBEGIN NOT ATOMIC DO 2; END|\ndelimiter ;|\n--send DO 3\nreap;\nDROP TABLE t;\n";
        let found = without_clean_up(statements(file.as_bytes()));
        let found = Vec::from_iter(found.iter().map(|bytes| String::from_utf8_lossy(bytes)));
        assert_eq!(
            found,
            [
                "CREATE TABLE t (a TEXT) ENGINE=MyISAM",
                "INSERT INTO t\n# it's one too\nVALUES ('a;\\'b')",
                "DO 1",
                "BEGIN NOT ATOMIC DO 2; END",
                "DO 3"
            ]
        );
    }
}
