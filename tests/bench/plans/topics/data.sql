INSERT INTO profiles
SELECT n, 1, CONCAT('user', n, '@example.com'), n % 50 <> 0, n % 97 = 0 FROM series(300);

INSERT INTO streams SELECT n, 1, n, CONCAT('stream', n), n % 61 = 0 FROM series(512);

INSERT INTO subscriptions
SELECT n, 1 + (n - 1) DIV 15, IF(n % 15 < 2, 1 + n % 15, 4 + n * 29 % 509), r % 25 <> 0
FROM series(4500);

-- Stream 1 has a fifth of the messages, and those above 256 have about 6 each.
INSERT INTO messages
SELECT n, 1, 1 + r DIV 10 % (1 << r % 10), 1 + r DIV 10000 % 300,
  IF(r % 3 = 0, 'general', CONCAT('topic', n DIV 200)),
  DATE_ADD('2026-01-01 00:00:00', INTERVAL n * 10 MINUTE), n % 211 = 0, n % 13 = 0,
  REPEAT(CONCAT(MD5(r), ' '), 1 + r % 7)
FROM series(30000);

-- Profiles 1 to 5 receive 3,000 messages each, and have not read the last 150.
INSERT INTO deliveries
SELECT n, IF(n % 2 = 0, 1 + n % 5, 6 + r % 295), n, n <= 28500, r % 149 = 0, r % 307 = 0
FROM series(30000);
