package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// The bad value is in the last row, which another node sends after the head of the result, and which a cold file's filter drops.
func testClusterConversionWarnings(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n TEXT)")
	ns.must(1, root, "INSERT INTO app.t VALUES (1, '1'), (2, '2'), (3, 'three')")
	check := func(at ident.NodeID) {
		got, err := ns.engine(at).Query(t.Context(), root, "SELECT REPEAT(n, 40000) FROM app.t WHERE n > 0")
		if err != nil || len(got.Rows) != 2 || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], `"three" is not a number`) {
			t.Errorf("node %d: %d rows, the warnings %q, %v", at, len(got.Rows), got.Warnings, err)
		}
	}
	ns.each(check)
	ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed")
	ns.each(check)
}
