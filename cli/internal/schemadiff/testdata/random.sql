-- A Go template. `pick` chooses one of its texts, and `on` is true or false. Names in angle brackets get renamed.
CREATE NAMESPACE app STRICT {{pick "team" "" "WITH (team = 'a')" "WITH (team = 'b', tier = 'c')"}};
USE app;
{{if on "model"}}
CREATE MODEL mini WITH (api = 'openai', url = '{{.}}/{{pick "url" "v1" "v2"}}', name = '{{pick "name" "a" "b"}}',
  dimensions = 3 {{pick "options" "" ", max_tokens = 9, daily_tokens = 500" ", secret = ?" ", options = '{\"a\": 1}', headers = '{\"b\": \"c\"}', query = 'v=1'"}});
GRANT EXECUTE ON MODEL mini TO {{pick "model grant" "user" "writer, user" "admin"}};
{{end}}
{{$limit := pick "limit" "check" "policy" "other policy" "revoke" "grant"}}
CREATE TABLE <posts> (
  {{if on "first"}} mood ENUM({{pick "labels" "'a', 'b)'" "'a', 'b)', 'c'" "'c', 'a'"}}) CHECK (mood <> 'a'), {{end}}
  <posts.id> {{pick "id" "INT" "BIGINT"}} PRIMARY KEY,
  {{if on "order"}} <posts.at> TIMESTAMP DEFAULT NOW(), {{end}}
  <posts.title> {{pick "title" "TEXT" "VARCHAR(20)" "VARCHAR(50) NOT NULL" "TEXT COLLATE utf8mb4_0900_ai_ci ENFORCED"}},
  <posts.score> {{pick "score" "INT" "BIGINT DEFAULT 1" "DECIMAL(8, 2)" "SMALLINT COMMENT 'it''s; a,\\n(b'"}},
  {{if on "paid"}} paid BOOLEAN NOT NULL DEFAULT FALSE, {{end}}
  {{if on "twice"}} <posts.twice> BIGINT AS (<posts.score> * {{pick "factor" "2" "3"}}), {{end}}
  {{if not (on "order")}} <posts.at> TIMESTAMP, {{end}}
  {{if on "pin"}} pin INT, {{end}}
  {{if on "i1"}} {{pick "unique" "" "UNIQUE"}} INDEX (<posts.title>, <posts.score> DESC), {{end}}
  {{if on "i2"}} INDEX (<posts.title>), {{end}}
  {{if on "i3"}} INDEX lowered ((LOWER(<posts.title>))), {{end}}
  {{if eq $limit "check"}} CHECK (<posts.score> < 50), {{end}}
  CHECK (<posts.id> > 0)
) WITH (OWNERS = 'both' {{pick "post options" "" ", HISTORY = '1d'" ", READERS = 'users', COMMENT = 'x'"
  ", RETAIN = '30d', RETAIN_BY = '<posts.at>'" ", FLUSH_POLICY = 'none', DELETED_RETENTION = '2d'" ", USE_USER_STORAGE = true"}});
{{if eq $limit "policy"}} CREATE POLICY low ON <posts> CHECK (<posts.score> < {{pick "most" "50" "60"}});
{{else if eq $limit "other policy"}} CREATE POLICY small ON <posts> FOR INSERT TO user CHECK (NEW.<posts.score> < 50);
{{else if eq $limit "revoke"}} REVOKE INSERT (<posts.score>) ON <posts> FROM user, writer;
{{else if eq $limit "grant"}} REVOKE INSERT ON <posts> FROM user; GRANT INSERT (<posts.id>, <posts.title>) ON <posts> TO user;
{{end}}
{{if on "paid"}} {{pick "unpaid" "REVOKE INSERT (paid) ON <posts> FROM user" "CREATE POLICY unpaid ON <posts> CHECK (NOT paid)"}}; {{end}}

CREATE TABLE <replies> (
  id INT NOT NULL, <replies.post> {{pick "id" "INT" "BIGINT"}} NOT NULL, <replies.body> TEXT
  {{if on "author"}}, <replies.who> TEXT {{end}}
  {{if on "file"}}, `Photo` FILE {{end}}
  {{pick "key" ", PRIMARY KEY (id)" ", PRIMARY KEY (<replies.post>, id)" ""}}
  {{if on "self"}}, quoted {{pick "id" "INT" "BIGINT"}}, FOREIGN KEY (quoted) REFERENCES <posts> (<posts.id>) ENFORCED {{end}}
  {{if on "fk"}}, FOREIGN KEY (<replies.post>) REFERENCES <posts> (<posts.id>) {{pick "action" "" "ON DELETE CASCADE"}} ENFORCED {{end}}
) WITH (OWNERS = 'both' {{if on "author"}}, AUTHOR = '<replies.who>' {{end}} {{pick "history" "" ", HISTORY = '2d'"}});
{{if on "search"}} CREATE FULLTEXT INDEX {{pick "search name" "words" "terms"}} ON <replies> (<replies.body>); {{end}}
{{pick "reply grants" "" "GRANT ALL ON <replies> TO reader;" "REVOKE SELECT, DELETE ON <replies> FROM reader, writer;"}}
{{pick "files" "" "REVOKE DELETE ON user_files FROM writer;" "CREATE POLICY tiny ON user_files CHECK (size < 9); ALTER TABLE user_files ADD tag TEXT;"}}

