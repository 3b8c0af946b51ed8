package commit

import (
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// LastInsert is the row from which LAST_INSERT_ID() takes its value: the first one
// with a generated id in a session's latest INSERT. Its Table is nil if there is none.
type LastInsert struct{ writeset.Write }

// Keep stores the first row of an INSERT that has a generated AUTO_INCREMENT value, if any does.
func (l *LastInsert) Keep(planned *result.Result) {
	if planned.Writes == nil {
		return
	}
	writes := planned.Writes.Writes()
	for i := range writes {
		w := &writes[i]
		// An id that the client has chosen does not count for LAST_INSERT_ID().
		chosen := w.Table.Counter() >= 0 && (w.Keys == nil || !w.Keys.Generated)
		if w.Op == row.Insert && w.Table.AutoIncrement() >= 0 && !chosen {
			l.Write = writeset.Write{Table: w.Table, Payload: w.Payload}
			return
		}
	}
}

// insertIDOf returns the value of LAST_INSERT_ID() to save with a statement's result: the
// id that it generated, 0 if it generated none, or nil unless st.RecordsInsertID is set.
func insertIDOf(st *Statement) (*int64, error) {
	if !st.RecordsInsertID {
		return nil, nil
	}
	var last LastInsert
	last.Keep(st.Planned)
	env := result.Env{Inserted: last.Write}
	id, err := env.LastInsertID()
	return &id, err
}

// RepeatedInsertID returns the id that the earlier attempt of a retried request generated. It
// is 0 if that generated none or the request is not a retry, and -1 if the id was not saved.
func (a *Answer) RepeatedInsertID() int64 {
	switch {
	case a.repeats == nil:
		return 0
	case a.repeats.InsertID == nil:
		return -1
	}
	return *a.repeats.InsertID
}

// saveInsertID saves the id that tx's latest statement generated, if it fits in maxReturned bytes.
func (tx *Transaction) saveInsertID(st *Statement) error {
	const entryBytes = len(`"1000":9223372036854775807,`)
	o := &tx.results
	delete(o.InsertIDs, len(o.Affected)-1) // a rolled-back statement may have left an id here
	id, err := insertIDOf(st)
	if id == nil || err != nil || tx.savedBytes+entryBytes > maxReturned {
		return err
	}
	if o.InsertIDs == nil {
		o.InsertIDs = make(map[int]*int64)
	}
	o.InsertIDs[len(o.Affected)-1], tx.savedBytes = id, tx.savedBytes+entryBytes
	return nil
}
