package syntax_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

func TestSummary(t *testing.T) {
	of := syntax.Summarize
	for i, c := range []struct {
		got  any
		want string
	}{
		{of(`DELETE b FROM t, App."bob".u b`).Uses().Tables, "[{  t 14 14} {app bob u 17 27}]"},
		{of("DELETE b FROM t, app.*.u b").Uses().Target.Owner, "*"},
		{of("WITH c AS (SELECT 1 FROM a) UPDATE b SET n = 1").Uses().Target.Name, "b"},
		{of("INSERT INTO a TABLE b").Uses().Tables[1].Name, "b"},
		{of("DELETE FROM app.*.t WHERE").Uses().Target.Owner, "*"}, // an estimate
		{of("EXTRACT(day FROM app.t.at)").Uses().Columns, "[{at {app  t 17 21} false }]"},
		{of("UPDATE t SET a = b WHERE c").Uses().Columns, "[{c {   25 25} true } {b {   17 17} false a}]"},
		{of("UPDATE t JOIN u SET a = (SELECT 1 WHERE b) WHERE EXISTS (SELECT * FROM `V` WHERE 'X')").Uses().Filter,
			"join u where exists ( select (*) from v where 'X' )"},
		{of("INSERT INTO embed (rand) VALUES (EMBED('m', now))").Uses().Calls, "[{embed m}]"},
		{of("UPDATE t SET n = JSON_VALUE(j, '$' RETURNING SIGNED)").Uses().Returns, "false"},
		{of("UPDATE t, u SET t.n = u.n").Uses().Reads, "true"},
		{of("SELECT 1 FROM t WHERE (t.a = $1 AND 'x' = b)").Uses().Equated, "[a b]"},
		{of("SELECT 1 FROM t WHERE a = 1 AND b = a").Uses().Equated, "[]"},
		{of("SELECT app.t.n FROM app.t").NamesOwner(), "false"},
		{of("SELECT n FROM app.user.t").NamesOwner(), "true"},
		{slices.Collect(of("EXECUTE IN GROUP ? (ALTER GROUP ? ADD MEMBER ?)").Params()), "[{1 false true} {2 false false} {3 true false}]"},
		{of("DO (ALTER MODEL m SET ((").Defines("MODEL"), "true"},
		{of("ALTER TABLE t ALTER model SET DEFAULT 1").Defines("MODEL"), "false"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("case %d: got %s, want %s", i+1, got, c.want)
		}
	}
}
