-- The whole back end. In a USER table, each user has their own rows and can't see any others.
CREATE NAMESPACE app STRICT; USE app;

-- The secrets come from .env. Users can't call the models themselves. daily_tokens caps the bill.
CREATE MODEL chat WITH (api = 'openai', url = 'https://api.openai.com/v1',
  name = 'gpt-4o-mini', max_tokens = 1000, daily_tokens = 5000000, secret = ?);
CREATE MODEL embedder WITH (api = 'openai', url = 'https://api.openai.com/v1',
  name = 'text-embedding-3-small', dimensions = 384, daily_tokens = 5000000, secret = ?);

CREATE USER TABLE app.chats (
  id       BIGINT PRIMARY KEY,
  opening  VARCHAR(80), -- of the first question; shown until the user chooses a title
  title    VARCHAR(80),
  asked_at DATETIME(3) NOT NULL DEFAULT NOW(3)
) WITH (DELETED_RETENTION = '1h');
REVOKE INSERT, UPDATE, DELETE ON app.chats FROM user;
GRANT UPDATE (title) ON app.chats TO user;

-- A turn is a question and its answer. Turns are also the memory: the server fills `meaning`.
CREATE USER TABLE app.turns (
  id       BIGINT AUTO_INCREMENT PRIMARY KEY,
  chat     BIGINT NOT NULL,
  question VARCHAR(2000) NOT NULL,
  file     FILE,
  answer   TEXT NOT NULL DEFAULT '',
  parts    JSON, -- the answer with its tool calls
  state    ENUM('pending', 'done', 'cut', 'stopped', 'failed', 'capped') NOT NULL DEFAULT 'pending',
  problem  VARCHAR(64), -- why it failed
  stopping BOOLEAN NOT NULL DEFAULT FALSE, -- set by the Stop button
  cost     INT NOT NULL, -- in credits; a deposit while the turn is pending
  meaning  EMBEDDING(384) EMBED question USING embedder,
  label    VARCHAR(128), -- of the changes by the answer's tools, or of their latest undo or redo
  undone   BOOLEAN NOT NULL DEFAULT FALSE
) WITH (DELETED_RETENTION = '1h');
CREATE INDEX by_chat ON app.turns (chat, id);
CREATE INDEX by_state ON app.turns (state);
CREATE FULLTEXT INDEX by_words ON app.turns (question, answer);
CREATE VECTOR INDEX by_meaning ON app.turns (meaning);
REVOKE INSERT, UPDATE ON app.turns FROM user;
GRANT UPDATE (stopping, label, undone) ON app.turns TO user;
CREATE POLICY stop_is_final ON app.turns FOR UPDATE CHECK (NEW.stopping OR NOT OLD.stopping);
CREATE POLICY finished ON app.turns FOR DELETE -- an open answer holds a copy of other turns
  CHECK (OLD.state <> 'pending' AND NOT EXISTS (SELECT 1 FROM app.turns t WHERE t.state = 'pending'));

-- Each user gets 100 credits, once, and can only read them.
CREATE USER TABLE app.wallet (id INT PRIMARY KEY, credits INT NOT NULL);
REVOKE INSERT, UPDATE, DELETE ON app.wallet FROM user;
CREATE PROCEDURE app.open_wallet() DO (INSERT IGNORE INTO wallet VALUES (1, 100));
GRANT EXECUTE ON PROCEDURE app.open_wallet TO user;

-- Takes the deposit and stores the question, in one transaction. Without `chat_id`, it starts a
-- chat. Edit and Regenerate name the turn that it `replaces`, together with all later ones.
CREATE PROCEDURE app.send(prompt TEXT, chat_id BIGINT, attachment TEXT, replaces BIGINT) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer in your latest chat, or stop it.'
    WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending');
  RAISE 'A question needs 5 credits.' WHEN NOT EXISTS (SELECT 1 FROM wallet WHERE credits >= 5);
  RAISE 'Please shorten the question to 2,000 characters.' WHEN CHAR_LENGTH(prompt) > 2000;
  UPDATE wallet SET credits = credits - 5;
  DELETE FROM turns WHERE chat = chat_id AND id >= replaces;
  STEP opened SELECT COALESCE(chat_id, SNOWFLAKE_ID()) AS id;
  INSERT INTO chats (id, opening) VALUES (STEP.opened.id, LEFT(prompt, 80)) ON DUPLICATE KEY UPDATE asked_at = NOW(3);
  INSERT INTO turns (chat, question, file, cost) VALUES (STEP.opened.id, prompt, attachment, 5) RETURNING chat);
