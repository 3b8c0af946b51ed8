-- The whole back end. Edit it while kalam dev runs; AGENTS.md explains how.
CREATE NAMESPACE app STRICT;
USE app;

-- One row for each user. Everyone who is signed in, even a guest, can list them all, and only
-- its owner can change it.
CREATE TABLE profiles (
  id   INT PRIMARY KEY DEFAULT 1 CHECK (id = 1),
  name VARCHAR(50) NOT NULL CHECK (TRIM(name) <> '')
) WITH (OWNERS = 'users', READERS = 'users');

-- A room is a group. Each group has its own rows, which only its members can reach, so there is no
-- column for the room. AUTHOR fills in the sender, and only the sender or an admin can delete a row.
CREATE TABLE messages (
  id      BIGINT AUTO_INCREMENT PRIMARY KEY,
  sender  TEXT,
  sent_at TIMESTAMP NOT NULL DEFAULT NOW(),
  text    VARCHAR(4000) NOT NULL DEFAULT '',
  photo   FILE,
  INDEX by_sender (sender, sent_at)
) WITH (OWNERS = 'groups', AUTHOR = 'sender');

-- Nobody can choose a message's id, sender or time, edit it, or replace its photo. Admins can
-- delete whatever a member has uploaded.
REVOKE INSERT, UPDATE ON messages FROM writer, admin;
GRANT INSERT (text, photo) ON messages TO writer, admin;
REVOKE UPDATE, DELETE ON user_files FROM writer, admin;
GRANT DELETE ON user_files TO admin;

-- A member can't attach another's photo, which would keep its owner from deleting it.
CREATE POLICY own_photo ON messages FOR INSERT
  CHECK (NOT EXISTS (SELECT 1 FROM user_files WHERE id = NEW.photo AND created_by <> CURRENT_USER()));

-- In a day, a member can add 1,000 messages and 200 files of 50 MB in all to a room. So one member
-- needs weeks to fill the room's quota. Unfinished uploads count too.
CREATE POLICY daily_messages ON messages FOR INSERT CHECK (
  (SELECT COUNT(*) FROM messages WHERE sender = CURRENT_USER() AND sent_at > NOW() - INTERVAL 1 DAY) < 1000
);
CREATE POLICY daily_files ON user_files FOR INSERT CHECK (
  (SELECT COUNT(*) < 200 AND COALESCE(SUM(size), 0) + NEW.size <= 50000000 FROM user_files
    WHERE created_by = CURRENT_USER() AND created_at > NOW() - INTERVAL 1 DAY)
);

-- A file can't be deleted while a row refers to it, so a row here keeps a reported photo until you
-- have reviewed it. No member can read or change this table.
CREATE TABLE reported_photos (message BIGINT PRIMARY KEY, photo FILE NOT NULL) WITH (OWNERS = 'groups');
REVOKE ALL ON reported_photos FROM reader, writer, admin;

-- A photo goes with the last row that refers to it.
CREATE PROCEDURE delete_unused_photo(file_id TEXT) DO (
  DELETE FROM user_files WHERE id = file_id
    AND NOT EXISTS (SELECT 1 FROM messages WHERE photo = file_id)
    AND NOT EXISTS (SELECT 1 FROM reported_photos WHERE photo = file_id)
);
CREATE FLOW app.delete_photo ON DELETE OF app.messages WHEN OLD.photo IS NOT NULL DO (CALL app.delete_unused_photo(OLD.photo));
CREATE FLOW app.delete_reported_photo ON DELETE OF app.reported_photos DO (CALL app.delete_unused_photo(OLD.photo));

-- Deletes a member's messages and files, including files that no message shows.
CREATE PROCEDURE delete_posts(member_id TEXT) COMMIT ON RETURN DO (
  DELETE FROM messages WHERE sender = member_id;
  DELETE FROM user_files WHERE created_by = member_id AND id NOT IN (SELECT photo FROM reported_photos)
);
GRANT EXECUTE ON PROCEDURE delete_posts TO admin;

-- The next two tables are private, and the first screen needs them, so FLUSH_POLICY keeps them on
-- the server's disk. They hold the last message that the user has read in each room, and the people
-- whose messages the app hides.
CREATE TABLE read_marks (room VARCHAR(128) PRIMARY KEY, message BIGINT NOT NULL)
  WITH (OWNERS = 'users', FLUSH_POLICY = 'none');
CREATE TABLE blocks (user_id VARCHAR(128) PRIMARY KEY)
  WITH (OWNERS = 'users', FLUSH_POLICY = 'none');

-- A report copies the text, so the sender can't take it back. It belongs to the reporter, whose
-- quota it uses. To review them all, run as root: SELECT * FROM app.*.reports
CREATE TABLE reports (
  message     BIGINT PRIMARY KEY,
  sender      TEXT,
  text        TEXT NOT NULL,
  photo       TEXT,
  reported_at TIMESTAMP NOT NULL DEFAULT NOW()
) WITH (OWNERS = 'users');
REVOKE INSERT, UPDATE, DELETE ON reports FROM user;

CREATE PROCEDURE report(message_id BIGINT) COMMIT ON RETURN DO (
  STEP found SELECT id, sender, text, photo FROM messages WHERE id = message_id;
  RAISE 'This message has been deleted.' WHEN STEP.found.id IS NULL;
  RAISE 'You cannot report your own message.' WHEN STEP.found.sender = CURRENT_USER();
  INSERT IGNORE INTO reported_photos SELECT id, photo FROM messages WHERE id = message_id AND photo IS NOT NULL;
  INSERT IGNORE INTO app.user.reports (message, sender, text, photo)
    VALUES (STEP.found.id, STEP.found.sender, STEP.found.text, STEP.found.photo)
);
GRANT EXECUTE ON PROCEDURE report TO reader, writer, admin;

-- Each message adds a row here for every other member, and each row gets its own run of deliver. So
-- members are notified at the same time, and a retry for one of them holds up nobody else.
CREATE STREAM TABLE notifications (
  id        BIGINT AUTO_INCREMENT PRIMARY KEY,
  message   BIGINT NOT NULL,
  recipient TEXT NOT NULL
) WITH (OWNERS = 'groups', TTL = '1d');
REVOKE ALL ON notifications FROM reader, writer, admin;

-- Direct groups are skipped, because any stranger can open one.
CREATE FLOW app.notify ON INSERT OF app.messages DO (
  STEP room SELECT join_policy FROM system.groups WHERE id = EVENT.owner;
  WHEN STEP.room.join_policy <> 'direct' INSERT INTO app.notifications (message, recipient)
    SELECT NEW.id, user_id FROM system.group_members WHERE group_id = EVENT.owner AND user_id <> NEW.sender
);

-- Each attempt of the PUSH runs its query again. So even a retry skips a member who has left or has
-- blocked the sender, and a deleted message. A member without a registered phone is no error.
CREATE FLOW app.deliver ON STREAM app.notifications DO (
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
