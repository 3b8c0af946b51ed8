package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// testClusterNewSyntaxIsNotForwarded has nodes without the flows module, so the leader's answer
// differs from that of a node which refuses to forward a statement.
func testClusterNewSyntaxIsNotForwarded(t *testing.T) {
	ns := newNodes(t, 3)
	reads := command.Release03 - 1
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.Cluster.Reads = reads }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	for id := range ns.open {
		ns.until(id, root, "SELECT COUNT(*) FROM system.nodes WHERE state = 'member'", "[3 ]")
	}
	const create = "CREATE FLOW app.f ON RUN DO (HTTP POST 'https://example.com' BODY 'x'"
	for sql, want := range map[string]bool{
		create + ")":              false,
		create + " ACCEPT (404))": true,
		create + " STREAM '$.t' INTO t.v WHERE id = 1)": true,
		"DROP CONSUMER GROUP 'g' ON app.t":              true,
	} {
		refused := false
		for id := range ns.open {
			_, err := ns.ask(id, root, sql)
			refused = refused || err != nil && strings.Contains(err.Error(), "CLUSTER UPGRADE")
		}
		if refused != want {
			t.Errorf("%s: refused before the upgrade is %v", sql, refused)
		}
	}
}
