package schema_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/live"
)

var ana = engine.Identity{Caller: "ana", Role: ident.RoleUser}

func openStrict(t *testing.T) *enginetest.Fixture {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{Shards: 2})
	f.Run(enginetest.Root, `CREATE NAMESPACE app STRICT; CREATE NAMESPACE old;
		CREATE TABLE app.p (id INT PRIMARY KEY); CREATE TABLE old.p (id INT PRIMARY KEY);
		CREATE SHARED TABLE app.s (id INT PRIMARY KEY);
		CREATE TABLE app.g (id INT PRIMARY KEY) WITH (OWNERS = 'groups')`)
	return f
}

// wantWarning expects a warning that contains want, or none if that is empty.
func wantWarning(t *testing.T, sql string, warnings []string, want string) {
	t.Helper()
	if got := strings.Join(warnings, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
	}
}

func TestStrict_storesWhatCouldBeSpelledOut(t *testing.T) {
	f := openStrict(t)
	const ci, users = " COLLATE utf8mb4_0900_ai_ci", " WITH (OWNERS = 'users')"
	// ! stands for ENFORCED and ~ for OWNERS, which only the older namespace needs.
	for _, sql := range []string{
		"CREATE TABLE t (id INT PRIMARY KEY, p INT REFERENCES p (id) ON DELETE CASCADE!, a TEXT" + ci + "!, b TEXT)~",
		"CREATE TABLE t (a TEXT, b TEXT COLLATE utf8mb4_0900_bin!)" + ci + "!~; CREATE INDEX i ON t ((LOWER(a)))",
		"CREATE TABLE t (p INT, a TEXT)~; ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES p (id)!",
		"CREATE TABLE t (a TEXT)~; ALTER TABLE t ADD b TEXT" + ci + "!, CHANGE a c TEXT" + ci + "!",
		"CREATE TABLE t (a TEXT" + ci + "!)~ AS SELECT 'x' AS a, 'y' AS b",
		"CREATE STREAM TABLE t (id INT PRIMARY KEY) TTL '1m'~",
		"CREATE STREAM TABLE t (id INT PRIMARY KEY) TTL '1m' SCOPE 'namespace'",
		"CREATE TABLE t" + ci + "!~ AS SELECT 'y' AS b",
		"CREATE SHARED TABLE t (a TEXT COLLATE utf8mb4_0900_bin!)",
		"CREATE TABLE t (a TEXT) WITH (OWNERS = 'both')",
		"CREATE TABLE t LIKE old.p",
		"CREATE TABLE t LIKE app.g",
	} {
		for _, c := range []*enginetest.Client{f.Client(enginetest.Root), connectMySQL(f)} {
			define := func(ns, sql string) (stored, shown string) {
				t.Helper()
				shown, err := c.Send("USE " + ns + "; DROP TABLE IF EXISTS t; " + sql + "; SHOW CREATE TABLE t")
				if err != nil {
					t.Fatalf("%s: %v", sql, err)
				}
				_, stored, _ = strings.Cut(f.Rows(enginetest.Root, "SHOW CREATE TABLE "+ns+".t"), "(")
				return strings.TrimSuffix(stored, " WITH (OWNERS = 'both')"), shown[strings.Index(shown, "CREATE"):]
			}
			want, _ := define("old", strings.NewReplacer("!", " ENFORCED", "~", users).Replace(sql))
			got, shown := define("app", strings.NewReplacer("!", "", "~", "").Replace(sql))
			reloaded, _ := define("app", shown)
			// MySQL's form adds DEFAULT NULL, and quotes the names in expressions.
			plain := strings.NewReplacer(" DEFAULT NULL", "", "`", "", `"`, "").Replace
			if got != want || plain(reloaded) != plain(want) {
				t.Errorf("%s: got %s, after reloading %s, want %s", sql, got, reloaded, want)
			}
		}
	}
	connectMySQL(f).OK("true", "CREATE TEMPORARY TABLE tmp (a TEXT"+ci+") AS SELECT 'x' AS a; SELECT a = 'X' FROM tmp")
	f.Run(ana, "SELECT * FROM app.user_files")
	f.Want(enginetest.Root, "both", "SELECT owners FROM system.tables WHERE name = 'user_files'")
}

func TestStrict_refusesIgnoredClauses(t *testing.T) {
	f := openStrict(t)
	for _, sql := range []string{
		"CREATE TABLE t (a INT) ENGINE = MyISAM",
		"CREATE TABLE t ENGINE = MyISAM AS SELECT 1 AS a",
		"CREATE TABLE t (a INT) AUTO_INCREMENT = 5",
		"CREATE TABLE t (a INT COLLATE utf8mb4_bin)",
		"CREATE TABLE t (a INT REFERENCES p (id) NOT ENFORCED)",
		"CREATE TABLE t (a INT REFERENCES p (id) MATCH FULL)",
		"CREATE TABLE t (a INT REFERENCES app.s (id) ON DELETE CASCADE)",
		"ALTER TABLE p ADD a INT REFERENCES p (id) NOT ENFORCED",
		"ALTER TABLE p ADD b INT COLLATE utf8mb4_bin",
		"ALTER TABLE p ADD INDEX (id), ROW_FORMAT = COMPACT",
		"ALTER TABLE p AUTO_INCREMENT = 5",
		"CREATE SQL SECURITY DEFINER VIEW v AS SELECT 1 AS a",
	} {
		f.Fails(enginetest.Root, fault.Unsupported, "USE app; "+sql)
		connectMySQL(f).Refused(fault.Unsupported, sql)
		f.Run(enginetest.Root, "USE old; DROP TABLE IF EXISTS t; "+sql)
	}
}

