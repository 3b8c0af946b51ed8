{{/* What TestRandomReleases_packages adds to random.sql: values that fills move and convert, and the procedures that write them. */}}
CREATE TABLE ledger (id INT PRIMARY KEY, amount BIGINT NOT NULL, note{{.Note}} TEXT NOT NULL) WITH (OWNERS = 'both');
REVOKE ALL ON ledger FROM user;
CREATE PROCEDURE book(n INT, label TEXT) SQL SECURITY DEFINER DO (
  REPLACE INTO ledger (id, amount, note{{.Note}}) VALUES (n, n + {{.Offset}}, label)
);
CREATE PROCEDURE post(n INT, label TEXT) SQL SECURITY DEFINER DO (
  INSERT INTO <posts> (<posts.id>, <posts.title>, <posts.score>) VALUES (n, label, 7)
);
GRANT EXECUTE ON PROCEDURE book TO user;
GRANT EXECUTE ON PROCEDURE post TO user;
