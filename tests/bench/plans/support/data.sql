INSERT INTO inboxes SELECT n, IF(n = 8, 2, 1), CONCAT('inbox', n) FROM series(8);

INSERT INTO contacts
SELECT n, IF(n % 100 = 0, 2, 1), CONCAT('Contact ', n), CONCAT('contact', n, '@example.com'),
  IF(n % 3 = 0, CONCAT('+1555', n), NULL), n % 199 = 0
FROM series(1500);

-- Inbox 1 has two thirds of the conversations. 5% are open (status 0), mostly recent ones.
INSERT INTO conversations
SELECT n, IF(n % 100 = 0, 2, 1), IF(n % 100 = 0, 8, IF(r % 3 = 0, 2 + r DIV 3 % 6, 1)),
  1 + (n - 1) % 1500, IF(r % 7 = 0, NULL, 1 + r DIV 100 % 12), IF(n > 2880 OR n % 97 = 0, 0, 1),
  DATE_ADD('2026-01-01 00:00:00', INTERVAL n * 100 MINUTE),
  DATE_ADD('2026-01-01 00:00:00', INTERVAL n * 100 - r % 60 MINUTE)
FROM series(3000);

-- Conversation 1 has 2,700 messages, and the others about 9.
INSERT INTO messages
SELECT n, c.account_id, c.inbox_id, c.id, r % 2, r % 23 = 0, 0, IF(r % 2 = 0 OR n % 5 = 0,
  CONCAT('mail-', n), NULL), DATE_ADD('2026-01-01 00:00:00', INTERVAL n * 10 MINUTE),
  REPEAT(CONCAT(MD5(r), ' '), 1 + r % 7)
FROM series(30000) JOIN conversations c ON c.id = IF(n % 11 = 0, 1, 1 + (n - 1) DIV 10);

INSERT INTO tags SELECT n, CONCAT('tag', n) FROM series(32);

INSERT INTO taggings
SELECT n, 1 + r DIV 6 % (1 << r % 6), IF(n % 50 = 0, 'Contact', 'Conversation'), n
FROM series(3000);
