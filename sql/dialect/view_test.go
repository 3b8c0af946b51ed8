package dialect_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func TestRenameNamespaceIn(t *testing.T) {
	got, err := dialect.RenameNamespaceIn("SELECT a.x, 'a.b.c', a.t.y FROM A.groups.t a JOIN `a`.u JOIN b.a.t", "a", "z")
	if want := "SELECT a.x, 'a.b.c', `z`.t.y FROM `z`.groups.t a JOIN `z`.u JOIN b.a.t"; err != nil || got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func FuzzParse_viewsAndShow(f *testing.F) {
	for _, seed := range []string{
		"CREATE OR REPLACE ALGORITHM=MERGE DEFINER=`root`@`%` SQL SECURITY DEFINER VIEW n.v (a, b) AS SELECT 1, /* c */ 2",
		"CREATE DEFINER = CURRENT_USER() VIEW v AS (SELECT * FROM n.@members.t)", "ALTER VIEW v AS WITH c AS (SELECT 1) SELECT * FROM c",
		"DROP VIEW IF EXISTS a, n.b CASCADE", "SHOW CREATE VIEW v", "SHOW FULL COLUMNS FROM t FROM n WHERE `Key` = 'PRI'",
		"SHOW TABLES FROM", "SHOW KEYS IN n.", "SHOW TABLE STATUS LIKE 'a'", "DESC information_schema.", "SHOW CREATE SCHEMA IF NOT EXISTS n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		statements, err := dialect.Parse(text, dialect.Limits{})
		if err != nil && fault.From(err).Position > len(text) {
			t.Fatalf("the position of %v is outside the text", err)
		}
		for _, st := range statements {
			if n, ok := st.Node.(*ast.CreateView); ok {
				if _, err := dialect.RenameNamespaceIn(n.Query, "n", "m"); err != nil {
					t.Fatalf("the query %q cannot be read again: %v", n.Query, err)
				}
			}
		}
	})
}
