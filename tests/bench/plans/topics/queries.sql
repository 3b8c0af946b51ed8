-- name: page_large
SELECT * FROM messages WHERE realm_id = 1 AND recipient_id = 1 ORDER BY id DESC LIMIT 50;

-- name: topic_tiny
SELECT * FROM messages WHERE recipient_id = 100 AND subject = 'general' ORDER BY id DESC LIMIT 50;

-- name: around_anchor
SELECT * FROM (
  (SELECT id, content FROM messages WHERE realm_id = 1 AND recipient_id = 9 AND id < 15000
    ORDER BY id DESC LIMIT 25)
  UNION ALL
  (SELECT id, content FROM messages WHERE realm_id = 1 AND recipient_id = 9 AND id >= 15000
    ORDER BY id LIMIT 25)) AS page
ORDER BY id;

-- name: feed_large_rooms
SELECT * FROM messages WHERE recipient_id IN (1, 2, 3, 17, 300) ORDER BY id DESC LIMIT 50;

-- name: feed_tiny_rooms
SELECT * FROM messages WHERE realm_id = 1 AND recipient_id IN (150, 200, 300, 350, 400, 450)
ORDER BY id DESC LIMIT 20;

-- name: feed_subscribed
SELECT * FROM messages
WHERE recipient_id IN (SELECT recipient_id FROM subscriptions WHERE profile_id = 3 AND active = 1)
ORDER BY id DESC LIMIT 50;

-- name: home_view
SELECT m.*, d.is_read FROM messages m INNER JOIN deliveries d ON m.id = d.message_id
WHERE d.profile_id = 3 ORDER BY d.message_id DESC LIMIT 50;

-- name: mentions
SELECT m.id, m.content, p.email FROM messages m
INNER JOIN deliveries d ON m.id = d.message_id INNER JOIN profiles p ON m.sender_id = p.id
WHERE m.realm_id = 1 AND d.profile_id = 3 AND d.mentioned = 1 ORDER BY m.id DESC LIMIT 50;

-- name: starred_exists
SELECT m.id, m.subject FROM messages m WHERE m.realm_id = 1
  AND EXISTS (SELECT 1 FROM deliveries d
    WHERE d.message_id = m.id AND d.profile_id = 3 AND d.starred = 1)
ORDER BY m.id DESC LIMIT 50;

-- name: unread_by_topic
SELECT s.name, m.subject, COUNT(*) FROM streams s
INNER JOIN messages m ON m.recipient_id = s.recipient_id
INNER JOIN deliveries d ON d.message_id = m.id
WHERE d.profile_id = 3 AND d.is_read = 0 AND s.deactivated = 0
GROUP BY s.name, m.subject ORDER BY s.name, m.subject;

-- name: topic_list
SELECT subject, MAX(id) AS newest FROM messages WHERE realm_id = 1 AND recipient_id = 6
GROUP BY subject ORDER BY newest DESC;

-- name: rare_flag
SELECT * FROM messages WHERE realm_id = 1 AND recipient_id = 1 AND has_attachment = 1
ORDER BY id DESC LIMIT 50;

-- name: common_flag
SELECT * FROM messages WHERE has_attachment = 0 AND has_link = 0 AND sender_id = 42
ORDER BY id DESC LIMIT 50;

-- name: two_way_exchange
SELECT * FROM messages WHERE realm_id = 1
  AND ((sender_id = 2 AND recipient_id = 4) OR (sender_id = 4 AND recipient_id = 2))
ORDER BY id DESC LIMIT 50;

-- name: daily_digest
WITH traffic AS (SELECT recipient_id, COUNT(*) AS total FROM messages
  WHERE realm_id = 1 AND sent_at >= '2026-07-20' AND sent_at < '2026-07-21' GROUP BY recipient_id)
SELECT s.name, t.total FROM streams s INNER JOIN traffic t ON t.recipient_id = s.recipient_id
ORDER BY t.total DESC, s.name LIMIT 10;

-- name: mark_stream_read
UPDATE deliveries SET is_read = 1 WHERE profile_id = 3 AND is_read = 0
  AND message_id IN (SELECT id FROM messages WHERE realm_id = 1 AND recipient_id = 2);

-- name: delete_recent
DELETE FROM messages WHERE realm_id = 1 AND sender_id = 42 AND sent_at >= '2026-07-10';
