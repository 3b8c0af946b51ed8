package plan_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// Whose rows a table name means must not depend on which statement ran before.
func TestCache_Run_KeepsOwnerFormsApart(t *testing.T) {
	def := define(100, "q", ddl.UserTable, []int{0}, column("id", kind(value.Int64)))
	w := newWorld(t, nil, def)
	for i, id := range []ident.UserID{"alice", "groups", "room"} {
		w.do(caller{id: id, role: ident.RoleUser}, fmt.Sprintf("INSERT INTO q VALUES (%d)", i))
	}
	w.groups = []ident.GroupID{"room", "groups"}
	for i, g := range w.groups {
		w.do(caller{id: "svc", role: ident.RoleService, as: "alice", group: g},
			fmt.Sprintf("INSERT INTO q VALUES (%d), (%d)", 10+i, 20+i))
	}
	owners := []string{"alice", "room", "groups", "GROUPS", `"groups"`, "`groups`", "user", `"user"`}
	callers := []caller{alice, {id: "groups", role: ident.RoleUser},
		{id: "svc", role: ident.RoleService, as: "room"}}
	run := func(c caller, sql string) string {
		a, _ := w.run(c, sql)
		a.handled = false
		return fmt.Sprintf("%+v", a)
	}
	for _, form := range []string{
		"SELECT * FROM chat.%s.q", "SELECT COUNT(*) FROM chat.%s.q",
		"SELECT _owner, MAX(id) FROM chat.%s.q GROUP BY _owner ORDER BY _owner",
		"INSERT INTO chat.%s.q VALUES (99)", "DELETE FROM chat.%s.q WHERE id = 1",
	} {
		for _, c := range callers {
			for _, second := range owners {
				sql := fmt.Sprintf(form, second)
				w.plans = nil
				want := run(c, sql)
				for _, first := range owners {
					w.plans = plan.New(plan.Options{})
					run(alice, fmt.Sprintf(form, first))
					if got := run(c, sql); got != want {
						t.Errorf("%s as %s, after chat.%s.q:\n got %s\nwant %s", sql, c.id, first, got, want)
					}
				}
			}
		}
	}
}
