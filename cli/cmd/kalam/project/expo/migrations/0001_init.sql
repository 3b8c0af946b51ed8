-- Generated from schema.sql by kalam migrate diff, in format 2.
-- EXPECTS namespace app: none

CREATE NAMESPACE `app` STRICT WITH (kalam_locked = 'user_files');
ALTER NAMESPACE `app` SET (kalam_locked = 'messages,notifications,reported_photos,reports,user_files');
CREATE USER TABLE `app`.`profiles` (
  `id` INT NOT NULL DEFAULT '1',
  `name` VARCHAR(50) NOT NULL,
  PRIMARY KEY (`id`),
  CONSTRAINT `chk_1` CHECK (id = 1),
  CONSTRAINT `chk_2` CHECK (TRIM(name) <> '')
) WITH (OWNERS = 'users', READERS = 'users');

CREATE USER TABLE `app`.`messages` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `sender` TEXT,
  `sent_at` TIMESTAMP NOT NULL DEFAULT NOW(),
  `text` VARCHAR(4000) NOT NULL DEFAULT '',
  `photo` FILE,
  PRIMARY KEY (`id`),
  INDEX `by_sender` (`sender`, `sent_at`)
) WITH (AUTHOR = 'sender', OWNERS = 'groups');

CREATE USER TABLE `app`.`reported_photos` (
  `message` BIGINT NOT NULL,
  `photo` FILE NOT NULL,
  PRIMARY KEY (`message`)
) WITH (OWNERS = 'groups');

CREATE USER TABLE `app`.`read_marks` (
  `room` VARCHAR(128) NOT NULL,
  `message` BIGINT NOT NULL,
  PRIMARY KEY (`room`)
) WITH (FLUSH_POLICY = 'none', OWNERS = 'users');

CREATE USER TABLE `app`.`blocks` (
  `user_id` VARCHAR(128) NOT NULL,
  PRIMARY KEY (`user_id`)
) WITH (FLUSH_POLICY = 'none', OWNERS = 'users');

CREATE USER TABLE `app`.`reports` (
  `message` BIGINT NOT NULL,
  `sender` TEXT,
  `text` TEXT NOT NULL,
  `photo` TEXT,
  `reported_at` TIMESTAMP NOT NULL DEFAULT NOW(),
  PRIMARY KEY (`message`)
) WITH (OWNERS = 'users');

CREATE STREAM TABLE `app`.`notifications` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `message` BIGINT NOT NULL,
  `recipient` TEXT NOT NULL,
  PRIMARY KEY (`id`)
) WITH (OWNERS = 'groups', SCOPE = 'user', TTL = '1d');

REVOKE INSERT, UPDATE ON `app`.`messages` FROM writer, admin;
GRANT INSERT (`photo`, `text`) ON `app`.`messages` TO writer, admin;
CREATE POLICY `daily_messages` ON `app`.`messages` FOR INSERT TO user, reader, writer, admin CHECK ((SELECT COUNT(*) FROM messages WHERE sender = CURRENT_USER() AND sent_at > NOW() - INTERVAL 1 DAY) < 1000);
CREATE POLICY `own_photo` ON `app`.`messages` FOR INSERT TO user, reader, writer, admin CHECK (NOT EXISTS (SELECT 1 FROM user_files WHERE id = NEW.photo AND created_by <> CURRENT_USER()));
REVOKE UPDATE ON `app`.`user_files` FROM admin;
REVOKE UPDATE, DELETE ON `app`.`user_files` FROM writer;
CREATE POLICY `daily_files` ON `app`.`user_files` FOR INSERT TO user, reader, writer, admin CHECK ((SELECT COUNT(*) < 200 AND COALESCE(SUM(size), 0) + NEW.size <= 50000000 FROM user_files WHERE created_by = CURRENT_USER() AND created_at > NOW() - INTERVAL 1 DAY));
REVOKE SELECT ON `app`.`reported_photos` FROM reader, writer, admin;
REVOKE INSERT, UPDATE, DELETE ON `app`.`reported_photos` FROM writer, admin;
REVOKE INSERT, UPDATE, DELETE ON `app`.`reports` FROM user;
REVOKE SELECT ON `app`.`notifications` FROM reader, writer, admin;
REVOKE INSERT, UPDATE, DELETE ON `app`.`notifications` FROM writer, admin;
CREATE PROCEDURE app.delete_posts(member_id TEXT) COMMIT ON RETURN DO (
  DELETE FROM messages WHERE sender = member_id;
  DELETE FROM user_files WHERE created_by = member_id AND id NOT IN (SELECT photo FROM reported_photos)
);

