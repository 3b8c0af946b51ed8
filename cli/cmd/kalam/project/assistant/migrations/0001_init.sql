-- Generated from schema.sql by kalam migrate diff, in format 2.
-- EXPECTS model chat: none
-- EXPECTS model embedder: none
-- EXPECTS namespace app: none

CREATE NAMESPACE `app` STRICT;
ALTER NAMESPACE `app` SET (kalam_locked = 'chats,turns,wallet');
-- The secret comes from the environment variable KALAM_MODEL_CHAT_SECRET.
CREATE MODEL `chat` WITH (api = 'openai-responses', daily_tokens = 5000000, max_tokens = 16000, name = 'gpt-6-luna', url = 'https://api.openai.com/v1', secret = ?);
-- The secret comes from the environment variable KALAM_MODEL_EMBEDDER_SECRET.
CREATE MODEL `embedder` WITH (api = 'openai', daily_tokens = 5000000, dimensions = 384, name = 'text-embedding-3-small', url = 'https://api.openai.com/v1', secret = ?);
CREATE USER TABLE `app`.`chats` (
  `id` BIGINT NOT NULL,
  `opening` VARCHAR(80),
  `title` VARCHAR(80),
  `asked_at` DATETIME(3) NOT NULL DEFAULT NOW(),
  PRIMARY KEY (`id`)
) WITH (DELETED_RETENTION = '1h', OWNERS = 'users');

CREATE USER TABLE `app`.`turns` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `chat` BIGINT NOT NULL,
  `question` TEXT NOT NULL,
  `file` FILE,
  `answer` TEXT NOT NULL DEFAULT '',
  `parts` JSON,
  `state` ENUM('pending', 'done', 'cut', 'stopped', 'failed', 'capped') NOT NULL DEFAULT 'pending',
  `problem` VARCHAR(64),
  `stopping` BOOLEAN NOT NULL DEFAULT 'false',
  `cost` INT NOT NULL,
  `excerpt` TEXT GENERATED ALWAYS AS (LEFT(question, 2000)) VIRTUAL,
  `meaning` EMBEDDING(384) EMBED `excerpt` USING `embedder`,
  `label` VARCHAR(128),
  `undone` BOOLEAN NOT NULL DEFAULT 'false',
  `redoes` BIGINT,
  PRIMARY KEY (`id`),
  INDEX `by_chat` (`chat`, `id`),
  VECTOR INDEX `by_meaning` (`meaning`),
  INDEX `by_state` (`state`),
  FULLTEXT INDEX `by_words` (`question`, `answer`)
) WITH (DELETED_RETENTION = '1h', OWNERS = 'users');

CREATE USER TABLE `app`.`wallet` (
  `id` INT NOT NULL,
  `credits` INT NOT NULL,
  PRIMARY KEY (`id`)
) WITH (OWNERS = 'users');

CREATE USER TABLE `app`.`notes` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `title` VARCHAR(200) NOT NULL,
  `done` BOOLEAN NOT NULL DEFAULT 'false',
  PRIMARY KEY (`id`)
) WITH (FLUSH_POLICY = 'none', HISTORY = '30d', OWNERS = 'users');

REVOKE INSERT, UPDATE, DELETE ON `app`.`chats` FROM user;
GRANT UPDATE (`title`) ON `app`.`chats` TO user;
REVOKE INSERT, UPDATE ON `app`.`turns` FROM user;
GRANT UPDATE (`label`, `stopping`, `undone`) ON `app`.`turns` TO user;
CREATE POLICY `finished` ON `app`.`turns` FOR DELETE TO user, reader, writer, admin CHECK (OLD.state <> 'pending' AND NOT EXISTS (SELECT 1 FROM turns t WHERE t.state = 'pending'));
CREATE POLICY `stop_is_final` ON `app`.`turns` FOR UPDATE TO user, reader, writer, admin CHECK (NEW.stopping OR NOT OLD.stopping);
REVOKE INSERT, UPDATE, DELETE ON `app`.`wallet` FROM user;
CREATE PROCEDURE app.add_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Adds a note or task to the list.'
  DO (INSERT INTO notes (title) VALUES (note) RETURNING title);

