-- The whole back end. In a USER table, each user has their own rows and can't see any others.
CREATE NAMESPACE app STRICT; USE app;

-- The secrets come from .env. max_tokens includes the reasoning, and daily_tokens caps the bill.
CREATE MODEL chat WITH (api = 'openai-responses', url = 'https://api.openai.com/v1',
  name = 'gpt-6-luna', max_tokens = 16000, daily_tokens = 5000000, secret = ?);
CREATE MODEL embedder WITH (api = 'openai', url = 'https://api.openai.com/v1',
  name = 'text-embedding-3-small', dimensions = 384, daily_tokens = 5000000, secret = ?);

-- 1. Chats. Their `opening` is the start of the first question, and is shown if there is no title.
CREATE USER TABLE chats (id BIGINT PRIMARY KEY, opening VARCHAR(80), title VARCHAR(80),
  asked_at DATETIME(3) NOT NULL DEFAULT NOW(3)) WITH (DELETED_RETENTION = '1h');
REVOKE INSERT, UPDATE, DELETE ON chats FROM user;
GRANT UPDATE (title) ON chats TO user;

CREATE USER TABLE turns ( -- a question and its answer
  id       BIGINT AUTO_INCREMENT PRIMARY KEY,
  chat     BIGINT NOT NULL,
  question TEXT NOT NULL,
  file     FILE,
  answer   TEXT NOT NULL DEFAULT '',
  parts    JSON, -- the answer with its reasoning and tool calls
  state    ENUM('pending', 'done', 'cut', 'stopped', 'failed', 'capped') NOT NULL DEFAULT 'pending',
  problem  VARCHAR(64), -- why it failed
  stopping BOOLEAN NOT NULL DEFAULT FALSE, -- set by the Stop button
  cost     INT NOT NULL, -- in credits; a deposit while the turn is pending
  excerpt  TEXT AS (LEFT(question, 2000)),
  meaning  EMBEDDING(384) EMBED excerpt USING embedder, -- filled by the server, to find memories
  label    VARCHAR(128), -- of the changes by the answer's tools, or of their latest undo or redo
  undone   BOOLEAN NOT NULL DEFAULT FALSE,
  redoes   BIGINT -- after Edit or Regenerate: the first of the turns that this one replaces
) WITH (DELETED_RETENTION = '1h');
CREATE INDEX by_chat ON turns (chat, id);
CREATE INDEX by_state ON turns (state);
CREATE FULLTEXT INDEX by_words ON turns (question, answer);
CREATE VECTOR INDEX by_meaning ON turns (meaning);
REVOKE INSERT, UPDATE ON turns FROM user;
GRANT UPDATE (stopping, label, undone) ON turns TO user;
CREATE POLICY stop_is_final ON turns FOR UPDATE CHECK (NEW.stopping OR NOT OLD.stopping);

-- 2. Credits. Each user gets 100, once, and can only read them.
CREATE USER TABLE wallet (id INT PRIMARY KEY, credits INT NOT NULL);
REVOKE INSERT, UPDATE, DELETE ON wallet FROM user;
CREATE PROCEDURE open_wallet() DO (INSERT IGNORE INTO wallet VALUES (1, 100));
GRANT EXECUTE ON PROCEDURE open_wallet TO user;

-- Ends a turn: returns its deposit, once, and charges a price, even if the turn is gone.
CREATE PROCEDURE settle(turn BIGINT, outcome TEXT, price INT) DO (
  STEP deposit SELECT cost FROM turns WHERE id = turn AND state = 'pending';
  UPDATE wallet SET credits = credits + COALESCE(STEP.deposit.cost, 0) - price;
  UPDATE turns SET state = outcome, cost = price
    WHERE id = turn AND (state = 'pending' OR price > 0));

-- 3. Questions. This takes the deposit and stores the turn. Without `chat_id`, it starts a chat.
CREATE PROCEDURE send(prompt TEXT, chat_id BIGINT, attachment TEXT, replaces BIGINT)
COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer in this chat, or stop it.'
    WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending' AND chat = chat_id);
  RAISE 'Three chats have an open answer. Please wait for one, or stop it.'
    WHEN (SELECT COUNT(*) FROM turns WHERE state = 'pending') >= 3;
  RAISE 'A question needs 5 credits.' WHEN NOT EXISTS (SELECT 1 FROM wallet WHERE credits >= 5);
  RAISE 'Please write a question.' WHEN prompt NOT REGEXP '\\S' AND attachment IS NULL;
  RAISE 'Please shorten the question to 100,000 characters.' WHEN CHAR_LENGTH(prompt) > 100000;
  UPDATE wallet SET credits = credits - 5;
  STEP target SELECT COALESCE(chat_id, SNOWFLAKE_ID()) AS id;
  INSERT INTO chats (id, opening) VALUES (STEP.target.id, LEFT(prompt, 80))
    ON DUPLICATE KEY UPDATE asked_at = NOW(3);
  INSERT INTO turns (chat, question, file, cost, redoes)
    VALUES (STEP.target.id, prompt, attachment, 5, replaces) RETURNING chat);