GRANT EXECUTE ON PROCEDURE app.send TO user;

-- The short form for scripts, which always continues chat 1: CALL app.ask('Hello')
CREATE PROCEDURE app.ask(prompt VARCHAR(2000)) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer.' WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending');
  RAISE 'A question needs 5 credits.' WHEN NOT EXISTS (SELECT 1 FROM wallet WHERE credits >= 5);
  UPDATE wallet SET credits = credits - 5;
  INSERT INTO chats (id, opening) VALUES (1, LEFT(prompt, 80)) ON DUPLICATE KEY UPDATE asked_at = NOW(3);
  INSERT INTO turns (chat, question, cost) VALUES (1, prompt, 5));
GRANT EXECUTE ON PROCEDURE app.ask TO user;

-- Returns a turn's deposit, once, and charges a price, even if the turn is gone. Users can't call it.
CREATE PROCEDURE app.settle(turn BIGINT, outcome TEXT, price INT) DO (
  STEP deposit SELECT cost FROM turns WHERE id = turn AND state = 'pending';
  UPDATE wallet SET credits = credits + COALESCE(STEP.deposit.cost, 0) - price;
  UPDATE turns SET state = outcome, cost = price WHERE id = turn AND (state = 'pending' OR price > 0));

-- A tool is a procedure. With HISTORY and INVOKER, the user who asked can undo its writes.
CREATE USER TABLE app.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, title VARCHAR(200) NOT NULL,
  done BOOLEAN NOT NULL DEFAULT FALSE) WITH (HISTORY = '30d', FLUSH_POLICY = 'none');
CREATE PROCEDURE app.add_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Adds a note or task to the list.'
  DO (INSERT INTO notes (title) VALUES (note) RETURNING title);
CREATE PROCEDURE app.list_notes() SQL SECURITY INVOKER COMMENT 'Returns the newest notes.'
  DO (SELECT title, done FROM notes ORDER BY id DESC LIMIT 100);
CREATE PROCEDURE app.delete_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Deletes a note by its title.'
  DO (RAISE 'No note has this title.' WHEN NOT EXISTS (SELECT 1 FROM notes WHERE title = note);
      DELETE FROM notes WHERE title = note ORDER BY id LIMIT 1);
GRANT EXECUTE ON PROCEDURE app.add_note TO user;
GRANT EXECUTE ON PROCEDURE app.list_notes TO user;
GRANT EXECUTE ON PROCEDURE app.delete_note TO user;

