-- An application's database, as MariaDB and MySQL both accept it.
CREATE DATABASE shop CHARACTER SET utf8mb4;
USE shop;
CREATE USER shop@'%' IDENTIFIED BY 'shop-secret';
CREATE USER report@'%' IDENTIFIED BY 'report-secret';
CREATE USER author@localhost ACCOUNT LOCK;
CREATE TABLE orders (n BIGINT PRIMARY KEY, at TIMESTAMP(6) DEFAULT CURRENT_TIMESTAMP(6));
CREATE TABLE audit (id SERIAL PRIMARY KEY, n BIGINT, FOREIGN KEY (n) REFERENCES orders (n) ON DELETE CASCADE);
CREATE TABLE `it``ems é` (id INT AUTO_INCREMENT PRIMARY KEY, name TEXT, old VARCHAR(9) CHARSET latin1, picture LONGBLOB, facts JSON,
    flags BIT(9), price DOUBLE, twice DOUBLE AS (2 * price));
CREATE TABLE legacy (line CHAR(40)) ENGINE = MyISAM ROW_FORMAT = FIXED;
INSERT INTO `it``ems é` (name, old, picture, facts, flags, price) VALUES ('😀\';\nUSE `mysql`;', 'é', x'00ff5c270d0a', '{"a": [1, "ü"]}', 257, PI());
INSERT INTO legacy VALUES (') ENGINE=MyISAM'), (NULL);
GRANT ALL ON shop.* TO shop@'%', author@localhost;
GRANT SELECT (n) ON shop.orders TO report@'%';
CREATE DEFINER = author@localhost TRIGGER noted AFTER INSERT ON orders FOR EACH ROW INSERT INTO audit (n) VALUES (NEW.n);
CREATE DEFINER = author@localhost VIEW numbers AS SELECT n FROM orders;
CREATE DEFINER = author@localhost VIEW total AS SELECT COUNT(*) AS count FROM numbers;
CREATE DEFINER = author@localhost EVENT nightly ON SCHEDULE EVERY 1 DAY DO DELETE FROM orders WHERE n < 0;
DELIMITER //
CREATE DEFINER = author@localhost PROCEDURE place (number BIGINT) BEGIN INSERT INTO orders (n) VALUES (number); SELECT * FROM total; END//
DELIMITER ;
CREATE ROLE viewer;
GRANT SELECT ON shop.total TO viewer;
GRANT viewer TO report@'%';
/*M! SET DEFAULT ROLE viewer FOR report@'%' */ /*!80000 SET DEFAULT ROLE viewer TO report@'%' */;
INSERT INTO orders (n) VALUES (1), (2);