func TestStrict_warnings(t *testing.T) {
	f := openStrict(t)
	const draw = "CREATE OR REPLACE PROCEDURE d() DO (INSERT INTO p VALUES (1) RETURNING id); GRANT EXECUTE ON PROCEDURE d TO user"
	for _, c := range [][2]string{
		{"GRANT SELECT, INSERT ON app.p TO user", "REVOKE UPDATE, DELETE ON app.p FROM user"},
		{"GRANT SELECT ON old.p TO user", ""},
		{"GRANT INSERT ON app.g TO reader", ""},
		{"REVOKE INSERT, UPDATE, DELETE ON app.p FROM user; GRANT SELECT ON app.p TO user", ""},
		{"USE app; " + draw, "COMMIT ON RETURN"},
		{"USE app; " + strings.Replace(draw, " DO", " COMMIT ON RETURN DO", 1), ""},
		{"USE old; " + draw, ""},
		{"CREATE TABLE app.t (g INT REFERENCES g (id))", "the same OWNERS"},
		{"CREATE TABLE app.u (p INT REFERENCES p (id), a TEXT COLLATE utf8mb4_general_ci)", ""},
		{"CREATE NAMESPACE IF NOT EXISTS old STRICT", "ALTER NAMESPACE old STRICT"},
	} {
		var last []string
		for sql := range strings.SplitSeq(c[0], "; ") {
			if strings.HasPrefix(c[0], "USE") {
				sql = c[0][:len("USE app;")] + sql
			}
			last = f.Run(enginetest.Root, sql).Warnings
		}
		wantWarning(t, c[0], last, c[1])
	}
}

func TestStrict_isRestoredAndAltered(t *testing.T) {
	f, root := openStrict(t), enginetest.Root
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	f.Complete("BACKUP NAMESPACE app TO STORAGE safe")
	f.Run(root, "ALTER NAMESPACE old STRICT; ALTER NAMESPACE old SET (a = 'b')")
	f.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	f.Want(root, "app\ncopy\nold", "SELECT name FROM system.namespaces WHERE strict ORDER BY 1")
	f.Want(root, "both", "SELECT owners FROM system.tables WHERE namespace = 'old'")
}

func TestOwners_warnsOfForgottenGroup(t *testing.T) {
	f := openStrict(t)
	f.Run(enginetest.Root, `CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'ana'; CREATE VIEW app.v AS SELECT id FROM app.g;
		CREATE PROCEDURE app.plain() DO (SELECT * FROM g); GRANT EXECUTE ON PROCEDURE app.plain TO user, writer;
		CREATE PROCEDURE app.named(x TEXT) DO (SELECT * FROM @group(x).g); GRANT EXECUTE ON PROCEDURE app.named TO user`)
	const forgot = "app.groups.g"
	member := ana
	member.Group = "room"
	for sql, want := range map[string]string{
		"SELECT * FROM app.g": forgot, "SELECT * FROM app.g WHERE id = 1": forgot, "SELECT * FROM app.v": forgot,
		"SELECT p.id FROM app.p JOIN app.g USING (id)": forgot, "CALL app.plain()": forgot,
		"SELECT * FROM app.p": "", "SELECT * FROM app.groups.g": "", "SELECT * FROM app.room.g": "",
		"CALL app.named('room')": "", "CALL app.named(NULL)": "", "EXECUTE IN GROUP 'room' (CALL app.plain())": "",
	} {
		check := func(id engine.Identity, want string) {
			wantWarning(t, sql, f.Run(id, sql).Warnings, want)
			if !strings.HasPrefix(sql, "SELECT") {
				return
			}
			sub, err := f.DB.Subscribe(t.Context(), id, engine.Subscription{SQL: sql})
			if err != nil {
				t.Fatal(err)
			}
			defer sub.Close(live.Unsubscribed)
			messages, _, err := sub.Poll(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			wantWarning(t, "live "+sql, messages[0].(live.Ack).Warnings, want)
		}
		if check(ana, want); want != "" {
			check(member, "")
			check(ana, want) // with a cached plan
		}
	}
}

func TestDefault_currentUser(t *testing.T) {
	f := openStrict(t)
	f.Run(enginetest.Root,
		"CREATE TABLE app.t (id INT, a TEXT DEFAULT CURRENT_USER(), b TEXT DEFAULT CURRENT_USER, c TEXT DEFAULT (CURRENT_USER()))")
	f.Want(ana, "ana ana ana", "INSERT INTO app.t (id) VALUES (1) RETURNING a, b, c")
}
