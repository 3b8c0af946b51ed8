package client

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// Kind is the type of an [Event].
type Kind string

// The kinds of events. A subscription first delivers Snapshot events, the last of which
// has Ready set, and then Insert, Update and Delete events in commit order.
//
// After Resync, discard all rows: a new snapshot follows. Altered precedes the first
// row with a new schema. Older is the response to [Subscription.LoadOlder]; its rows
// come after the existing ones.
const (
	Snapshot Kind = "snapshot"
	Insert   Kind = "insert"
	Update   Kind = "update"
	Delete   Kind = "delete"
	Resync   Kind = "resync"
	Altered  Kind = "schema"
	Older    Kind = "older"
)

// Event is a notification from a [Subscription]. The caller owns it.
type Event struct {
	Kind Kind
	// Reason gives the cause of some events, and is otherwise empty:
	//
	//   - For an Insert, wire.Enter means that an existing row started matching the query.
	//   - For a Delete, wire.Leave means that the row stopped matching the query. If the
	//     Old row has only the _owner column, the user has left that group: remove all
	//     of its rows.
	//   - For a Resync, it is the server's or the client's reason for the new snapshot.
	Reason string

	Rows []Row // rows with all selected columns; usually empty for a Delete
	// Old holds the previous values: the key and the changed columns for an Update, or
	// the key and the old row for a Delete.
	Old []Row

	Seq    clock.Seq // for a change, the seq of its last row
	Commit bool      // whether this is the last change of its commit
	Ready  bool      // whether this is the last Snapshot event

	Schema *Schema // the columns of Rows

	More bool  // for Older, whether there are more rows to load
	Err  error // for Older, the reason that no rows were loaded

	// Position is the row's zero-based index in the window of a query with ORDER BY and
	// LIMIT, after all earlier changes are applied. For a Delete, it is the index that
	// the row had. It is nil for other queries.
	Position *int
	// Append, if set, is text that an Update appended to a column. Rows then holds only
	// the key.
	Append *Append

	cursor clock.Seq // where to resume once this was read; 0: as before
	next   bool      // reading it asks the server for the next batch
	grows  bool      // of a Snapshot that is Ready: an Older follows at once
	missed bool      // of an Altered: it happened during a disconnection, and no snapshot follows
}

// Append describes text that was appended to a column's value.
type Append = wire.Append

// layout turns rows that came as objects into Rows. Objects may hold columns
// that the schema does not name, such as _seq or an unprojected key; they go
// behind the others.
type layout struct {
	schema *Schema
	wider  *Schema // schema plus the extra columns met last
}

func (l *layout) rows(objects []map[string]json.RawMessage) []Row {
	if len(objects) == 0 {
		return nil
	}
	rows := make([]Row, len(objects))
	for i, o := range objects {
		rows[i] = l.row(o)
	}
	return rows
}

func (l *layout) row(object map[string]json.RawMessage) Row {
	s := l.schema
	if l.extra(s, object) {
		if l.wider == nil || l.extra(l.wider, object) {
			l.wider = l.widen(object)
		}
		s = l.wider
	}
	r := Row{schema: s, values: make([]json.RawMessage, len(s.columns))}
	for i, c := range s.columns {
		r.values[i] = object[c.Name]
	}
	return r
}

// extra reports whether the object has a column that s does not.
func (l *layout) extra(s *Schema, object map[string]json.RawMessage) bool {
	for name := range object {
		if _, ok := s.index[name]; !ok {
			return true
		}
	}
	return false
}

func (l *layout) widen(object map[string]json.RawMessage) *Schema {
	columns := slices.Clone(l.schema.columns)
	for name := range object {
		if _, ok := l.schema.index[name]; !ok {
			columns = append(columns, wire.Column{Name: name, Index: len(columns)})
		}
	}
	slices.SortFunc(columns[len(l.schema.columns):], func(a, b wire.Column) int {
		return strings.Compare(a.Name, b.Name)
	})
	return newSchema(columns)
}

// frame is any message of the server. The messages of package wire overlap
// in their fields; they are read as one struct so that a message is parsed
// once, and with values left as JSON.
type frame struct {
	Type           wire.Type                    `json:"type"`
	SubscriptionID string                       `json:"subscription_id"`
	Schema         []wire.Column                `json:"schema"`
	SchemaVersion  uint32                       `json:"schema_version"`
	Key            []string                     `json:"key"`
	Warnings       []string                     `json:"warnings"`
	Summaries      []string                     `json:"warning_summaries"`
	BatchControl   wire.BatchControl            `json:"batch_control"`
	ChangeType     wire.ChangeType              `json:"change_type"`
	Reason         string                       `json:"reason"`
	Rows           []map[string]json.RawMessage `json:"rows"`
	OldValues      []map[string]json.RawMessage `json:"old_values"`
	Seq            wire.Seq                     `json:"seq"`
	Cursor         string                       `json:"cursor"`
	OmittedGroups  int                          `json:"omitted_groups"`
	Commit         bool                         `json:"commit"`
	Position       *int                         `json:"position"`
	Append         *Append                      `json:"append"`
	Code           fault.Code                   `json:"code"`
	Message        string                       `json:"message"`
	Retryable      bool                         `json:"retryable"`

	// The fields of typeAppend.
	Offset int       `json:"offset"`
	Text   string    `json:"text"`
	RowSeq *wire.Seq `json:"row_seq"`
}

// parseFrame decodes a message. One of an unknown type is returned empty if its fields don't fit.
func parseFrame(data []byte) (f frame, err error) {
	if err = json.Unmarshal(data, &f); err == nil {
		return f, nil
	}
	var head struct {
		Type wire.Type `json:"type"`
	}
	if json.Unmarshal(data, &head) == nil && head.Type != "" &&
		!slices.Contains(knownTypes, head.Type) {
		return frame{}, nil
	}
	return f, err
}

// knownTypes are the types of the messages that the client acts on.
var knownTypes = []wire.Type{
	wire.TypeSubscriptionAck, wire.TypeInitialData, wire.TypeChange, typeAppend, wire.TypeProgress,
	wire.TypeWarning, wire.TypeSchema, wire.TypeResync, wire.TypeUnsubscribed, wire.TypeError,
	wire.TypeResult, wire.TypeAuthExpiring, wire.TypeAuthError,
}
