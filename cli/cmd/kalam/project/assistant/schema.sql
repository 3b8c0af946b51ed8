-- The whole back end. In a USER table, each user has their own rows and can't see any others.
CREATE NAMESPACE app STRICT; USE app;

-- The secrets come from .env. Users can't call the models themselves. daily_tokens caps the bill.
CREATE MODEL chat WITH (api = 'openai', url = 'https://api.openai.com/v1',
  name = 'gpt-4o-mini', max_tokens = 1000, daily_tokens = 5000000, secret = ?);
CREATE MODEL embedder WITH (api = 'openai', url = 'https://api.openai.com/v1',
  name = 'text-embedding-3-small', dimensions = 384, daily_tokens = 5000000, secret = ?);

-- The conversation is also the memory: the server fills `meaning` from each question.
CREATE USER TABLE app.turns (
  id       BIGINT AUTO_INCREMENT PRIMARY KEY,
  question VARCHAR(2000) NOT NULL,
  answer   TEXT NOT NULL DEFAULT '',
  state    ENUM('pending', 'done', 'cut', 'failed', 'capped') NOT NULL DEFAULT 'pending',
  cost     INT NOT NULL, -- in credits; a deposit while the turn is pending
  meaning  EMBEDDING(384) EMBED question USING embedder,
  label    VARCHAR(128), -- of the changes by the answer's tools, or of their latest undo or redo
  undone   BOOLEAN NOT NULL DEFAULT FALSE
);
CREATE VECTOR INDEX by_meaning ON app.turns (meaning);
REVOKE INSERT, UPDATE ON app.turns FROM user;
GRANT UPDATE (label, undone) ON app.turns TO user;
CREATE POLICY finished ON app.turns FOR DELETE CHECK (state <> 'pending');

-- Each user gets 100 credits, once, and can only read them.
CREATE USER TABLE app.wallet (id INT PRIMARY KEY, credits INT NOT NULL);
REVOKE INSERT, UPDATE, DELETE ON app.wallet FROM user;
CREATE PROCEDURE app.open_wallet() DO (INSERT IGNORE INTO wallet VALUES (1, 100));
GRANT EXECUTE ON PROCEDURE app.open_wallet TO user;

-- The only way to ask. One transaction takes the deposit and stores the question.
CREATE PROCEDURE app.ask(prompt TEXT) COMMIT ON RETURN DO (
  RAISE 'Please wait for the answer.' WHEN (SELECT state FROM turns ORDER BY id DESC LIMIT 1) = 'pending';
  RAISE 'Please shorten the question to 2,000 characters.' WHEN CHAR_LENGTH(prompt) > 2000;
  RAISE 'A question needs 5 credits.' WHEN COALESCE((SELECT credits FROM wallet), 0) < 5;
  UPDATE wallet SET credits = credits - 5;
  INSERT INTO turns (question, cost) VALUES (prompt, 5)
);
GRANT EXECUTE ON PROCEDURE app.ask TO user;

-- Replaces a turn's deposit with its price, once. Users can't call it.
CREATE PROCEDURE app.settle(turn BIGINT, outcome TEXT, price INT) DO (
  STEP deposit SELECT cost FROM turns WHERE id = turn AND state = 'pending';
  UPDATE wallet SET credits = credits + COALESCE(STEP.deposit.cost - price, 0);
  UPDATE turns SET state = outcome, cost = price WHERE id = turn AND state = 'pending'
);

-- A tool is a procedure. With HISTORY and INVOKER, the user who asked can undo its writes.
CREATE USER TABLE app.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, title VARCHAR(200) NOT NULL,
  done BOOLEAN NOT NULL DEFAULT FALSE) WITH (HISTORY = '30d', FLUSH_POLICY = 'none');
CREATE PROCEDURE app.add_note(note TEXT) SQL SECURITY INVOKER COMMENT 'Adds a note or task to the list.'
  DO (INSERT INTO notes (title) VALUES (note) RETURNING title);
GRANT EXECUTE ON PROCEDURE app.add_note TO user;

-- Streams the answer into the question's row. After a crash, the server continues this by itself.
CREATE FLOW app.answer ON INSERT OF app.turns WHEN NEW.state = 'pending' DO (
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

-- Refunds a turn that never ends, for example because you cancelled its run.
CREATE FLOW app.expire ON INSERT OF app.turns DO (WAIT '1h'; CALL app.settle(NEW.id, 'failed', 0));