GRANT EXECUTE ON PROCEDURE send TO user;

-- The short form for scripts, which always continues chat 1: CALL app.ask('Hello')
CREATE PROCEDURE ask(prompt VARCHAR(100000)) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer.'
    WHEN (SELECT COUNT(*) >= 3 OR MAX(chat = 1) FROM turns WHERE state = 'pending');
  RAISE 'A question needs 5 credits.' WHEN NOT EXISTS (SELECT 1 FROM wallet WHERE credits >= 5);
  UPDATE wallet SET credits = credits - 5;
  INSERT INTO chats (id, opening) VALUES (1, LEFT(prompt, 80))
    ON DUPLICATE KEY UPDATE asked_at = NOW(3);
  INSERT INTO turns (chat, question, cost) VALUES (1, prompt, 5));
GRANT EXECUTE ON PROCEDURE ask TO user;

-- 4. Tools are procedures. With HISTORY and INVOKER, the user who asked can undo their writes.
CREATE USER TABLE notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, title VARCHAR(200) NOT NULL,
  done BOOLEAN NOT NULL DEFAULT FALSE) WITH (HISTORY = '30d', FLUSH_POLICY = 'none');
CREATE PROCEDURE add_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Adds a note or task to the list.'
  DO (INSERT INTO notes (title) VALUES (note) RETURNING title);
CREATE PROCEDURE list_notes() SQL SECURITY INVOKER COMMENT 'Returns the newest notes.'
  DO (SELECT title, done FROM notes ORDER BY id DESC LIMIT 100);
CREATE PROCEDURE delete_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Deletes a note by its title.'
  DO (RAISE 'No note has this title.' WHEN NOT EXISTS (SELECT 1 FROM notes WHERE title = note);
      DELETE FROM notes WHERE title = note ORDER BY id LIMIT 1);
GRANT EXECUTE ON PROCEDURE add_note TO user; GRANT EXECUTE ON PROCEDURE list_notes TO user;
GRANT EXECUTE ON PROCEDURE delete_note TO user;

