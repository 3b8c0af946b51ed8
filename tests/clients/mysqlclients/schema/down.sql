-- Undoes up.sql.
DROP TABLE samples;
ALTER TABLE messages DROP COLUMN tokens, MODIFY body TEXT NOT NULL;
ALTER TABLE messages DROP FOREIGN KEY messages_chat;
DROP TABLE chats, messages;
