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
