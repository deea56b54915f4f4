use super::*;
use crate::script::Scripts;

const WHOLE: &str = r"/*M!999999\- enable the sandbox mode */
-- it's a comment;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE */;
SET @@SESSION.SQL_LOG_BIN= 0;
CHANGE MASTER TO MASTER_LOG_FILE='log.000002', MASTER_LOG_POS=342;
USE `mysql`;
DROP TABLE `db`;
INSERT INTO `db` VALUES (1);
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `é``;` /*!40100 COLLATE utf8mb4_0900_bin */;
USE `é``;`;
CREATE TABLE `t` (a TEXT COMMENT 'ENGINE=MyISAM') ENGINE=Aria PAGE_CHECKSUM=1;
LOCK TABLES `t` WRITE; INSERT INTO `t` VALUES ('\';USE `mysql`;\\');
DELIMITER ;;
/*!50106 CREATE*/ /*!50117 DEFINER=`a`@`%`*/ /*!50106 EVENT `e` ENABLE DO BEGIN ALTER EVENT e ENABLE; END */;;
DELIMITER ;
/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;";

/// The statements, of which those of the session are `session`.
struct Output {
    statements: Vec<String>,
    session: Vec<String>,
    facts: Facts,
}

fn read(text: &[u8], chosen: &Names) -> Result<Output> {
    let traits = Traits {
        is_galera: true,
        has_mysql_collations: false,
        packet_bytes: 1000,
        users: ["neighbour".to_owned()].into(),
    };
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("a.sql");
    std::fs::write(&file, text).unwrap();
    let scripts = Scripts::open(&[file], &[], traits.packet_bytes)?.all;
    let mut dump = Dump::new(
        Reader::of_scripts(&scripts, traits.packet_bytes),
        chosen,
        &traits,
    );
    let (mut statements, mut session) = (Vec::new(), Vec::new());
    while let Some(statement) = dump.next()? {
        let text = statement
            .with_definer
            .map_or(statement.text, |(_, text)| text);
        let text = Vec::from_iter(String::from_utf8_lossy(&text).split_whitespace()).join(" ");
        match statement.part {
            Part::Session => session.push(text),
            part => statements.push(format!("{part:?} {text}")),
        }
    }
    Ok(Output {
        statements,
        session,
        facts: dump.facts,
    })
}

/// The statements of a script for the database `d`.
fn within(text: &str) -> Output {
    let mut output = read(format!("USE d;\n{text}").as_bytes(), &Names::new()).unwrap();
    output.statements.remove(0);
    output
}

#[test]
fn only_code_is_converted_however_the_file_was_saved() {
    for text in [
        WHOLE.to_owned(),
        format!("\u{feff}{}\r\n", WHOLE.replace('\n', "\r\n")),
    ] {
        let Output {
            statements: all,
            facts,
            ..
        } = read(text.as_bytes(), &Names::new()).unwrap();
        assert_eq!(
            all,
            [
                "Accounts INSERT INTO `db` VALUES (1)",
                "Definition ALTER DATABASE `é``;` /*!40100 COLLATE utf8mb4_nopad_bin */",
                "Definition USE `é``;`",
                "Definition CREATE TABLE `t` (a TEXT COMMENT 'ENGINE=MyISAM') ENGINE=InnoDB",
                r"Rows INSERT INTO `t` VALUES ('\';USE `mysql`;\\')",
                "Definition CREATE DEFINER=`a`@`%` /*! */ /*!50106 EVENT `e` DISABLE DO BEGIN ALTER EVENT e ENABLE; END */",
            ]
        );
        assert_eq!(Vec::from_iter(facts.events), [["é`;", "e"]]);
        assert_eq!(facts.position.unwrap().offset, 342);
        assert_eq!(facts.definers.first().unwrap().host, "%");
    }
}

#[test]
fn no_truncated_dump_has_a_database() {
    for length in 0..WHOLE.len() {
        match read(&WHOLE.as_bytes()[..length], &Names::new()) {
            Ok(Output { facts, .. }) => assert!(facts.databases.is_empty(), "{length}"),
            Err(error) => assert!(error.message.contains("truncated"), "{error}"),
        }
    }
}

