INSERT INTO users
SELECT LEFT(MD5(CONCAT('user', n)), 26), CONCAT('user', n), CONCAT('user', n, '@example.com'),
  n, IF(n % 50 = 0, n, 0)
FROM series(300);

INSERT INTO channels
SELECT LEFT(MD5(CONCAT('channel', n)), 26), LEFT(MD5(IF(n % 40 = 0, 'team2', 'team1')), 26),
  IF(n % 9 = 0, 'P', 'O'), CONCAT('channel', n), IF(n % 61 = 0, n, 0)
FROM series(512);

-- Everybody is in channels 1 to 3 and in 17 others, and has read at least 97% of the posts.
INSERT INTO channel_members
SELECT LEFT(MD5(CONCAT('channel', IF(n % 20 < 3, 1 + n % 20, 4 + n * 29 % 509))), 26),
  LEFT(MD5(CONCAT('user', 1 + (n - 1) DIV 20)), 26), (40000 - r % 1200) * 1000, r % 17 = 0
FROM series(6000);

-- Channel 1 has a fifth of the posts, and those above 256 have about 8 each. Every 16th post has
-- four replies.
INSERT INTO posts
SELECT LEFT(MD5(CONCAT('post', n)), 26),
  LEFT(MD5(CONCAT('channel', 1 + CRC32(MD5(root)) DIV 10 % (1 << CRC32(MD5(root)) % 10))), 26),
  LEFT(MD5(CONCAT('user', 1 + r DIV 10000 % 300)), 26),
  IF(root = n, '', LEFT(MD5(CONCAT('post', root)), 26)), n * 1000, n * 1000 + r % 997,
  IF(n % 101 = 0, n * 1000, 0), n % 499 = 0, REPEAT(CONCAT(MD5(r), ' '), 1 + r % 7)
FROM (SELECT n, r, IF(n > 16 AND n % 16 < 5, n - n % 16, n) AS root FROM series(40000)) AS numbered;

INSERT INTO reactions
SELECT LEFT(MD5(CONCAT('post', 1 + (n - 1) DIV 2 * 16)), 26),
  LEFT(MD5(CONCAT('user', 1 + n % 300)), 26), ELT(1 + r % 3, 'smile', 'eyes', 'heart'), 0
FROM series(5000);

INSERT INTO preferences
SELECT LEFT(MD5(CONCAT('user', 1 + n % 300)), 26), IF(r % 10 = 0, 'hidden_post', 'saved_post'),
  LEFT(MD5(CONCAT('post', n * 13)), 26), 'true'
FROM series(3000);