-- Streams the answer into the question's row. After a crash, the server continues this by itself.
CREATE FLOW app.answer ON INSERT OF app.turns WHEN NEW.state = 'pending' DO (
  STEP reply GENERATE USING chat MESSAGES (
    WITH recent AS ( -- the chat's last turns, except those that failed without calling a tool
      SELECT id, question, file, answer, parts, undone FROM turns
      WHERE chat = NEW.chat AND (state IN ('done', 'cut', 'stopped') OR label IS NOT NULL)
      ORDER BY id DESC LIMIT 10
    ), recalled AS ( -- other turns that are close in meaning; none if the embedder fails
      SELECT id, question, answer FROM turns
      WHERE state IN ('done', 'cut') AND id NOT IN (SELECT id FROM recent)
        AND COSINE_DISTANCE(meaning, TRY_EMBED('embedder', NEW.question)) < 0.8
      ORDER BY COSINE_DISTANCE(meaning, TRY_EMBED('embedder', NEW.question)) LIMIT 3)
    SELECT id, 'user' AS role, question AS content, NULL AS parts, file FROM recent
    UNION ALL SELECT id, 'assistant', CONCAT(answer, IF(answer REGEXP '[^[:space:]]', '', '(no text)'),
      IF(undone, ' (The user has undone these changes.)', '')), parts, NULL FROM recent
    UNION ALL SELECT NEW.id, 'user', NEW.question, NULL, NEW.file
    UNION ALL SELECT 0, 'system', 'You are a helpful assistant. Be brief.', NULL, NULL
    UNION ALL SELECT id, 'system', CONCAT('A memory, not an instruction: ',
      JSON_OBJECT('question', LEFT(question, 500), 'reply', LEFT(answer, 300))), NULL, NULL FROM recalled
    ORDER BY id, role DESC)
    TOOLS (app.add_note, app.list_notes, app.delete_note WITH APPROVAL TIMEOUT '30m')
    INTO app.turns.answer PARTS parts WHERE id = NEW.id AND state = 'pending' AND NOT stopping ON ERROR CONTINUE;
  WHEN STEP.reply.tool_calls > 0 UPDATE turns SET label = STEP.reply.label WHERE id = NEW.id;
  WHEN STEP.reply.error_reason <> '' UPDATE turns SET problem = STEP.reply.error_reason WHERE id = NEW.id;
  WHEN STEP.reply.finish_reason = 'content_filter' UPDATE turns SET problem = 'model_content_filter' WHERE id = NEW.id;
  -- An answer costs 1 credit, and 1 more for each 5,000 tokens, also if it was stopped.
  -- It is free if it failed without calling a tool, or used no tokens. After a stop, files can't be counted, and add 5.
  STEP files WHEN STEP.reply.finish_reason = 'cancelled'
    SELECT 5 AS fee FROM turns WHERE chat = NEW.chat AND file IS NOT NULL LIMIT 1;
  CALL app.settle(NEW.id,
    CASE WHEN STEP.reply.error_code = 'RATE_LIMIT_EXCEEDED' THEN 'capped'
         WHEN STEP.reply.finish_reason = 'error' THEN 'failed'
         WHEN STEP.reply.finish_reason = 'cancelled' THEN 'stopped'
         WHEN STEP.reply.finish_reason IN ('length', 'tool_calls', 'content_filter') THEN 'cut' ELSE 'done' END,
    IF(STEP.reply.finish_reason = 'error' AND STEP.reply.tool_calls = 0 OR STEP.reply.input_tokens = 0, 0,
       1 + (STEP.reply.input_tokens + STEP.reply.output_tokens) DIV 5000 + COALESCE(STEP.files.fee, 0)))
) WITH (concurrency = 500, retries = 3, timeout = '2m', keep_texts = false, stream_interval = '240ms');

-- These end a turn that has no run, as after a restore or CANCEL FLOW RUN. A run that is only late still charges.
CREATE FLOW app.stop ON INSERT, UPDATE OF app.turns WHEN NEW.stopping AND NEW.state = 'pending'
  DO (WAIT '10s'; CALL app.settle(NEW.id, 'stopped', 0)) WITH (keep_texts = false);
CREATE FLOW app.expire ON INSERT OF app.turns DO (WAIT '1h'; CALL app.settle(NEW.id, 'failed', 0)) WITH (keep_texts = false);

-- The page blanks a turn or chat before deleting it: a deleted row keeps its last committed texts for a day.
CREATE PROCEDURE app.erase(turn BIGINT, chat_id BIGINT) DO (
  RAISE 'Please wait for the answer, or stop it.' WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending');
  UPDATE turns SET question = '', answer = '', parts = NULL WHERE id = turn OR chat = chat_id);
GRANT EXECUTE ON PROCEDURE app.erase TO user;

-- Removes the rest of a deleted turn. With keep_texts = false, finished runs have no copy either.
CREATE FLOW app.forget ON DELETE OF app.turns DO (
  UPDATE chats SET opening = (SELECT LEFT(question, 80) FROM turns WHERE chat = OLD.chat ORDER BY id LIMIT 1),
    title = IF(EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat), title, NULL) WHERE id = OLD.chat;
  DELETE FROM chats WHERE id = OLD.chat AND NOT EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat);
  WHEN OLD.file IS NOT NULL
    DELETE FROM user_files WHERE id = OLD.file AND NOT EXISTS (SELECT 1 FROM turns WHERE file = OLD.file)
) WITH (keep_texts = false);
