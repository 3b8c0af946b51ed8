package group_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// systemFollower is the log of a node that leads all shards but the system shard.
type systemFollower struct{ replica.Log }

func (f systemFollower) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	if s == ident.SystemShard {
		return f.Node() + 1, 1
	}
	return f.Log.Leader(s)
}

func TestGroups_createWithStaleCatalogue(t *testing.T) {
	w := open(t)
	w.log.Log = systemFollower{w.log.Log}
	def := *catalog.KeptJoined.Table()
	def.ID, def.Namespace, def.Name, def.Kind, def.State = 5000, "app", "t", ddl.UserTable, ddl.Ready
	must(t, w.Put(t.Context(), catalog.KeptNamespaces, "app", ddl.Namespace{Name: "app"}, 0))
	must(t, w.Put(t.Context(), catalog.KeptTables, catalog.TableKey("app", "t"), &def, 0))
	row, err := catalog.KeptJoined.Of("team").Put("key", "value", 0)
	must(t, err)
	row.Table = &def
	must(t, w.On(w.Reader.DB.Layout().Of("team")).Write(t.Context(), row))
	w.refuses(fault.AlreadyExists, w.as("alice", group.Create, "", ""))
}
