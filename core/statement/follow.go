package statement

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Followed returns the SELECT or CALL that a statement subscribes to, its offset in the statement,
// and o completed by the statement's own options.
func Followed(st *dialect.Statement, o live.SubscribeOptions) (
	query string, offset int, _ live.SubscribeOptions, err error,
) {
	if st.Kind == dialect.Select || st.Kind == dialect.Call {
		return st.Text, 0, o, nil
	}
	n, ok := st.Node.(*ast.Subscribe)
	if !ok {
		return "", 0, o, fault.New(fault.LiveUnsupportedQuery,
			"can't subscribe to %s; use a SELECT or a CALL", st.Kind)
	}
	if o.LastRows == nil {
		o.LastRows = n.Options.LastRows
	}
	if o.From == nil {
		o.From = n.Options.From
	}
	if o.BatchSize == 0 && n.Options.BatchSize != nil {
		o.BatchSize = *n.Options.BatchSize
	}
	if o.Policy == "" {
		o.Policy = live.Policy(n.Options.Policy)
	}
	return n.Query, n.Offset, o, nil
}
