--A script that a person has written, with commands for the client.
DROP DATABASE IF EXISTS staff;
CREATE DATABASE IF NOT EXISTS staff;
use staff
SELECT 'creating the tables' AS 'INFO';
/*!50503 set default_storage_engine = InnoDB */;
ALTER DATABASE CHARACTER SET utf8mb4;
warnings
CREATE TABLE team (id INT AUTO_INCREMENT PRIMARY KEY, name TEXT, since TIMESTAMP NULL);
CREATE TABLE person (id INT PRIMARY KEY, team INT, FOREIGN KEY (team) REFERENCES team (id) ON DELETE CASCADE);
flush /*!50503 binary */ logs;
source teams.dump ;
\. people.dump
SELECT COUNT(*) FROM person\G
DELETE FROM team WHERE name = 'gone';
INSERT IGNORE INTO person VALUES (1, 1), (5, 1);

START TRANSACTION;
DELETE FROM person;
ROLLBACK;

delimiter	// the rest of this line is ignored
DROP PROCEDURE IF EXISTS hire; CREATE DEFINER=root@localhost PROCEDURE hire(n INT) INSERT INTO person VALUES (n, 1)//
BEGIN NOT ATOMIC
  CALL hire(6);
  EXECUTE IMMEDIATE 'CREATE VIEW everyone AS SELECT id FROM person';
END//
delimiter ;
CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM person WHERE id < 0;
SET sql_mode = 'NO_BACKSLASH_ESCAPES';
INSERT INTO team (name) VALUES ('C:\');
CALL hire(7)
