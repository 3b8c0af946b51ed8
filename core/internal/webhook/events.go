package webhook

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// EventsTable has a row for each event that a procedure of its namespace has handled.
const EventsTable = "webhook_events"

// CreateEventsTable returns the statement that creates the [EventsTable] of a namespace.
func CreateEventsTable(ns ident.NamespaceID) string {
	return "CREATE SHARED TABLE IF NOT EXISTS " + quote.Ident(string(ns)) + "." + EventsTable +
		" (webhook VARCHAR(255) NOT NULL, id_hash VARCHAR(64) NOT NULL, " +
		"received TIMESTAMP NOT NULL, PRIMARY KEY (webhook, id_hash)) WITH (ACCESS = 'private', " +
		"COMMENT = 'Events that webhooks have handled. Deleting a row lets its event run again.')"
}

// CheckEventsTable returns an error unless the namespace has an [EventsTable] that can be used.
func CheckEventsTable(tables *catalog.Snapshot, ns ident.NamespaceID) error {
	t, err := tables.Table(ns, EventsTable)
	if err != nil {
		return fault.New(fault.TableNotFound, "table %s.%s, which records the handled events, does "+
			"not exist; restore it from a backup. CREATE OR REPLACE WEBHOOK starts an empty one, "+
			"with which handled events are applied again if they are delivered again", ns, EventsTable)
	}
	if !canRecord(t) {
		return fault.New(fault.InUse, "table %s can't record the handled events; that needs a SHARED "+
			"table with the primary key (webhook, id_hash), the column received and no unique index, "+
			"so change or rename it", t.FullName())
	}
	return nil
}

// canRecord reports whether a duplicate key in t can only mean a duplicate event.
func canRecord(t *ddl.Table) bool {
	key := []int{t.Column("webhook"), t.Column("id_hash")}
	return t.Kind == ddl.SharedTable && slices.Equal(t.PrimaryKey, key) &&
		t.Column("received") >= 0 &&
		!slices.ContainsFunc(t.Indexes, func(x ddl.Index) bool { return x.Unique })
}

var recordedColumns = []string{"webhook", "id_hash", "received"}

// Breaks reports whether t is a working [EventsTable], and replacing it by next could lose its
// records or keep new ones out. next is nil if the table is dropped or truncated.
func Breaks(t, next *ddl.Table) bool {
	switch {
	case t.Name != EventsTable || !canRecord(t):
		return false
	case next == nil || next.FullName() != t.FullName() || !canRecord(next),
		slices.ContainsFunc(next.Checks, func(c ddl.Check) bool { return c.Unverified }),
		slices.ContainsFunc(next.ForeignKeys, func(k ddl.ForeignKey) bool { return k.Unverified }),
		len(next.Checks) > len(t.Checks) || len(next.ForeignKeys) > len(t.ForeignKeys):
		return true
	}
	return slices.ContainsFunc(next.Columns, func(c ddl.Column) bool {
		if !slices.Contains(recordedColumns, c.Name) {
			return c.NotNull && c.Default == nil
		}
		old := &t.Columns[t.Column(c.Name)]
		return c.ID != old.ID || c.Generated != nil || c.Type.SQL() != old.Type.SQL() ||
			!c.Type.SameCollation(&old.Type)
	})
}

// LostRecords returns a warning for each of the webhooks that would get an empty [EventsTable] if
// one were now created in ns. An interrupted DROP NAMESPACE can leave a webhook without its table.
func LostRecords(tables *catalog.Snapshot, ns ident.NamespaceID, all []Definition) (
	warnings []string,
) {
	if _, err := tables.Table(ns, EventsTable); err == nil {
		return nil
	}
	for _, d := range all {
		if d.Namespace == ns {
			warnings = append(warnings, fmt.Sprintf("table %s.%s was missing and is now empty, so "+
				"the events that webhook %s has handled are applied again if they are delivered again; "+
				"copy its rows from a backup", ns, EventsTable, d.Name))
		}
	}
	return warnings
}

var compileRecorder = sync.OnceValues(func() (procedure.Program, error) {
	d := procedure.Definition{Namespace: "any", Name: "record", Text: "(p_name TEXT, p_hash TEXT) " +
		"DO (INSERT INTO " + EventsTable + " (webhook, id_hash, received) " +
		"VALUES (p_name, p_hash, NOW(6)))"}
	return d.Compile()
})

// Call is the syntax tree of the CALL for one event. No SQL text parses to it, so clients can't
// send it, and it is never forwarded to another node.
type Call struct {
	ast.Call // without arguments

	Webhook string
	IDHash  string      // SHA-256 of the event's id, in hex
	Body    value.Value // the procedure's argument

	// SigningIn is set instead of Webhook and IDHash for the call of auth.on_sign_in, which records
	// no event. The procedure may write this user's rows before their account is stored.
	SigningIn ident.UserID
	Joint     *JointWrites // stores a new account; may be nil

	// Duplicate is set by core/exec if the event was already recorded, so that nothing has run.
	Duplicate bool
}

// JointWrites are writes of the system tables that commit together with those of a call.
type JointWrites struct {
	// Plan is called after the steps of each attempt, unless they have written nothing.
	Plan func(context.Context) ([]writeset.Write, error)

	// core/exec sets these for the last attempt.
	Included bool
	Err      error // of Plan
}

// Recorder returns a procedure that records an event. Its arguments are Webhook and IDHash.
func (c *Call) Recorder() (*procedure.Procedure, error) {
	program, err := compileRecorder()
	return &procedure.Procedure{
		Definition: procedure.Definition{Namespace: c.Namespace, Name: c.Name}, Program: program,
	}, err
}
