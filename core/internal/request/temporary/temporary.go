// Package temporary keeps the temporary tables of MySQL sessions in memory. The rows of a table are
// a write set that is never committed, which the query engine reads like a transaction's own
// writes; see docs/adr/0080-temporary-tables.md.
//
// It owns no goroutine.
package temporary

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// maxTables bounds the temporary tables of one session.
const maxTables = 256

// Pool is what the temporary tables of one node share. The zero value is ready to use. It is safe
// for concurrent use.
type Pool struct {
	ids   atomic.Uint32
	bytes atomic.Int64
}

// Open returns the tables of a new session, which the caller must close. budget may be nil.
func (p *Pool) Open(budget *memory.Budget, payer memory.Payer) *Tables {
	ts := &Tables{pool: p, byID: make(map[ident.TableID]*table)}
	ts.memory.Open(budget, payer)
	return ts
}

// Tables are the temporary tables of one session. They are not safe for concurrent use. The methods
// about transactions, and Names and Close, accept a nil Tables.
type Tables struct {
	pool   *Pool
	byID   map[ident.TableID]*table
	defs   *catalog.Snapshot        // of byID
	names  *[]sessionwire.TableName // likewise
	memory memory.Account
	bytes  int64 // that are charged

	// undo has the states to which the open transaction can return, oldest first. Those from
	// sinceSavepoint on were taken after its last savepoint.
	undo           []undo
	sinceSavepoint int
}

type table struct {
	def     *ddl.Table
	rows    *writeset.Set
	deleted int    // about so many of rows are no longer there
	counter uint64 // the highest AUTO_INCREMENT value so far
	marked  int    // the length of Tables.undo after its last entry for the table, or 0

	definitionBytes int64
}

// NewID returns the id for a definition. No stored table and no other session has it, since the
// query engine caches compiled expressions by id.
func (ts *Tables) NewID() ident.TableID { return ident.TableID(1<<31 | ts.pool.ids.Add(1)) }

// Over returns a catalogue with these tables.
func (ts *Tables) Over(s *catalog.Snapshot) *catalog.Snapshot { return s.WithTemporary(ts.defs) }

// Names lists the tables, or returns nil if there are none. The list must not be modified.
func (ts *Tables) Names() *[]sessionwire.TableName {
	if ts == nil {
		return nil
	}
	return ts.names
}

// Rows returns the rows of a table. Only Write may change them.
func (ts *Tables) Rows(t *ddl.Table) *writeset.Set { return ts.byID[t.ID].rows }

// Create adds an empty table, whose definition has an id from NewID.
func (ts *Tables) Create(t *ddl.Table) error {
	if len(ts.byID) >= maxTables {
		return fault.New(fault.PayloadTooLarge, "a connection can have at most %d temporary tables; "+
			"drop those that you no longer need", maxTables)
	}
	created := newTable(t, new(writeset.Set))
	if err := ts.charge(ts.bytes + created.size()); err != nil {
		return err
	}
	ts.byID[t.ID] = created
	ts.publish()
	return nil
}

func newTable(t *ddl.Table, rows *writeset.Set) *table {
	return &table{def: t, rows: rows, counter: max(t.CounterStart, 1) - 1,
		definitionBytes: sizeOfDefinition(t)}
}

// Drop removes a table. No rollback brings it back.
func (ts *Tables) Drop(t *ddl.Table) {
	ts.byID[t.ID].rows = nil // undo may still refer to the table
	delete(ts.byID, t.ID)
	ts.publish()
}

// Rename gives a table a definition that differs only in its name.
func (ts *Tables) Rename(t *ddl.Table) {
	ts.byID[t.ID].def = t
	ts.publish()
}

// Truncate removes all rows of a table, and restarts its counter. No rollback undoes it.
func (ts *Tables) Truncate(t *ddl.Table) {
	emptied := *t
	emptied.CounterStart = 0
	ts.Drop(t)
	ts.byID[t.ID] = newTable(&emptied, new(writeset.Set))
	ts.publish()
}

// Replace puts next in the place of t, unless fill fails. fill passes each row of next to add.
func (ts *Tables) Replace(t, next *ddl.Table, fill func(add func(writeset.Write) error) error,
) error {
	replacement, before := newTable(next, new(writeset.Set)), ts.bytes
	defer ts.settle()
	err := fill(func(w writeset.Write) error {
		if replacement.rows.Lookup(next.ID, "", w.PK) != nil {
			return fault.New(fault.DuplicateKey, "cannot change table %s: two rows have the primary "+
				"key %s; update or delete one, then run the statement again", t.FullName(),
				next.KeyText(w.PK))
		}
		for _, e := range w.Entries {
			if e.Unique && replacement.rows.Holder(next.ID, "", e) != nil {
				return next.Duplicate(next.IndexByID(e.Index), e.Columns)
			}
		}
		if replacement.rows.Add(w); w.Keys != nil {
			replacement.counter = max(replacement.counter, w.Keys.Count)
		}
		return ts.charge(before + replacement.size())
	})
	if err == nil {
		err = ts.charge(before + replacement.size())
	}
	if err != nil {
		return err
	}
	if next.CounterStart == t.CounterStart {
		replacement.counter = max(replacement.counter, ts.byID[t.ID].counter)
	}
	ts.byID[next.ID] = replacement
	ts.Drop(t)
	return nil
}

// publish follows a change of the definitions.
func (ts *Tables) publish() {
	var namespaces []*ddl.Namespace
	var defs []*ddl.Table
	var names []sessionwire.TableName
	for _, t := range ts.byID {
		ns := t.def.Namespace
		if !slices.ContainsFunc(namespaces, func(n *ddl.Namespace) bool { return n.Name == ns }) {
			namespaces = append(namespaces, &ddl.Namespace{Name: ns})
		}
		defs = append(defs, t.def)
		names = append(names, sessionwire.TableName{Namespace: ns, Name: t.def.Name})
	}
	if ts.defs, ts.names = nil, nil; len(defs) > 0 {
		ts.defs, ts.names = catalog.NewSnapshot(namespaces, defs), &names
	}
	ts.settle()
}

// Reserve takes n values of a table's AUTO_INCREMENT counter, and returns the first. As in MySQL,
// a rollback does not give them back.
func (ts *Tables) Reserve(t *ddl.Table, n uint64) (uint64, error) {
	counter := &ts.byID[t.ID].counter
	if n > math.MaxUint64-*counter {
		return 0, fault.New(fault.ValueOutOfRange,
			"table %s has run out of AUTO_INCREMENT values; truncate it", t.FullName())
	}
	*counter += n
	return *counter - n + 1, nil
}

// Observe makes the later values of a table's counter greater than one that is written.
func (ts *Tables) Observe(t *ddl.Table, value uint64) {
	counter := &ts.byID[t.ID].counter
	*counter = max(*counter, value)
}

// Close drops all tables.
func (ts *Tables) Close() {
	if ts != nil {
		clear(ts.byID)
		ts.undo = nil
		ts.publish()
		ts.memory.Close()
	}
}
