//! HAProxy's answer to `show stat`.

/// A server in one section, or the row `BACKEND` for all of its servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The section.
    pub section: String,
    /// The server.
    pub name: String,
    /// The first word of its state, such as `UP` of `UP 1/2`.
    pub state: String,
    /// Its open sessions.
    pub sessions: u64,
    /// The sessions that wait for a server.
    pub queued: u64,
    /// The result of its last check, such as `L4CON`.
    pub check_code: String,
    /// The same in words.
    pub check: String,
}

impl Row {
    /// Whether it is about one server.
    #[must_use]
    pub fn is_server(&self) -> bool {
        !["FRONTEND", "BACKEND"].contains(&self.name.as_str())
    }
}

/// `None` if the answer has no header.
#[must_use]
pub fn rows(answer: &str) -> Option<Vec<Row>> {
    let mut lines = answer.lines();
    let header = lines.next()?.strip_prefix("# ")?;
    let names = [
        "pxname",
        "svname",
        "status",
        "scur",
        "qcur",
        "check_status",
        "check_desc",
    ];
    let columns = names.map(|name| header.split(',').position(|it| it == name));
    let row = |line: &str| {
        let [section, name, state, sessions, queued, check_code, check] =
            columns.map(|it| line.split(',').nth(it?));
        Some(Row {
            section: section?.to_owned(),
            name: name?.to_owned(),
            state: state?.split([' ', '(']).next()?.to_owned(),
            sessions: sessions?.parse().unwrap_or(0),
            queued: queued.and_then(|it| it.parse().ok()).unwrap_or(0),
            // A check that is under way is marked with `* `.
            check_code: check_code
                .unwrap_or_default()
                .trim_start_matches("* ")
                .to_owned(),
            check: check.unwrap_or_default().to_owned(),
        })
    };
    Some(lines.filter_map(row).collect())
}
