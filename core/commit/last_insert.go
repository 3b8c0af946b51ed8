package commit

import (
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// LastInsert is the first row of a session's last INSERT, of which LAST_INSERT_ID() tells. Its
// Table is nil for none.
type LastInsert struct{ writeset.Write }

// Keep notes what an INSERT has written.
func (l *LastInsert) Keep(planned *result.Result) {
	if planned.Writes == nil {
		return
	}
	writes := planned.Writes.Writes()
	for i := range writes {
		w := &writes[i]
		chosen := w.Table.Counter() >= 0 && (w.Keys == nil || !w.Keys.Generated) // by the client
		if w.Op == row.Insert && w.Table.AutoIncrement() >= 0 && !chosen {
			l.Write = writeset.Write{Table: w.Table, Payload: w.Payload}
			return
		}
	}
}

// insertIDOf returns what is recorded of a statement for LAST_INSERT_ID(): the value that it
// generated, 0 for none, or nil if no later statement can ask.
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

// RepeatedInsertID returns the value that an earlier copy of the request generated. It is 0 if that
// generated none or the request is no repetition, and -1 if the value was not recorded.
func (a *Answer) RepeatedInsertID() int64 {
	switch {
	case a.repeats == nil:
		return 0
	case a.repeats.InsertID == nil:
		return -1
	}
	return *a.repeats.InsertID
}

// rememberInsertID records the value of the transaction's latest write, while there is room.
func (tx *Transaction) rememberInsertID(st *Statement) error {
	const entryBytes = len(`"1000":9223372036854775807,`)
	o := &tx.outcome
	delete(o.InsertIDs, len(o.Affected)-1) // of a write that was undone
	id, err := insertIDOf(st)
	if id == nil || err != nil || tx.kept+entryBytes > maxReturned {
		return err
	}
	if o.InsertIDs == nil {
		o.InsertIDs = make(map[int]*int64)
	}
	o.InsertIDs[len(o.Affected)-1], tx.kept = id, tx.kept+entryBytes
	return nil
}
