-- Generated from schema.sql by kalam migrate diff.
CREATE NAMESPACE `app` STRICT;
-- kalam_closed refuses writes until a table's rules are complete.
CREATE USER TABLE `app`.`tasks` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `title` VARCHAR(200) NOT NULL,
  `done` BOOLEAN NOT NULL DEFAULT 'false',
  `added_by` TEXT NOT NULL DEFAULT CURRENT_USER_ID(),
  PRIMARY KEY (`id`),
  FULLTEXT INDEX `by_words` (`title`),
  CONSTRAINT `title_not_empty` CHECK (TRIM(title) <> ''),
  CONSTRAINT kalam_closed CHECK (FALSE AND `id` IS NULL)
) WITH (OWNERS = 'groups');

REVOKE INSERT (`added_by`, `id`), UPDATE (`added_by`, `id`) ON `app`.`tasks` FROM writer, admin;
CREATE POLICY `delete_own_tasks` ON `app`.`tasks` FOR DELETE TO writer CHECK (OLD.added_by = CURRENT_USER());
ALTER TABLE `app`.`tasks` DROP CHECK kalam_closed;
