-- Generated from schema.sql by kalam migrate diff, in format 2.
-- EXPECTS namespace app: none

CREATE NAMESPACE `app` STRICT;
ALTER NAMESPACE `app` SET (kalam_locked = 'tasks');
CREATE USER TABLE `app`.`tasks` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `title` VARCHAR(200) NOT NULL,
  `done` BOOLEAN NOT NULL DEFAULT 'false',
  `added_by` TEXT NOT NULL DEFAULT CURRENT_USER_ID(),
  PRIMARY KEY (`id`),
  FULLTEXT INDEX `by_words` (`title`),
  CONSTRAINT `title_not_empty` CHECK (TRIM(title) <> '')
) WITH (OWNERS = 'groups');

REVOKE INSERT (`added_by`, `id`), UPDATE (`added_by`, `id`) ON `app`.`tasks` FROM writer, admin;
CREATE POLICY `delete_own_tasks` ON `app`.`tasks` FOR DELETE TO writer CHECK (OLD.added_by = CURRENT_USER());
ALTER NAMESPACE `app` SET (kalam_locked = '');
