-- name: page_large
SELECT messages.* FROM messages WHERE account_id = 1 AND conversation_id = 1
ORDER BY created_at DESC LIMIT 20;

-- name: page_tiny
SELECT messages.* FROM messages WHERE account_id = 1 AND conversation_id = 777 AND is_private = 0
ORDER BY created_at DESC LIMIT 20;

-- name: by_source
SELECT messages.* FROM messages
WHERE account_id = 1 AND inbox_id IN (1, 2, 3, 4, 5, 6, 7) AND source_id = 'mail-25005'
ORDER BY id LIMIT 1;

-- name: my_open
SELECT conversations.* FROM conversations
WHERE account_id = 1 AND inbox_id IN (SELECT id FROM inboxes WHERE account_id = 1)
  AND status = 0 AND assignee_id = 5
ORDER BY active_at DESC LIMIT 25;

-- name: resolved
SELECT conversations.* FROM conversations WHERE account_id = 1 AND status = 1
ORDER BY active_at DESC LIMIT 25 OFFSET 25;

-- name: tab_counts
SELECT COUNT(*), COUNT(CASE WHEN assignee_id = 5 THEN 1 END), COUNT(*) - COUNT(assignee_id)
FROM conversations WHERE account_id = 1 AND inbox_id IN (1, 2, 3) AND status = 0;

-- name: inbox
SELECT c.id, k.name,
  (SELECT COUNT(*) FROM messages m WHERE m.account_id = c.account_id AND m.conversation_id = c.id
    AND m.created_at > c.seen_at) AS unread,
  (SELECT m.content FROM messages m WHERE m.account_id = c.account_id AND m.conversation_id = c.id
    ORDER BY m.created_at DESC LIMIT 1) AS preview
FROM conversations c INNER JOIN contacts k ON k.id = c.contact_id
WHERE c.account_id = 1 AND c.status = 0 ORDER BY c.active_at DESC LIMIT 25;

-- name: unread_by_inbox
SELECT c.inbox_id, COUNT(*) FROM messages m INNER JOIN conversations c ON c.id = m.conversation_id
WHERE m.account_id = 1 AND m.outgoing = 0 AND m.created_at > c.seen_at AND c.status = 0
GROUP BY c.inbox_id ORDER BY c.inbox_id;

-- name: last_messages
SELECT messages.* FROM messages WHERE id IN (SELECT MAX(id) FROM messages
  WHERE account_id = 1 AND conversation_id IN (2901, 2912, 2923, 2934, 2945, 2956, 2967, 2978)
  GROUP BY conversation_id)
ORDER BY id;

-- name: by_tag
SELECT c.id, k.name, i.name AS inbox FROM conversations c
INNER JOIN contacts k ON k.id = c.contact_id INNER JOIN inboxes i ON i.id = c.inbox_id
INNER JOIN taggings g ON g.target_id = c.id AND g.target_type = 'Conversation'
INNER JOIN tags t ON t.id = g.tag_id
WHERE c.account_id = 1 AND t.name = 'tag20' ORDER BY c.active_at DESC LIMIT 25;

-- name: contact_history
SELECT m.id, m.content, i.name FROM messages m
INNER JOIN conversations c ON c.id = m.conversation_id INNER JOIN contacts k ON k.id = c.contact_id
INNER JOIN inboxes i ON i.id = m.inbox_id
WHERE m.account_id = 1 AND k.email = 'contact777@example.com' ORDER BY m.created_at DESC LIMIT 50;

-- name: find_contact
SELECT contacts.* FROM contacts
WHERE account_id = 1 AND blocked = 0 AND (email = 'contact1234@example.com' OR phone = '+1555999')
ORDER BY id;

-- name: unanswered
SELECT c.id FROM conversations c WHERE c.account_id = 1 AND c.status = 0 AND c.assignee_id IS NULL
  AND NOT EXISTS (SELECT 1 FROM messages m WHERE m.conversation_id = c.id
    AND m.inbox_id = c.inbox_id AND m.outgoing = 1 AND m.created_at > c.seen_at)
ORDER BY c.id;

-- name: weekly_report
SELECT DATE(created_at) AS sent_on, COUNT(*) FROM messages
WHERE account_id = 1 AND inbox_id = 1 AND outgoing = 0
  AND created_at BETWEEN '2026-07-01' AND '2026-07-08'
GROUP BY DATE(created_at) ORDER BY sent_on;

-- name: mark_delivered
UPDATE messages SET status = 1 WHERE account_id = 1 AND conversation_id = 2950 AND status = 0;

-- name: remove_tags
DELETE FROM taggings WHERE target_type = 'Conversation'
  AND target_id IN (SELECT id FROM conversations WHERE account_id = 1 AND contact_id = 777);