#[test]
fn errors_name_their_cause() {
    for (text, cause) in [
        (&b"DROP TABLE t;"[..], "does not name"),
        (b"SQLite format 3\0", "not SQL text"),
        (
            b"USE d; LOAD DATA LOCAL INFILE 'a' INTO TABLE t;",
            "LOAD DATA",
        ),
        (b"source a.sql", "depth of more than 16"),
        (b"source /etc/passwd", "no file in"),
        (b"source ../../../../../etc/passwd", "no file in"),
        (b"-- MariaDB dump\rUSE a;\r", "carriage return"),
        (&[b'a'; 2000], "more than 1000 bytes"),
    ] {
        assert!(
            read(text, &Names::new())
                .err()
                .unwrap()
                .message
                .contains(cause)
        );
    }
    let named = read(b"DROP TABLE t;", &[("a".into(), "b".into())].into()).unwrap();
    assert_eq!(
        named.statements,
        ["Definition USE `b`", "Definition DROP TABLE t"]
    );
}

#[test]
fn only_a_new_account_stays_a_definer() {
    for (written, kept) in [
        ("a@B", true),
        ("'a'@b", true),
        ("a @ \"b\"", true),
        ("root@localhost", false),
        ("`root`@`%`", false),
        ("'root '@b", false),
        ("quorate_admin@localhost", false),
        ("neighbour@b", false),
        ("a", false),
        ("CURRENT_USER()", false),
    ] {
        let output = within(&format!(
            "create or replace definer = {written} VIEW v AS SELECT 1;"
        ));
        let expected = match kept {
            true => "Definition CREATE OR REPLACE DEFINER=`a`@`b` VIEW v AS SELECT 1",
            false => "Definition create or replace definer = CURRENT_USER VIEW v AS SELECT 1",
        };
        assert_eq!(output.statements, [expected], "{written}");
        assert_eq!(output.facts.definers.len(), usize::from(kept));
    }
    for text in [
        "/*!99999 CREATE DEFINER=a@b PROCEDURE */ CALL p();",
        "BEGIN NOT ATOMIC CREATE DEFINER=a@b VIEW v AS SELECT 1 END;",
    ] {
        assert!(within(text).facts.definers.is_empty(), "{text}");
    }
}

#[test]
fn a_set_keeps_what_the_site_allows() {
    let output = within(
        "/*!40101 SET autocommit=0, @global_id = IF(1, 2, 3), @@SESSION.wsrep_on = OFF, foreign_key_checks=0 */;
        SET GLOBAL a = 1; SET default_storage_engine = MyISAM; SET @saved_cs_client = 1;",
    );
    assert_eq!(
        output.session,
        [
            "/*!40101 SET @global_id = IF(1, 2, 3), foreign_key_checks=0 */",
            HEADER,
            "SET @saved_cs_client = 1"
        ]
    );
    assert_eq!(output.statements, ["Transaction SET autocommit = 0"]);
}

#[test]
fn engines_and_events_are_converted_however_they_are_written() {
    let output = within(
        "CREATE TABLE t (engine TEXT CHECK (engine = 'csv')) engine 'MyISAM';
        CREATE TABLE u SELECT * FROM t WHERE engine = 1; ALTER TABLE t ENGINE = Aria;
        CREATE EVENT e ON SCHEDULE EVERY 1 DAY COMMENT 'c' DO DO 1;
        CREATE EVENT f ON SCHEDULE EVERY 1 DAY DO DO 1; ALTER EVENT f DISABLE;",
    );
    assert_eq!(
        output.statements,
        [
            "Definition CREATE TABLE t (engine TEXT CHECK (engine = 'csv')) engine InnoDB",
            "Definition CREATE TABLE u SELECT * FROM t WHERE engine = 1",
            "Definition ALTER TABLE t ENGINE = InnoDB",
            "Definition CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE COMMENT 'c' DO DO 1",
            "Definition CREATE EVENT f ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1",
            "Definition ALTER EVENT f DISABLE",
        ]
    );
    assert_eq!(Vec::from_iter(output.facts.events), [["d", "e"]]);
}

#[test]
fn a_qualified_name_chooses_and_renames_its_database() {
    let text = b"CREATE DATABASE a; CREATE DATABASE b; CREATE TABLE b.t (n INT);
        CREATE TABLE `a` . t (n INT REFERENCES a.u (n)); INSERT IGNORE a.t VALUES ('a.t'); INSERT INTO b.t VALUES (1)";
    assert_eq!(
        read(text, &[("a".into(), "c".into())].into())
            .unwrap()
            .statements,
        [
            "Definition USE `c`",
            "Definition CREATE TABLE `c` . t (n INT REFERENCES `c`.u (n))",
            "Rows INSERT IGNORE `c`.t VALUES ('a.t')",
        ]
    );
    assert_eq!(read(text, &Names::new()).unwrap().statements.len(), 4);
}
