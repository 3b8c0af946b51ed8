-- name: page_large
SELECT * FROM posts WHERE channel_id = '{channel1}' AND delete_at = 0
ORDER BY create_at DESC LIMIT 60;

-- name: page_tiny
SELECT * FROM posts WHERE channel_id = '{channel300}' AND delete_at = 0
ORDER BY create_at DESC LIMIT 60;

-- name: page_before
SELECT * FROM posts
WHERE create_at < (SELECT create_at FROM posts WHERE id = '{post20000}')
  AND channel_id = '{channel5}' AND delete_at = 0
ORDER BY create_at DESC LIMIT 60;

-- name: page_reply_counts
SELECT p.*, (SELECT COUNT(*) FROM posts r WHERE r.root_id = p.id AND r.delete_at = 0) AS replies
FROM posts p WHERE p.channel_id = '{channel2}' AND p.root_id = '' AND p.delete_at = 0
ORDER BY p.create_at DESC LIMIT 30;

-- name: thread
SELECT * FROM posts WHERE (id = '{post32000}' OR root_id = '{post32000}') AND delete_at = 0
ORDER BY create_at;

-- name: changed_since
SELECT * FROM posts WHERE channel_id = '{channel1}' AND update_at > 39800000
ORDER BY create_at DESC LIMIT 1000;

-- name: pinned
SELECT * FROM posts WHERE is_pinned = 1 AND channel_id = '{channel1}' AND delete_at = 0
ORDER BY create_at;

-- name: unread_subquery
SELECT c.name, (SELECT COUNT(*) FROM posts p
  WHERE p.channel_id = c.id AND p.delete_at = 0 AND p.root_id = ''
    AND p.create_at > m.last_viewed_at) AS unread
FROM channels c JOIN channel_members m ON m.channel_id = c.id
WHERE m.user_id = '{user7}' AND c.delete_at = 0 AND c.team_id = '{team1}' ORDER BY c.name;

-- name: unread_join
SELECT m.channel_id, COUNT(p.id) FROM channel_members m
LEFT JOIN posts p
  ON p.channel_id = m.channel_id AND p.create_at > m.last_viewed_at AND p.delete_at = 0
WHERE m.user_id = '{user7}' GROUP BY m.channel_id ORDER BY m.channel_id;

-- name: saved_posts
SELECT * FROM posts
WHERE id IN (SELECT name FROM preferences WHERE user_id = '{user7}' AND category = 'saved_post')
  AND channel_id IN (SELECT channel_id FROM channel_members WHERE user_id = '{user7}')
  AND delete_at = 0
ORDER BY create_at DESC LIMIT 60;

-- name: posts_by_username
SELECT p.id, p.message, c.name FROM posts p
JOIN channels c ON c.id = p.channel_id JOIN users u ON u.id = p.user_id
WHERE u.username = 'user42' AND p.delete_at = 0 AND c.delete_at = 0
ORDER BY p.create_at DESC LIMIT 20;

-- name: members
SELECT u.* FROM users u JOIN channel_members m ON m.user_id = u.id
WHERE m.channel_id = '{channel300}' AND u.delete_at = 0 ORDER BY u.username LIMIT 100;

-- name: page_reactions
WITH page AS (SELECT id FROM posts WHERE channel_id = '{channel1}' AND delete_at = 0
  ORDER BY create_at DESC LIMIT 60)
SELECT r.post_id, r.emoji, COUNT(*) FROM reactions r JOIN page ON page.id = r.post_id
WHERE r.delete_at = 0 GROUP BY r.post_id, r.emoji ORDER BY r.post_id, r.emoji;

-- name: channels_to_join
SELECT c.* FROM channels c WHERE c.team_id = '{team1}' AND c.kind = 'O' AND c.delete_at = 0
  AND NOT EXISTS (SELECT 1 FROM channel_members m
    WHERE m.channel_id = c.id AND m.user_id = '{user7}')
ORDER BY c.name LIMIT 50;

-- name: export_batch
SELECT p.id, p.message, c.team_id FROM posts p LEFT JOIN channels c ON c.id = p.channel_id
WHERE p.create_at > 30000000 OR (p.create_at = 30000000 AND p.id > '{post30000}')
ORDER BY p.create_at, p.id LIMIT 100;

-- name: delete_thread
UPDATE posts SET delete_at = 50000000, update_at = 50000000
WHERE (id = '{post16000}' OR root_id = '{post16000}') AND delete_at = 0;

-- name: purge_reactions
DELETE FROM reactions WHERE post_id IN (SELECT id FROM posts WHERE channel_id = '{channel40}');
