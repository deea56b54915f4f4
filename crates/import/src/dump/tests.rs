use super::*;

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

fn read(text: &[u8], chosen: &Names) -> Result<(Vec<String>, Facts)> {
    let traits = Traits {
        is_galera: true,
        has_mysql_collations: false,
        packet_bytes: 1000,
    };
    let (mut dump, mut all) = (Dump::new(text, chosen, &traits), Vec::new());
    while let Some(it) = dump.next()? {
        all.extend(
            (it.part != Part::Session)
                .then(|| format!("{:?} {}", it.part, String::from_utf8_lossy(&it.text))),
        );
    }
    Ok((all, dump.facts))
}

#[test]
fn only_code_is_converted_however_the_file_was_saved() {
    for text in [
        WHOLE.to_owned(),
        format!("\u{feff}{}\r\n", WHOLE.replace('\n', "\r\n")),
    ] {
        let (all, facts) = read(text.as_bytes(), &Names::new()).unwrap();
        assert_eq!(
            all,
            [
                "Accounts INSERT INTO `db` VALUES (1)",
                "Definition ALTER DATABASE `é``;` /*!40100 COLLATE utf8mb4_nopad_bin */",
                "Definition USE `é``;`",
                "Definition CREATE TABLE `t` (a TEXT COMMENT 'ENGINE=MyISAM') ENGINE=InnoDB ",
                r"Rows INSERT INTO `t` VALUES ('\';USE `mysql`;\\')",
                "Definition /*!50106 CREATE*/ /*!50117 DEFINER=`a`@`%`*/ /*!50106 EVENT `e` DISABLE DO BEGIN ALTER EVENT e ENABLE; END */",
            ]
        );
        assert_eq!(facts.events, [["é`;", "e"]]);
        assert_eq!(facts.position.unwrap().offset, 342);
        assert_eq!(facts.definers.first().unwrap().host, "%");
    }
}

#[test]
fn no_truncated_dump_has_a_database() {
    for length in 0..WHOLE.len() {
        match read(&WHOLE.as_bytes()[..length], &Names::new()) {
            Ok((_, facts)) => assert!(facts.databases.is_empty(), "{length}"),
            Err(error) => assert!(error.message.contains("truncated"), "{error}"),
        }
    }
}

#[test]
fn errors_name_their_cause() {
    for (text, cause) in [
        (&b"DROP TABLE t;"[..], "does not name"),
        (b"\xff\xfe-\0-\0", "UTF-16"),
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
    assert_eq!(named.0, ["Definition USE `b`", "Definition DROP TABLE t"]);
}
