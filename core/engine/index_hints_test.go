package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestEngine_indexHints(t *testing.T) {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT); INSERT INTO app.t VALUES (1, 1); "+
		"CREATE VIEW app.v AS SELECT id FROM app.t USE INDEX (typo)")
	for _, sql := range []string{"SELECT id FROM app.v", "UPDATE app.t FORCE INDEX FOR JOIN (typo) SET n = 2"} {
		if got := f.Run(root, sql).Warnings; len(got) != 1 {
			t.Errorf("%s: got the warnings %q", sql, got)
		}
	}
	newForms := []string{
		"CREATE PROCEDURE app.recall() DO (SELECT try_embed('mini', 'a text') AS e)",
		"CREATE VIEW app.w AS SELECT id FROM app.t USE INDEX FOR ORDER BY (PRIMARY)",
		"CREATE PROCEDURE app.p() DO (DELETE FROM app.t x USE INDEX (typo) WHERE x.id = 1)",
	}
	for _, sql := range newForms {
		f.Run(root, sql)
	}
	f.Run(root, "CALL app.p()")
	f.Want(root, "0", "SELECT COUNT(*) FROM app.w")
}
