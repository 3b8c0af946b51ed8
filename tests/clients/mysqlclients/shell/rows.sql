INSERT INTO chats (title) VALUES ('First'), ('Second');
SET @chat = LAST_INSERT_ID();

BEGIN;
INSERT INTO messages (chat_id, body, sent_at) VALUES (@chat, 'Grüße 🙂 it''s "so"; a\\b\nc', '2024-02-29 12:00:00.125');
SET @message = LAST_INSERT_ID();
SAVEPOINT nested;
UPDATE messages SET body = 'undone' WHERE id = @message;
ROLLBACK TO SAVEPOINT nested;
INSERT INTO messages (chat_id, reply_to, body, sent_at) VALUES (@chat, @message, 'reply', '2024-02-29 12:00:01');
COMMIT;

INSERT INTO samples VALUES (1, TRUE, -128, -32768, -8388608, -2147483648, -9223372036854775808,
  18446744073709551615, 1.5, 0.1, -1234567890123456.7891, b'101000000001', 'abc', 'Grüße 🙂', 'long',
  x'00ff275c', x'00ff275c0a0d1a22', x'80', 'assistant', 'a,c', '["a\\"b"]', 2024, '2024-02-29',
  '12:34:56.000789', '2024-02-29 12:34:56.000789', '2024-02-29 12:34:56.789');
INSERT INTO samples (id) VALUES (2);

CREATE VIEW chat_sizes AS
  SELECT c.title, COUNT(m.id) AS size FROM chats c LEFT JOIN messages m ON m.chat_id = c.id GROUP BY c.title;
