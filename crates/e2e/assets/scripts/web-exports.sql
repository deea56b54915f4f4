-- The forms in which web interfaces export. The first adds keys after the rows.
SET SQL_MODE = "NO_AUTO_VALUE_ON_ZERO";
START TRANSACTION;
SET time_zone = "+00:00";
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET NAMES utf8mb4 */;

DELIMITER $$
CREATE DEFINER=`root`@`localhost` FUNCTION `twice` (`n` INT) RETURNS INT(11) NO SQL RETURN 2 * n$$
DELIMITER ;

CREATE TABLE `post` (`id` int(11) NOT NULL, `body` text NOT NULL, `size` int(11) DEFAULT NULL) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
INSERT INTO `post` (`id`, `body`, `size`) VALUES
(1, 'It\'s\r\nhere', 10);
DELIMITER $$
CREATE TRIGGER `measure` BEFORE INSERT ON `post` FOR EACH ROW SET NEW.size = twice(LENGTH(NEW.body))
$$
DELIMITER ;
CREATE TABLE `long_posts` (
`id` int(11)
);
DROP TABLE IF EXISTS `long_posts`;
CREATE ALGORITHM=UNDEFINED DEFINER=`editor`@`localhost` SQL SECURITY DEFINER VIEW `long_posts`  AS SELECT `post`.`id` AS `id` FROM `post` WHERE `post`.`size` > 3 ;
ALTER TABLE `post`
  ADD PRIMARY KEY (`id`);
ALTER TABLE `post`
  MODIFY `id` int(11) NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=2;
COMMIT;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;

-- The second leaves the definers out, and has no footer.
SET NAMES utf8;
SET foreign_key_checks = 0;
DELIMITER ;;
DROP EVENT IF EXISTS `expire`;;
CREATE EVENT `expire` ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01 00:00:00' ON COMPLETION NOT PRESERVE ENABLE DO DELETE FROM post WHERE id < 0;;
DELIMITER ;
DROP VIEW IF EXISTS `post_count`;
CREATE TABLE `post_count` (`n` bigint(21));
DROP TABLE IF EXISTS `post_count`;
CREATE ALGORITHM=UNDEFINED SQL SECURITY DEFINER VIEW `post_count` AS select count(0) AS `n` from `long_posts`;
