//! SQL as text: quoting, keywords, and display without secrets.

/// Text as an SQL string, whatever the session's mode.
#[must_use]
pub fn literal(text: &str) -> String {
    format!(
        "_utf8mb3 x'{}'",
        data_encoding::HEXLOWER.encode(text.as_bytes())
    )
}

/// A name as an identifier.
#[must_use]
pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// An object of a database as an identifier.
#[must_use]
pub fn qualified(database: &str, name: &str) -> String {
    format!("{}.{}", quoted(database), quoted(name))
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || !character.is_ascii() || "_$.@".contains(character)
}

/// Words, strings, quoted names, comments and single characters. The content of an executable comment counts as code.
pub fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let through = |end: &str| text[1..].find(end).map(|at| 1 + at + end.len());
        let length = match text.chars().next()? {
            quote @ ('\'' | '"') => {
                let mut is_escaped = false;
                text[1..]
                    .find(|it| {
                        let ends = it == quote && !is_escaped;
                        is_escaped = it == '\\' && !is_escaped;
                        ends
                    })
                    .map(|at| at + 2)
            }
            '`' => through("`"),
            '/' if text.starts_with("/*!") || text.starts_with("/*M!") => through("!"),
            '/' if text.starts_with("/*") => through("*/"),
            first if first == '#' || text.starts_with("-- ") => through("\n"),
            first if is_in_word(first) => text.find(|it| !is_in_word(it)),
            first => Some(first.len_utf8()),
        };
        let token;
        (token, text) = text.split_at(length.unwrap_or(text.len()));
        Some(token)
    })
}

/// The words outside quotes and comments, in upper case.
pub fn words(statement: &str) -> impl Iterator<Item = String> {
    tokens(statement)
        .filter(|it| it.starts_with(char::is_alphabetic))
        .map(str::to_uppercase)
}

/// What follows these keywords, if the statement begins with them.
#[must_use]
pub fn after<'s>(statement: &'s str, keywords: &str) -> Option<&'s str> {
    let mut end = 0;
    let mut code = tokens(statement)
        .map(|it| {
            end += it.len();
            (it, end)
        })
        .filter(|it| it.0.starts_with(char::is_alphabetic));
    let ends = keywords.split(' ').map(|word| {
        code.next()
            .filter(|it| it.0.eq_ignore_ascii_case(word))
            .map(|it| it.1)
    });
    Some(&statement[Option::<Vec<_>>::from_iter(ends)?.pop()?..])
}

/// The name at the beginning of a text, as it is written there.
#[must_use]
pub fn first_name(text: &str) -> String {
    let is_part = |it: &&str| it.starts_with(|it| is_in_word(it) || it == '`' || it == '"');
    tokens(text)
        .skip_while(|it| !is_part(it))
        .take_while(is_part)
        .collect()
}

/// The form of a statement: its values are `?`, a list of them is one, and its comments are left out. Only its beginning is read.
#[must_use]
pub fn form(statement: &str, bytes_max: usize) -> String {
    let (mut shown, mut ends_with_list) = (String::new(), false);
    for token in tokens(statement) {
        let is_comment = token.starts_with("/*") && !token.ends_with('!')
            || token.starts_with('#')
            || token.starts_with("-- ");
        // A string in double quotes can be a name, but that is not known here.
        let is_value = token.starts_with(['\'', '"', '?'])
            || token.starts_with(|c: char| c.is_ascii_digit() || c == '.')
                && !token[1..].starts_with(|c: char| token.starts_with('.') && !c.is_ascii_digit())
                && token != ".";
        match token {
            _ if is_comment
                || token.trim().is_empty()
                || token.contains(char::is_control) && !is_value =>
            {
                shown.extend((!shown.is_empty() && !shown.ends_with(' ')).then_some(' '));
            }
            _ if is_value => shown.push('?'),
            _ => shown += token,
        }
        for repeated in ["?, ?", "?,?", "??", "(?), (?)", "(?),(?)"] {
            if shown.ends_with(repeated) {
                shown.truncate(
                    shown.len() - repeated.len() + if repeated.starts_with('(') { 3 } else { 1 },
                );
                ends_with_list = repeated.starts_with('(');
            }
        }
        // Where a string with a backslash before a quote ends depends on the session's mode.
        if shown.len() > bytes_max
            || is_value && (token.contains("\\'") || token.contains("\\\""))
            || ends_with_list
        {
            return shown
                .chars()
                .take(bytes_max)
                .chain(" ...".chars())
                .collect();
        }
    }
    shown.trim_end().to_owned()
}

/// A statement, or its beginning, without the content of its strings. Any of them may be a password or a key.
#[must_use]
pub fn redacted(statement: &str) -> String {
    let mut shown = String::new();
    for token in tokens(statement) {
        let is_hidden =
            token.contains(['\'', '"']) && !token.starts_with('`') || token.starts_with("0x");
        shown += if is_hidden { "'...'" } else { token };
        // Where this string ends depends on the session's mode.
        if is_hidden && token.contains('\\') {
            break;
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_has_no_value() {
        for (statement, expected) in [
            (
                "SELECT t1.a,\n `b`.c FROM t1 /* who */ WHERE pin = 4711 AND n IN (1, 2.5, .5, 0x1f, 'x''y') AND m = \"s\"",
                "SELECT t1.a, `b`.c FROM t1 WHERE pin = ? AND n IN (?) AND m = ?",
            ),
            (
                "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')",
                "INSERT INTO t VALUES (?) ...",
            ),
            (r"DO 'a\', 'secret'", "DO ? ..."),
            ("DO 'cut off", "DO ?"),
        ] {
            assert_eq!(form(statement, 200), expected);
        }
    }

    #[test]
    fn no_part_of_a_string_is_shown() {
        for statement in [
            "CREATE USER `it's` IDENTIFIED BY 'zz'",
            "/* it's */ SET PASSWORD = PASSWORD(\"zz\")",
            "# it's\n/*!50000 ALTER USER é IDENTIFIED BY 'zz''zz' */",
            r"CREATE USER 'a\' IDENTIFIED BY 'zz'",
            r"INSERT INTO t VALUES ('a\'zz', 0xzz)",
        ] {
            for (end, _) in statement.char_indices().chain([(statement.len(), ' ')]) {
                assert!(!redacted(&statement[..end]).contains('z'), "{statement}");
            }
        }
        assert_eq!(
            redacted("UPDATE `t` SET a = 'b' /* c */"),
            "UPDATE `t` SET a = '...' /* c */"
        );
    }
}
