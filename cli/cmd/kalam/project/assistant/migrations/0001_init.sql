-- Generated from schema.sql by kalam migrate diff.
CREATE NAMESPACE `app` STRICT;
-- The secret comes from the environment variable KALAM_MODEL_CHAT_SECRET.
CREATE MODEL `chat` WITH (api = 'openai', daily_tokens = 5000000, max_tokens = 1000, name = 'gpt-4o-mini', url = 'https://api.openai.com/v1', secret = ?);
-- The secret comes from the environment variable KALAM_MODEL_EMBEDDER_SECRET.
CREATE MODEL `embedder` WITH (api = 'openai', daily_tokens = 5000000, dimensions = 384, name = 'text-embedding-3-small', url = 'https://api.openai.com/v1', secret = ?);
-- kalam_closed refuses writes until a table's rules are complete.
CREATE USER TABLE `app`.`turns` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `question` VARCHAR(2000) NOT NULL,
  `answer` TEXT NOT NULL DEFAULT '',
  `state` ENUM('pending', 'done', 'cut', 'failed', 'capped') NOT NULL DEFAULT 'pending',
  `cost` INT NOT NULL,
  `meaning` EMBEDDING(384) EMBED `question` USING `embedder`,
  `label` VARCHAR(128),
  `undone` BOOLEAN NOT NULL DEFAULT 'false',
  PRIMARY KEY (`id`),
  VECTOR INDEX `by_meaning` (`meaning`),
  CONSTRAINT kalam_closed CHECK (FALSE AND `id` IS NULL)
) WITH (OWNERS = 'users');

CREATE USER TABLE `app`.`wallet` (
  `id` INT NOT NULL,
  `credits` INT NOT NULL,
  PRIMARY KEY (`id`),
  CONSTRAINT kalam_closed CHECK (FALSE AND `id` IS NULL)
) WITH (OWNERS = 'users');

CREATE USER TABLE `app`.`notes` (
  `id` BIGINT NOT NULL DEFAULT SNOWFLAKE_ID(),
  `title` VARCHAR(200) NOT NULL,
  `done` BOOLEAN NOT NULL DEFAULT 'false',
  PRIMARY KEY (`id`)
) WITH (FLUSH_POLICY = 'none', HISTORY = '30d', OWNERS = 'users');

REVOKE INSERT, UPDATE ON `app`.`turns` FROM user;
GRANT UPDATE (`label`, `undone`) ON `app`.`turns` TO user;
CREATE POLICY `finished` ON `app`.`turns` FOR DELETE TO user, reader, writer, admin CHECK (state <> 'pending');
REVOKE INSERT, UPDATE, DELETE ON `app`.`wallet` FROM user;
CREATE PROCEDURE app.add_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Adds a note or task to the list.'
  DO (INSERT INTO notes (title) VALUES (note) RETURNING title);

GRANT EXECUTE ON PROCEDURE `app`.`add_note` TO user;
CREATE PROCEDURE app.ask(prompt TEXT) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer.' WHEN (SELECT state FROM turns ORDER BY id DESC LIMIT 1) = 'pending';
  RAISE 'Please shorten the question to 2,000 characters.' WHEN CHAR_LENGTH(prompt) > 2000;
  RAISE 'A question needs 5 credits.' WHEN COALESCE((SELECT credits FROM wallet), 0) < 5;
  UPDATE wallet SET credits = credits - 5;
  INSERT INTO turns (question, cost) VALUES (prompt, 5)
);

CREATE PROCEDURE app.open_wallet() DO (INSERT IGNORE INTO wallet VALUES (1, 100));
CREATE PROCEDURE app.settle(turn BIGINT, outcome TEXT, price INT) DO (
  STEP deposit SELECT cost FROM turns WHERE id = turn AND state = 'pending';
  UPDATE wallet SET credits = credits + COALESCE(STEP.deposit.cost - price, 0);
  UPDATE turns SET state = outcome, cost = price WHERE id = turn AND state = 'pending'
);

USE `app`;
CREATE FLOW `app`.`answer` ON INSERT OF app.turns WHEN NEW.state = 'pending' DO (
  STEP reply GENERATE USING chat MESSAGES (
    WITH context AS ( -- the last 5 turns, and the 3 that are closest in meaning
      (SELECT id, question, answer FROM turns WHERE state IN ('done', 'cut') ORDER BY id DESC LIMIT 5)
      UNION
      (SELECT id, question, answer FROM turns WHERE state IN ('done', 'cut') AND meaning IS NOT NULL
       ORDER BY COSINE_DISTANCE(meaning, EMBED('embedder', NEW.question)) LIMIT 3))
    SELECT 0 AS id, 'system' AS role, 'You are a helpful assistant. Be brief.' AS content
    UNION ALL SELECT id, 'user', question FROM context
    UNION ALL SELECT id, 'assistant', IF(answer REGEXP '[^[:space:]]', answer, '(no text)') FROM context
    UNION ALL SELECT NEW.id, 'user', NEW.question
    ORDER BY id, role DESC
  ) TOOLS (app.add_note) INTO app.turns.answer WHERE id = NEW.id ON ERROR CONTINUE;
  WHEN STEP.reply.tool_calls > 0 UPDATE turns SET label = STEP.reply.label WHERE id = NEW.id;
  -- A failed answer is free. Any other costs 1 credit, and 1 more for each 500 tokens.
  WHEN STEP.reply.finish_reason = 'error' CALL app.settle(NEW.id, IF(STEP.reply.error_code = 'RATE_LIMIT_EXCEEDED', 'capped', 'failed'), 0);
  WHEN STEP.reply.finish_reason <> 'error' CALL app.settle(NEW.id,
    IF(STEP.reply.finish_reason IN ('length', 'tool_calls', 'content_filter'), 'cut', 'done'),
    1 + (STEP.reply.input_tokens + STEP.reply.output_tokens) DIV 500)
) WITH (concurrency = 500, retries = 3, timeout = '2m');

CREATE FLOW `app`.`expire` ON INSERT OF app.turns DO (WAIT '1h'; CALL app.settle(NEW.id, 'failed', 0));
GRANT EXECUTE ON PROCEDURE `app`.`ask` TO user;
GRANT EXECUTE ON PROCEDURE `app`.`open_wallet` TO user;
ALTER TABLE `app`.`turns` DROP CHECK kalam_closed;
ALTER TABLE `app`.`wallet` DROP CHECK kalam_closed;
