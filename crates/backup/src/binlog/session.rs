//! The session in which a logged statement has run. Its format is in MariaDB's manual, under "QUERY_EVENT".

use quorate_mariadb::statement::{literal, quoted};

use super::event::body;
use super::number;

/// Each switch with its bit in the event's flags, and whether that bit means "on".
const SWITCHES: [(&str, u32, bool); 6] = [
    ("sql_auto_is_null", 14, true),
    ("check_constraint_checks", 15, false),
    ("explicit_defaults_for_timestamp", 24, true),
    ("foreign_key_checks", 26, false),
    ("unique_checks", 27, false),
    ("sql_if_exists", 28, true),
];

/// What a statement's event says beside its text.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Session {
    /// The statements that give another session its settings. The last one sets the character set.
    pub settings: Vec<String>,
    /// The account that has run it, as SQL, if the statement depends on that.
    pub invoker: Option<String>,
    /// The error that it has ended with, or 0.
    pub error: u16,
}

impl Session {
    /// For the event of a [`super::Content::Statement`].
    pub fn of(format: &[u8], event: &[u8]) -> Self {
        let body = body(format, event);
        let mut rest = body
            .get(13..13 + number(body, 11, 2) as usize)
            .unwrap_or_default();
        let mut take = |length: u64| rest.split_off(..length as usize);
        let mut session = Self {
            error: number(body, 9, 2) as u16,
            ..Self::default()
        };
        let (mut assignments, mut character_sets) = (Vec::new(), None);
        let (mut microseconds, mut collations) = (0, "0".to_owned());
        // A variable has no length, so an unknown one ends the list. The server writes new ones last.
        let mut read_variable = || {
            let mut integer = |length| Some(number(take(length)?, 0, length as usize));
            match integer(1)? {
                0 => {
                    let flags = integer(4)?;
                    assignments.extend(SWITCHES.map(|(name, bit, means_on)| {
                        format!("{name} = {}", u8::from((flags >> bit & 1 == 1) == means_on))
                    }));
                }
                1 => assignments.push(format!("sql_mode = {}", integer(8)?)),
                3 => assignments.push(format!(
                    "auto_increment_increment = {}, auto_increment_offset = {}",
                    integer(2)?,
                    integer(2)?
                )),
                4 => character_sets = Some([integer(2)?, integer(2)?, integer(2)?]),
                code @ (5 | 6) => {
                    let length = integer(1)?;
                    let name = String::from_utf8_lossy(take(length)?);
                    assignments
                        .extend((code == 5).then(|| format!("time_zone = {}", literal(&name))));
                }
                7 => assignments.push(format!("lc_time_names = {}", integer(2)?)),
                8 => assignments.push(format!("collation_database = {}", integer(2)?)),
                9 | 129 => drop(integer(8)?),
                11 => {
                    let mut name = || {
                        let length = number(take(1)?, 0, 1);
                        Some(String::from_utf8_lossy(take(length)?).into_owned())
                    };
                    session.invoker = Some(match (name()?, name()?) {
                        (role, host) if host.is_empty() => quoted(&role),
                        (user, host) => format!("{}@{}", quoted(&user), quoted(&host)),
                    });
                }
                128 => microseconds = integer(3)?,
                131 => {
                    for _ in 0..integer(1)? {
                        let [_character_set, collation] = [integer(2)?, integer(2)?];
                        collations += &format!(", {collation}");
                    }
                }
                _ => return None,
            }
            Some(())
        };
        while read_variable().is_some() {}

        assignments.push(format!(
            "timestamp = {}.{microseconds:06}",
            number(event, 0, 4)
        ));
        // From MariaDB 11.2, this decides the default collation of each character set. It takes names, and the event has numbers.
        session.settings = vec![format!(
            "SET {} /*M!110200 , character_set_collations = (SELECT IFNULL(GROUP_CONCAT(character_set_name, '=', full_collation_name), '') \
             FROM information_schema.collation_character_set_applicability WHERE id IN ({collations})) */",
            assignments.join(", "),
        )];
        if let Some([client, connection, server]) = character_sets {
            // `character_set_client` does not accept the number of a UCA 14 collation, which is the default of MariaDB 11.8.
            session.settings.extend([
                format!("SET collation_connection = {client}"),
                format!("SET character_set_client = @@character_set_connection, collation_connection = {connection}, collation_server = {server}"),
            ]);
        }
        session
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Content, Reader};
    use super::*;

    /// The expected values are those that `mariadb-binlog` prints for this file.
    #[test]
    fn a_session_is_read_as_the_servers_own_tool_reads_it() {
        let (mut reader, mut last) = (
            Reader::new(&include_bytes!("../testdata/writer.binlog")[..]),
            None,
        );
        let mut keep = |_: &_, format: &[u8], event: &[u8]| {
            if let Content::Statement { .. } = Content::of(format, event) {
                last = Some(Session::of(format, event));
            }
            Ok(())
        };
        while reader.read_into(&mut keep).unwrap().is_some() {}
        assert_eq!(
            last.unwrap().settings,
            [
                "SET sql_auto_is_null = 0, check_constraint_checks = 1, explicit_defaults_for_timestamp = 1, foreign_key_checks = 1, unique_checks = 1, \
 sql_if_exists = 0, sql_mode = 1411383296, timestamp = 1798619457.000000 /*M!110200 , character_set_collations = \
 (SELECT IFNULL(GROUP_CONCAT(character_set_name, '=', full_collation_name), '') FROM information_schema.collation_character_set_applicability WHERE id IN (0)) */",
                "SET collation_connection = 33",
                "SET character_set_client = @@character_set_connection, collation_connection = 33, collation_server = 8"
            ]
        );
    }
}