CREATE PROCEDURE app.delete_unused_photo(file_id TEXT) DO (
  DELETE FROM user_files WHERE id = file_id
    AND NOT EXISTS (SELECT 1 FROM messages WHERE photo = file_id)
    AND NOT EXISTS (SELECT 1 FROM reported_photos WHERE photo = file_id)
);

CREATE PROCEDURE app.report(message_id BIGINT) COMMIT ON RETURN DO (
  STEP found SELECT id, sender, text, photo FROM messages WHERE id = message_id;
  RAISE 'This message has been deleted.' WHEN STEP.found.id IS NULL;
  RAISE 'You cannot report your own message.' WHEN STEP.found.sender = CURRENT_USER();
  INSERT IGNORE INTO reported_photos SELECT id, photo FROM messages WHERE id = message_id AND photo IS NOT NULL;
  INSERT IGNORE INTO app.user.reports (message, sender, text, photo)
    VALUES (STEP.found.id, STEP.found.sender, STEP.found.text, STEP.found.photo)
);

USE `app`;
CREATE FLOW `app`.`delete_photo` ON DELETE OF app.messages WHEN OLD.photo IS NOT NULL DO (CALL app.delete_unused_photo(OLD.photo));
CREATE FLOW `app`.`delete_reported_photo` ON DELETE OF app.reported_photos DO (CALL app.delete_unused_photo(OLD.photo));
CREATE FLOW `app`.`notify` ON INSERT OF app.messages DO (
  STEP room SELECT join_policy FROM system.groups WHERE id = EVENT.owner;
  WHEN STEP.room.join_policy <> 'direct' INSERT INTO app.notifications (message, recipient)
    SELECT NEW.id, user_id FROM system.group_members WHERE group_id = EVENT.owner AND user_id <> NEW.sender
);

CREATE FLOW `app`.`deliver` ON STREAM app.notifications DO (
  STEP room SELECT name FROM system.groups WHERE id = EVENT.owner;
  STEP message SELECT sender, LEFT(text, 200) AS text FROM app.messages WHERE id = NEW.message;
  STEP author SELECT name FROM app.@members.profiles WHERE _owner = STEP.message.sender;
  PUSH TO USER
    SELECT user_id FROM system.group_members WHERE group_id = EVENT.owner AND user_id = NEW.recipient
      AND EXISTS (SELECT 1 FROM app.messages WHERE id = NEW.message)
      AND NOT EXISTS (SELECT 1 FROM app.*.blocks WHERE _owner = NEW.recipient AND user_id = STEP.message.sender)
  BODY JSON_OBJECT(
    'title', LEFT(STEP.room.name, 60),
    'text', CONCAT(COALESCE(STEP.author.name, 'Someone'), ': ', IF(STEP.message.text = '', 'Photo', STEP.message.text)),
    'room', EVENT.owner
  ) URGENCY 'high'
) WITH (concurrency = 100, owner_concurrency = 32, retries = 10);

GRANT EXECUTE ON PROCEDURE `app`.`delete_posts` TO admin;
GRANT EXECUTE ON PROCEDURE `app`.`report` TO admin, reader, writer;
ALTER NAMESPACE `app` SET (kalam_locked = '');
