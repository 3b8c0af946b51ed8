package dml

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// concealValues removes the values from an error if the statement has read rows that the caller may
// not: those that it changes, or those that a foreign key cascades to. The errors of a plain INSERT
// quote only the new rows.
func (s *statement) concealValues(err error) error {
	if !privacy.QuotesValues(err) {
		return err
	}
	var hidden *ddl.Table
	check := func(t *ddl.Table, owner ident.UserID) {
		if s.x.Env.Rights.CheckTable(t, owner, false) != nil && (hidden == nil || t.ID < hidden.ID) {
			hidden = t
		}
	}
	for _, t := range s.targets {
		if t.def.Rules != nil && s.Owners == nil &&
			(s.Kind != rel.Insert || s.Conflict.Action == rel.Replace) {
			check(t.def, s.x.Sources[t.Table.Number].Owner)
		}
	}
	if s.keys != nil {
		for related, w := range s.keys.related {
			if w.reader != nil { // it has decoded a row
				check(w.def, related.owner)
			}
		}
	}
	switch {
	case hidden == nil:
		return err
	case !hidden.PerUser(): // whose name is hidden too
		return privacy.ConcealValues(err, "another table")
	}
	return privacy.ConcealValues(err, "table "+hidden.FullName())
}