GRANT EXECUTE ON PROCEDURE `app`.`add_note` TO user;
CREATE PROCEDURE app.ask(prompt VARCHAR(100000)) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer.'
    WHEN (SELECT COUNT(*) >= 3 OR MAX(chat = 1) FROM turns WHERE state = 'pending');
  RAISE 'A question needs 5 credits.' WHEN NOT EXISTS (SELECT 1 FROM wallet WHERE credits >= 5);
  UPDATE wallet SET credits = credits - 5;
  INSERT INTO chats (id, opening) VALUES (1, LEFT(prompt, 80))
    ON DUPLICATE KEY UPDATE asked_at = NOW(3);
  INSERT INTO turns (chat, question, cost) VALUES (1, prompt, 5));

CREATE PROCEDURE app.delete_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Deletes a note by its title.'
  DO (RAISE 'No note has this title.' WHEN NOT EXISTS (SELECT 1 FROM notes WHERE title = note);
      DELETE FROM notes WHERE title = note ORDER BY id LIMIT 1);

GRANT EXECUTE ON PROCEDURE `app`.`delete_note` TO user;
CREATE PROCEDURE app.erase(turn BIGINT, chat_id BIGINT) COMMIT ON RETURN DO (
  STEP busy SELECT COALESCE(title, opening) AS name FROM chats
    WHERE id IN (SELECT chat FROM turns WHERE state = 'pending');
  RAISE CONCAT('Please wait for the answer in “', STEP.busy.name, '”, or stop it.')
    WHEN EXISTS (SELECT 1 FROM turns WHERE state = 'pending');
  UPDATE turns SET question = '', answer = '', parts = NULL WHERE id = turn OR chat = chat_id);

CREATE PROCEDURE app.list_notes() SQL SECURITY INVOKER COMMENT 'Returns the newest notes.'
  DO (SELECT title, done FROM notes ORDER BY id DESC LIMIT 100);

GRANT EXECUTE ON PROCEDURE `app`.`list_notes` TO user;
CREATE PROCEDURE app.open_wallet() DO (INSERT IGNORE INTO wallet VALUES (1, 100));
CREATE PROCEDURE app.send(prompt TEXT, chat_id BIGINT, attachment TEXT, replaces BIGINT)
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

CREATE PROCEDURE app.settle(turn BIGINT, outcome TEXT, price INT) DO (
  STEP deposit SELECT cost FROM turns WHERE id = turn AND state = 'pending';
  UPDATE wallet SET credits = credits + COALESCE(STEP.deposit.cost, 0) - price;
  UPDATE turns SET state = outcome, cost = price
    WHERE id = turn AND (state = 'pending' OR price > 0));

USE `app`;
CREATE FLOW `app`.`stop` ON INSERT, UPDATE OF turns WHEN NEW.stopping AND NEW.state = 'pending'
  DO (WAIT '10s'; CALL settle(NEW.id, 'stopped', 0)) WITH (keep_texts = false);

CREATE FLOW `app`.`answer` ON INSERT OF turns WHEN NEW.state = 'pending' DO (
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

CREATE FLOW `app`.`expire` ON INSERT OF turns
  DO (WAIT '1h'; CALL settle(NEW.id, 'failed', 0)) WITH (keep_texts = false);

CREATE FLOW `app`.`forget` ON DELETE OF turns DO (
  UPDATE chats SET title = IF(EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat), title, NULL),
    opening = (SELECT LEFT(question, 80) FROM turns WHERE chat = OLD.chat ORDER BY id LIMIT 1)
    WHERE id = OLD.chat;
  DELETE FROM chats WHERE id = OLD.chat AND NOT EXISTS (SELECT 1 FROM turns WHERE chat = OLD.chat);
  WHEN OLD.file IS NOT NULL DELETE FROM user_files
    WHERE id = OLD.file AND NOT EXISTS (SELECT 1 FROM turns WHERE file = OLD.file)
) WITH (keep_texts = false);

GRANT EXECUTE ON PROCEDURE `app`.`ask` TO user;
GRANT EXECUTE ON PROCEDURE `app`.`erase` TO user;
GRANT EXECUTE ON PROCEDURE `app`.`open_wallet` TO user;
GRANT EXECUTE ON PROCEDURE `app`.`send` TO user;
ALTER NAMESPACE `app` SET (kalam_locked = '');