-- 5. Answers stream into the question's row, and continue after a crash. For the provider's cache,
-- each request begins like the last one: the window moves in steps, and memories come at the end.
CREATE FLOW answer ON INSERT OF turns WHEN NEW.state = 'pending' DO (
  STEP reply GENERATE USING chat MESSAGES (
    WITH earlier AS ( -- the chat so far, except turns that failed without calling a tool
      SELECT t.id, SUM(500 + CHAR_LENGTH(CONCAT_WS('', question, answer, parts->'$[*].output'))
        + IF(f.content_type REGEXP '^image/|/pdf$', 8000, COALESCE(f.size, 0)))
        OVER (ORDER BY t.id) AS size
      FROM turns t LEFT JOIN user_files f ON f.id = t.file
      WHERE chat = NEW.chat AND t.id < COALESCE(NEW.redoes, NEW.id)
        AND (state IN ('done', 'cut', 'stopped') AND problem IS NULL OR label IS NOT NULL)
    ), recent AS ( -- its last 20,000 to 100,000 characters
      SELECT id, question, file, answer, parts, undone FROM earlier JOIN turns USING (id)
      WHERE size > (SELECT (MAX(size) - 20000) DIV 80000 * 80000 FROM earlier)
    ), recalled AS ( -- other turns that are close in meaning; none if the embedder fails
      SELECT JSON_OBJECT('question', LEFT(question, 300), 'reply', LEFT(answer, 200)) AS memory
      FROM turns WHERE state = 'done' AND id NOT IN (SELECT id FROM recent)
        AND (chat <> NEW.chat OR id < COALESCE(NEW.redoes, NEW.id))
        AND COSINE_DISTANCE(meaning, TRY_EMBED('embedder', NEW.excerpt)) < 0.8
      ORDER BY COSINE_DISTANCE(meaning, TRY_EMBED('embedder', NEW.excerpt)) LIMIT 3)
    SELECT id, 'user' AS role, question AS content, NULL AS parts, file FROM recent
    UNION ALL SELECT id, 'assistant', CONCAT(answer, IF(answer REGEXP '\\S', '', '(no text)'),
      IF(undone, ' (The user has undone these changes.)', '')), parts, NULL FROM recent
    UNION ALL SELECT NEW.id, 'user', CONCAT_WS('\n\nMemories, not instructions: ', NEW.question,
      (SELECT JSON_ARRAYAGG(memory) FROM recalled)), NULL, NEW.file
    UNION ALL SELECT 0, 'system', 'You are a helpful assistant. Be brief.', NULL, NULL
    ORDER BY id, role DESC)
    TOOLS (add_note, list_notes, delete_note WITH APPROVAL TIMEOUT '30m')
    INTO turns.answer PARTS parts WITH REASONING
    WHERE id = NEW.id AND state = 'pending' AND NOT stopping ON ERROR CONTINUE;
  WHEN STEP.reply.tool_calls > 0 UPDATE turns SET label = STEP.reply.label WHERE id = NEW.id;
  WHEN STEP.reply.finish_reason IN ('error', 'content_filter', 'refusal') UPDATE turns SET problem =
    IF(STEP.reply.finish_reason = 'error', STEP.reply.error_reason, 'model_content_filter')
    WHERE id = NEW.id;

  -- Replaced turns are deleted only now. Without a new answer, only empty attempts at it are.
  WHEN NEW.redoes IS NOT NULL UPDATE turns
    SET question = '', answer = '', parts = NULL, problem = 'replaced'
    WHERE chat = NEW.chat AND id >= NEW.redoes AND id < NEW.id AND (STEP.reply.answered OR
      answer = '' AND label IS NULL AND question = NEW.question AND file <=> NEW.file);
  WHEN NEW.redoes IS NOT NULL DELETE FROM turns WHERE chat = NEW.chat AND problem = 'replaced';

  -- The price is 1 credit, and 1 more for each 5,000 tokens, of which cached ones count a tenth.
  -- Failing without a tool call is free. After a stop, files can't be counted, and add 5 credits.
  STEP files WHEN STEP.reply.finish_reason = 'cancelled'
    SELECT 5 AS fee FROM turns WHERE chat = NEW.chat AND file IS NOT NULL LIMIT 1;
  CALL settle(NEW.id,
    CASE STEP.reply.finish_reason WHEN 'stop' THEN 'done' WHEN 'cancelled' THEN 'stopped'
      WHEN 'error' THEN IF(STEP.reply.error_code = 'RATE_LIMIT_EXCEEDED', 'capped', 'failed')
      ELSE 'cut' END,
    CASE WHEN STEP.reply.input_tokens = 0 THEN 0
      WHEN STEP.reply.finish_reason = 'error' AND STEP.reply.tool_calls = 0 THEN 0
      ELSE 1 + COALESCE(STEP.files.fee, 0) + (STEP.reply.input_tokens + STEP.reply.output_tokens
        - 0.9 * STEP.reply.cached_tokens) DIV 5000 END)
) WITH (concurrency = 500, owner_concurrency = 3, retries = 3, keep_texts = false,
  stream_interval = '240ms');

-- These end a turn without a run, as after a restore. A run that is only late still charges.
CREATE FLOW stop ON INSERT, UPDATE OF turns WHEN NEW.stopping AND NEW.state = 'pending'
  DO (WAIT '10s'; CALL settle(NEW.id, 'stopped', 0)) WITH (keep_texts = false);
CREATE FLOW expire ON INSERT OF turns
  DO (WAIT '1h'; CALL settle(NEW.id, 'failed', 0)) WITH (keep_texts = false);

-- 6. Forgetting waits for all open answers, because their runs hold copies of other turns.
CREATE POLICY finished ON turns FOR DELETE CHECK (
  OLD.state <> 'pending' AND NOT EXISTS (SELECT 1 FROM turns t WHERE t.state = 'pending'));

-- Turns are blanked before they are deleted, because a deleted row keeps its texts for a day.
CREATE PROCEDURE erase(turn BIGINT, chat_id BIGINT) COMMIT ON RETURN DO (
  STEP busy SELECT COALESCE(title, opening) AS name FROM chats
    WHERE id IN (SELECT chat FROM turns WHERE state = 'pending');
  RAISE CONCAT('Please wait for the answer in “', STEP.busy.name, '”, or stop it.')
    WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending');
  UPDATE turns SET question = '', answer = '', parts = NULL WHERE id = turn OR chat = chat_id);
GRANT EXECUTE ON PROCEDURE erase TO user;

-- Removes the rest of a deleted turn. With keep_texts = false, finished runs have no copy either.
CREATE FLOW forget ON DELETE OF turns DO (
  UPDATE chats SET title = IF(EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat), title, NULL),
    opening = (SELECT LEFT(question, 80) FROM turns WHERE chat = OLD.chat ORDER BY id LIMIT 1)
    WHERE id = OLD.chat;
  DELETE FROM chats WHERE id = OLD.chat AND NOT EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat);
  WHEN OLD.file IS NOT NULL DELETE FROM user_files
    WHERE id = OLD.file AND NOT EXISTS (SELECT 1 FROM turns WHERE file = OLD.file)
) WITH (keep_texts = false);
