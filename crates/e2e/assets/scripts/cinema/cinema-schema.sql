-- A sample database in two files, of which the one with the rows comes first by name. No object names an account as its definer.
SET NAMES utf8mb4;
SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0;
SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0;
SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='TRADITIONAL';

DROP SCHEMA IF EXISTS cinema;
CREATE SCHEMA cinema;
USE cinema;

CREATE TABLE movie (
  id SMALLINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY,
  title VARCHAR(60) NOT NULL,
  studio_id TINYINT UNSIGNED NOT NULL,
  -- MariaDB skips this column, since it's for MySQL;
  /*!50705 place GEOMETRY */ /*!80003 SRID 0 */ /*!50705 NOT NULL,*/
  CONSTRAINT made_by FOREIGN KEY (studio_id) REFERENCES studio (id) ON UPDATE CASCADE
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;
CREATE TABLE studio (id TINYINT UNSIGNED PRIMARY KEY, name CHAR(20)) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;

SET @old_default_storage_engine = @@default_storage_engine;
SET @@default_storage_engine = 'MyISAM';
CREATE TABLE movie_words (id SMALLINT PRIMARY KEY, title VARCHAR(60), FULLTEXT KEY words (title)) DEFAULT CHARSET=utf8mb4;
SET @@default_storage_engine = @old_default_storage_engine;
CREATE TABLE visit (id INT PRIMARY KEY)ENGINE=MyISAM DEFAULT CHARSET=utf8mb4;

DELIMITER ;;
CREATE TRIGGER `index_movie` AFTER INSERT ON `movie` FOR EACH ROW BEGIN
    INSERT INTO movie_words VALUES (new.id, new.title);
  END;;
DELIMITER ;

CREATE VIEW catalogue AS SELECT movie.id, title, name FROM movie JOIN studio ON studio.id = studio_id;
CREATE DEFINER=CURRENT_USER SQL SECURITY INVOKER VIEW titles AS SELECT m.title FROM cinema.movie m;

DELIMITER $$
CREATE FUNCTION movies_of(studio INT) RETURNS INT READS SQL DATA
BEGIN
  RETURN (SELECT COUNT(*) FROM catalogue WHERE id IN (SELECT id FROM movie WHERE studio_id = studio));
END $$
DELIMITER ;

SET SQL_MODE=@OLD_SQL_MODE;
SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS;
SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS;
