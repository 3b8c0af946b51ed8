package backup

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// pendingFrom returns the oldest position of the flows and topics that follow a table.
func (t *taking) pendingFrom(*ddl.Table, ident.ShardID) (clock.Seq, error) {
	return clock.MaxSeq, nil
}
