-- The whole schema. `kalam dev` applies each save, and `kalam migrate diff NAME` writes the next migration.
CREATE NAMESPACE chat STRICT;

-- A room is a group, and each group has its own rows in a table, so there is no column for the room.
-- OWNERS keeps users from writing messages outside of a room.
-- AUTHOR makes the server fill in the sender, and keeps members from deleting each other's messages.
CREATE TABLE chat.messages (
  id        BIGINT AUTO_INCREMENT PRIMARY KEY,
  sender    TEXT,
  sent_at   TIMESTAMP NOT NULL DEFAULT NOW(),
  text      TEXT NOT NULL DEFAULT '',
  image     FILE,
  thread    BIGINT, -- the message that this one replies to
  edited    BOOLEAN NOT NULL DEFAULT FALSE,
  assistant ENUM('writing', 'done', 'failed'), -- NULL unless the assistant wrote it
  imported  JSON -- the original author and id, if `kalam import` wrote it
) WITH (OWNERS = 'groups', AUTHOR = 'sender');
CREATE INDEX by_thread ON chat.messages (thread);
-- Each room has its own index entries, so a search of chat.groups.messages reaches only the user's rooms.
CREATE FULLTEXT INDEX by_words ON chat.messages (text);

-- Members write only these columns, so nobody can pose as the assistant.
REVOKE INSERT, UPDATE ON chat.messages FROM writer, admin;
GRANT INSERT (text, image, thread), UPDATE (text, edited) ON chat.messages TO writer, admin;
-- `kalam import` needs these too, in the rooms that it creates.
GRANT INSERT (id, sent_at, edited, imported) ON chat.messages TO admin;

-- An admin can delete any message, but can't put words into someone's mouth.
CREATE POLICY edit_own_messages ON chat.messages FOR UPDATE CHECK (OLD.sender = CURRENT_USER() AND NEW.edited);
CREATE POLICY at_most_4000_characters ON chat.messages FOR INSERT, UPDATE
  CHECK (CHAR_LENGTH(text) <= 4000 OR imported IS NOT NULL);

-- The room of each conversation that the user has imported. `kalam import` writes it.
CREATE TABLE chat.imports (source TEXT PRIMARY KEY, group_id TEXT NOT NULL) WITH (OWNERS = 'users');

-- Nobody can replace the image of a message. A room's files and rows count against its creator's quota,
-- so an admin can delete whatever a member has written, here and in every other table of a room.
REVOKE UPDATE, DELETE ON chat.user_files FROM writer, admin;
GRANT DELETE ON chat.user_files TO admin;

-- One row for each user. Everyone who is signed in can read it, and only its owner can change it.
CREATE TABLE chat.profiles (
  id     INT PRIMARY KEY DEFAULT 1 CHECK (id = 1),
  name   VARCHAR(50) NOT NULL,
  avatar FILE
) WITH (OWNERS = 'users', READERS = 'users');

-- The first screen reads all of the next three tables, so FLUSH_POLICY keeps their small rows on the server's disk.
CREATE TABLE chat.reactions (
  message BIGINT,
  emoji   VARCHAR(8),
  who     TEXT,
  PRIMARY KEY (message, emoji, who)
) WITH (OWNERS = 'groups', AUTHOR = 'who', FLUSH_POLICY = 'none');
-- Not even an admin can change another member's row. AUTHOR already keeps writers from deleting it.
CREATE POLICY own_reaction ON chat.reactions FOR INSERT, UPDATE CHECK (who = CURRENT_USER());

-- How far the user has read in each room, for their unread counts. These rows are private.
CREATE TABLE chat.read_marks (group_id TEXT PRIMARY KEY, id BIGINT NOT NULL)
  WITH (OWNERS = 'users', FLUSH_POLICY = 'none');

-- The same position in the room's own rows, where the other members can see it.
CREATE TABLE chat.receipts (who TEXT PRIMARY KEY, message BIGINT NOT NULL)
  WITH (OWNERS = 'groups', AUTHOR = 'who', FLUSH_POLICY = 'none');
CREATE POLICY own_receipt ON chat.receipts FOR INSERT, UPDATE CHECK (who = CURRENT_USER());

-- Who has the room open. The server deletes a row when its connection ends.
CREATE STREAM TABLE chat.presence (
  id     BIGINT AUTO_INCREMENT PRIMARY KEY,
  who    TEXT,
  typing BOOLEAN NOT NULL DEFAULT FALSE
) WITH (OWNERS = 'groups', TTL = '5m', AUTHOR = 'who');
CREATE POLICY own_presence ON chat.presence FOR INSERT, UPDATE CHECK (who = CURRENT_USER());

-- A deleted message takes its reactions, its replies and its image with it.
CREATE FLOW chat.clean_up ON DELETE OF chat.messages DO (
  DELETE FROM chat.reactions WHERE message = OLD.id;
  DELETE FROM chat.messages WHERE thread = OLD.id;
  WHEN OLD.image IS NOT NULL DELETE FROM chat.user_files
    WHERE id = OLD.image AND NOT EXISTS (SELECT 1 FROM chat.messages WHERE image = OLD.image)
);

-- Replies from a Slack export go into their threads.
CREATE FLOW chat.imported_threads ON INSERT OF chat.messages WHEN NEW.imported->>'$.thread' IS NOT NULL DO (
  UPDATE chat.messages AS reply JOIN chat.messages AS parent ON parent.id = CAST(NEW.imported->>'$.thread' AS SIGNED)
    SET reply.thread = parent.id WHERE reply.id = NEW.id AND parent.id <> NEW.id
);

-- If the model never finishes an answer, the room stops waiting for it.
CREATE FLOW chat.answer_timeout ON INSERT OF chat.messages WHEN NEW.assistant = 'writing' DO (
  WAIT '2m';
  UPDATE chat.messages SET assistant = 'failed' WHERE id = NEW.id AND assistant = 'writing'
);
