-- Generated from schema.sql by kalam migrate diff.
CREATE NAMESPACE `app` STRICT;
CREATE USER TABLE `app`.`messages` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `sent_at` TIMESTAMP NOT NULL DEFAULT NOW(),
  `content` TEXT NOT NULL,
  PRIMARY KEY (`id`),
  CONSTRAINT `not_empty` CHECK (content <> '')
) WITH (OWNERS = 'users');
