package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func testClusterBoundRowsOfADeadNode(t *testing.T) {
	ns := startNodes(t, 3)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE STREAM TABLE app.online (id INT PRIMARY KEY) WITH (TTL = '24h')")
	bind := func(at ident.NodeID, values string) {
		req := engine.Request{SQL: "REPLACE INTO app.online VALUES " + values, Bind: true,
			Session: ns.engine(at).NewSession()}
		noError(t, ns.engine(at).Execute(t.Context(), alice, req, func(*engine.Result) error { return nil }))
	}
	bind(3, "(1), (2)")
	bind(1, "(3)")
	ns.stop(3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE leader IN (1, 2)", "[5 ]")
	bind(2, "(2)") // its client has reconnected
	ns.until(1, alice, "SELECT id FROM app.online ORDER BY id", "[2  3 ]")
}
