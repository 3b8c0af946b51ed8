-- This is not a migration, because it depends on settings: assistant.ts fills them in at each start.
CREATE OR REPLACE FLOW chat.assistant ON INSERT OF chat.messages
  WHEN NEW.text ILIKE '%@assistant%' AND NEW.assistant IS NULL AND NEW.imported IS NULL
DO (
  STEP answer INSERT INTO chat.messages (thread, assistant) VALUES (NEW.thread, 'writing') RETURNING id;

  -- The steps see only this room's rows. The model gets the last 20 messages of the room or thread.
  HTTP POST {{url}} HEADERS (authorization = 'Bearer ${key}')
    BODY JSON_OBJECT('model', {{model}}, 'stream', TRUE, 'messages', (
      SELECT JSON_ARRAYAGG(JSON_OBJECT(
        'role', IF(assistant IS NULL, 'user', 'assistant'),
        'content', IF(assistant IS NULL, CONCAT(sender, ': ', text), text)) ORDER BY id)
      FROM (SELECT id, sender, assistant, LEFT(text, 4000) AS text FROM chat.messages
            WHERE (thread <=> NEW.thread OR id = NEW.thread) AND id <= NEW.id AND text <> ''
            ORDER BY id DESC LIMIT 20) AS recent))
    STREAM '$.choices[0].delta.content' INTO chat.messages.text WHERE id = STEP.answer.id;

  UPDATE chat.messages SET assistant = 'done' WHERE id = STEP.answer.id
) WITH (concurrency = 100, retries = 2, timeout = '1m', final = '400-407', rate = '60/m', stream_interval = '240ms');
