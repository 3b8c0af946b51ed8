package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestScan_mergesGroups(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory})
	b.Run(root, "CREATE NAMESPACE chat; CREATE TABLE chat.m (id INT PRIMARY KEY, kind INT, INDEX (kind))")
	for group := range 4 {
		b.Run(root, fmt.Sprintf("CREATE GROUP 'g%d' WITH (join = 'open')", group))
		b.Run(alice, fmt.Sprintf("JOIN GROUP 'g%d'", group))
		b.Run(alice, fmt.Sprintf(`INSERT INTO chat."g%d".m WITH RECURSIVE g (i) AS (SELECT 0 UNION ALL `+
			"SELECT i + 1 FROM g WHERE i < 200) SELECT i * (1 + %[1]d), i %% 3 FROM g", group))
	}
	b.Run(alice, `DELETE FROM chat."g3".m WHERE id > 500`)
	for _, rest := range []string{"ORDER BY %s DESC", "WHERE id > 90 ORDER BY %s", "WHERE kind IN (0, 2) ORDER BY %s"} {
		query := "SELECT id FROM chat.groups.m " + fmt.Sprintf(rest, "id") + " LIMIT 50"
		if plan := b.Rows(alice, "EXPLAIN ANALYZE "+query); !strings.Contains(plan, "Rows read: 50") {
			t.Errorf("%s:\n%s", query, plan)
		}
		form := "SELECT _owner, id, kind FROM chat.groups.m " + rest + ", _owner DESC LIMIT 50"
		b.Want(alice, b.Rows(alice, fmt.Sprintf(form, "id + 0")), fmt.Sprintf(form, "id"))
	}
}
