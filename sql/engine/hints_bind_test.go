package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func TestHints_warnOfUnknownIndexes(t *testing.T) {
	w := appWorld(t)
	for _, form := range []string{
		"SELECT id FROM users USE INDEX (@) WHERE id = 1",
		"SELECT STRAIGHT_JOIN u.id FROM members USE INDEX (), chat.users AS u FORCE KEY FOR JOIN (PRIMARY, `@`)",
		"SELECT 1 FROM members STRAIGHT_JOIN users USE INDEX FOR ORDER BY () IGNORE INDEX FOR GROUP BY (@) ON id = user_id",
		"UPDATE users FORCE INDEX (@) SET team = 1 WHERE id = 1",
		"UPDATE messages SET sent = (SELECT MAX(id) FROM users IGNORE INDEX (@)) WHERE id = 1",
		"DELETE FROM users IGNORE INDEX (@) WHERE id = 1",
		"DELETE FROM users u IGNORE INDEX (@) WHERE u.id = 1",
		"DELETE u FROM users u USE INDEX FOR JOIN (@) JOIN members ON user_id = u.id WHERE u.id = 1",
	} {
		for range 2 { // the second plan is cached
			if got := w.run(strings.Replace(form, "@", "By_Email", 1)).HintWarnings; got != nil {
				t.Errorf("%s: got %q for an existing index", form, got)
			}
			got := w.run(strings.Replace(form, "@", "typo", 1)).HintWarnings
			if len(got) != 1 || !strings.Contains(got[0], "typo") || !strings.HasSuffix(got[0], "PRIMARY, by_email") {
				t.Errorf("%s: got %q", form, got)
			}
		}
	}
	const natural = "SELECT name FROM conversations NATURAL JOIN users USE INDEX FOR ORDER BY (typo)"
	w.must(w.engine.CompileView(t.Context(), &ddl.View{Namespace: "chat", Name: "v", Query: natural}, &w.env))
	q, _, err := w.engine.CompileLive(t.Context(), natural, &w.env)
	if w.must(err); len(q.Warnings) != 1 || !strings.Contains(w.explain(natural, false), "no index typo") {
		t.Errorf("the live query has the warnings %q, and the plan is\n%s", q.Warnings, w.explain(natural, false))
	}
}