CREATE SHARED TABLE <prices> (id INT {{pick "counter" "" "AUTO_INCREMENT"}} PRIMARY KEY)
  WITH (ACCESS = '{{pick "access" "public" "private"}}');
CREATE STREAM TABLE <typing> (id {{pick "stream key" "INT" "BIGINT"}} PRIMARY KEY
  {{pick "stream" "" ", n INT" ", n TEXT" ", n INT CHECK (n > 0)" ", n INT NOT NULL DEFAULT 1, INDEX (n)"}}) WITH (TTL = '{{pick "ttl" "5s" "1m"}}');
{{if on "wallets"}}
CREATE TABLE wallets (id INT PRIMARY KEY, cents INT, <wallets.note> TEXT
  {{if and (on "model") (on "embed")}}, e EMBEDDING(3) EMBED <wallets.note> USING mini {{end}}) WITH (OWNERS = '{{pick "owners" "users" "both"}}');
{{if and (on "model") (on "embed") (on "vector")}} CREATE VECTOR INDEX near ON wallets (e); {{end}}
{{pick "wallet rule" "REVOKE ALL ON wallets FROM user" "CREATE POLICY empty ON wallets CHECK (cents <= (SELECT COUNT(*) FROM <posts>))"}};
{{if on "pin"}} ALTER TABLE <posts> ADD FOREIGN KEY (pin) REFERENCES wallets (id) ENFORCED; {{end}}
{{end}}
{{if on "views"}}
CREATE VIEW top AS SELECT {{pick "view" "*" "<posts.id>" "<posts.id>, <posts.title>"}} FROM <posts>;
CREATE VIEW best AS SELECT <posts.id> AS n FROM top;
{{if on "subquery"}} CREATE POLICY known ON <replies> CHECK (NEW.id IN (SELECT <posts.id> FROM <posts>)); {{end}}
{{else}} CREATE TABLE best (n INT);
{{end}}
{{if on "procedure"}}
CREATE PROCEDURE hook(event JSON) {{pick "comment" "" "COMMENT 'a;b'"}} DO (
  SELECT 1; -- it's a comment
  DELETE FROM <prices> WHERE id = 9
);
{{pick "execute" "" "GRANT EXECUTE ON PROCEDURE hook TO user;" "GRANT EXECUTE ON PROCEDURE hook TO visitor, admin;"}}
{{if on "webhook"}} CREATE WEBHOOK pay VERIFY {{pick "verify" "stripe" "github" "standard"}} SECRET ? CALL hook; {{end}}
{{end}}
{{if on "flow"}}
CREATE FLOW tidy ON RUN DO (DELETE FROM <replies> WHERE id = 99) {{pick "retries" "" "WITH (retries = 2)"}};
CREATE {{pick "head" "FLOW " "OR REPLACE /* on */ FLOW app."}}react ON {{pick "trigger" "DELETE OF <posts> WHEN OLD.<posts.score> > 1"
  "STREAM <typing>" "SCHEDULE '0 3 1 1 *'" "SCHEDULE '@yearly' FOR EACH USER IN <replies>"}} DO (RUN FLOW tidy);
{{end}}
{{if on "topic"}}{{$topic := pick "topic name" "app.news" "news"}}
CREATE TOPIC {{$topic}} {{pick "partitions" "" "PARTITIONS 2 WITH (order = 'owner')"}};
ALTER TOPIC {{$topic}} ADD SOURCE <posts> ON {{pick "events" "INSERT" "INSERT, DELETE" "UPDATE WHERE <posts.score> > 1"}};
{{if on "source"}} ALTER TOPIC {{$topic}} ADD SOURCE {{pick "table" "<posts>" "<replies>"}} ON DELETE WITH (payload = 'key'); {{end}}
{{end}}
{{if on "legacy"}}
CREATE NAMESPACE legacy WITH (compatibility = 'mysql');
CREATE TABLE legacy.items (id INT AUTO_INCREMENT PRIMARY KEY, price INT, FOREIGN KEY (price) REFERENCES app.<prices> (id)
  {{pick "legacy column" "" ", Label CHAR(5) UNIQUE" ", label MEDIUMTEXT CHECK (label <> '')" ", at DATETIME"}});
{{end}}
