package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// With one replica, the leader of the system tables lacks the shards of some users' notes.
func testClusterLabelsOfOtherStatements(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY) WITH (HISTORY = '1d'); "+
		"CREATE GROUP 'hall' WITH (join = 'open')")
	for i := range people {
		ns.must(1, root, fmt.Sprintf("CREATE USER '%s' WITH PASSWORD 'a long password'", person(i).Caller))
		var warnings []string
		send := func(sql string) error {
			return ns.engine(1).Execute(t.Context(), person(i), engine.Request{SQL: sql, Label: "a"},
				func(res *engine.Result) error {
					warnings = res.Warnings
					return nil
				})
		}
		noError(t, send("JOIN GROUP 'hall'; INSERT INTO app.t VALUES (1)"))
		if err := send("DROP GROUP 'hall'"); !fault.Is(err, fault.PermissionDenied) {
			t.Fatalf("a member's DROP GROUP: %v", err)
		}
		if noError(t, send("UNDO CHANGES LABEL 'a'")); !strings.Contains(fmt.Sprint(warnings), "JOIN GROUP") {
			t.Errorf("the undo of %s warns %q", person(i).Caller, warnings)
		}
	}
}
