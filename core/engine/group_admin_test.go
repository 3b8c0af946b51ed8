package engine_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestEngine_groupKeepsAnAdmin(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, sql, want string }{
		{"the last admin is erased", "ERASE USER 'boss'", "zoe"},
		{"the last admin is dropped", "DROP USER 'boss'", "boss\nzoe"},
		{"a restored admin joins the successor", "DROP USER 'boss'; RESTORE USER 'boss'", "boss\nzoe"},
		{"the successor is dropped too", "DROP USER 'boss'; DROP USER 'zoe'", "amy\nboss\nzoe"},
		{"a dropped member is passed over", "DROP USER 'zoe'; ERASE USER 'boss'", "amy"},
		{"another admin remains", "ALTER GROUP 'g' SET MEMBER 'amy' ROLE admin; ERASE USER 'boss'", "amy"},
		{"the only admin who can sign in leaves", "DROP USER 'boss'; ALTER GROUP 'g' DROP MEMBER 'zoe'", "amy\nboss"},
		{"a member of an abandoned group is restored", "DROP USER 'amy'; DROP USER 'zoe'; DROP USER 'boss'; RESTORE USER 'amy'", "amy\nboss"},
		{"a member without an account is passed over", "ALTER GROUP 'g' DROP MEMBER 'zoe'; ALTER GROUP 'g' DROP MEMBER 'amy'; " +
			"ALTER GROUP 'g' ADD MEMBER 'absent'; ALTER GROUP 'g' ADD MEMBER 'zoe'; ERASE USER 'boss'", "zoe"},
		{"no account is better than a dropped one",
			"ALTER GROUP 'g' ADD MEMBER 'guest'; DROP USER 'amy'; DROP USER 'zoe'; ERASE USER 'boss'", "guest"},
		{"only dropped members remain", "DROP USER 'amy'; DROP USER 'zoe'; ERASE USER 'boss'", "zoe"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := inMemory(t)
			b.Run(root, "CREATE GROUP 'g'; CREATE GROUP 'run-by-a-service'")
			for _, m := range [][2]string{{"boss", "admin"}, {"zoe", "reader"}, {"amy", "writer"}} {
				b.Run(root, "CREATE USER '"+m[0]+"' WITH PASSWORD 'a long password'")
				b.Run(root, "ALTER GROUP 'g' ADD MEMBER '"+m[0]+"' ROLE "+m[1])
				b.Run(root, "ALTER GROUP 'run-by-a-service' ADD MEMBER '"+m[0]+"'")
			}
			for sql := range strings.SplitSeq(c.sql, "; ") {
				if strings.HasPrefix(sql, "ERASE") {
					b.Run(root, "WAIT FOR JOB '"+b.Run(root, sql).Rows[0][1].Str()+"'")
				} else {
					b.Run(root, sql)
				}
			}
			b.Want(root, c.want, "SELECT user_id FROM system.group_members WHERE role = 'admin' ORDER BY user_id")
			b.Want(root, strconv.Itoa(len(strings.Fields(c.want))), "SELECT admins FROM system.groups WHERE id = 'g'")
		})
	}
}

func TestEngine_disconnectLeavesRowsOfOthers(t *testing.T) {
	t.Parallel()
	for _, crash := range []bool{false, true} {
		b := open(t, t.TempDir(), engine.Options{RootPassword: "root-password"})
		b.Run(root, `CREATE NAMESPACE chat; CREATE GROUP 'g'; ALTER GROUP 'g' ADD MEMBER 'alice'; ALTER GROUP 'g' ADD MEMBER 'bob';
			CREATE STREAM TABLE chat.editing (page INT PRIMARY KEY, who TEXT) WITH (TTL = '1h', AUTHOR = 'who')`)
		bind := func(who engine.Identity, s *engine.Session, sql string) error {
			return b.DB.Execute(t.Context(), who, engine.Request{SQL: sql, Session: s, Bind: true}, func(*engine.Result) error { return nil })
		}
		s := b.DB.NewSession()
		if err := bind(bob, s, `INSERT INTO chat."g".editing (page) VALUES (1), (2)`); err != nil {
			t.Fatal(err)
		}
		b.Run(bob, `DELETE FROM chat."g".editing WHERE page = 1`)
		b.Run(alice, `INSERT INTO chat."g".editing (page) VALUES (1), (3)`)
		for _, sql := range []string{
			`REPLACE INTO chat."g".editing (page) VALUES (3)`,
			`INSERT INTO chat."g".editing (page) VALUES (3) ON DUPLICATE KEY UPDATE page = 4`,
			`INSERT INTO chat."g".editing VALUES (5, 'alice')`,
		} {
			if err := bind(bob, s, sql); !fault.Is(err, fault.PermissionDenied) {
				t.Errorf("%s: %v", sql, err)
			}
		}
		for _, sql := range []string{
			`INSERT IGNORE INTO chat."g".editing (page) VALUES (3)`,
			`INSERT INTO chat."g".editing (page) VALUES (3) ON DUPLICATE KEY UPDATE page = page`,
		} {
			if err := bind(bob, s, sql); err != nil && !fault.Is(err, fault.PermissionDenied) {
				t.Errorf("%s: %v", sql, err)
			}
		}
		if crash {
			b.Close()
			b.Open()
		} else if err := s.Unbind(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.Want(alice, "1 alice\n3 alice", `SELECT * FROM chat."g".editing`)
	}
}
