// Package livequeries has the statements that open, trace and end live queries. The live queries
// themselves are in the module live.
package livequeries

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Statements returns the statements about live queries. Everybody sees and ends their own.
func Statements(hub *live.Hub) statement.Table {
	q := &queries{hub}
	return statement.Table{
		dialect.Subscribe:       {Run: statement.Run(subscribe), Local: true},
		dialect.ShowLiveQueries: {Run: statement.RowsOf(system.LiveQueries), Local: true},
		dialect.ShowStreams:     {Run: statement.RowsOf(system.Streams)},
		dialect.KillLiveQuery: {Run: statement.Run(q.kill), Local: true,
			Serves: statement.Of(func(n *ast.KillLiveQuery) ident.NodeID { return n.ID.Node() })},
		dialect.TraceDelivery: {Run: statement.Run(q.trace), Local: true,
			Serves: statement.Of(func(n *ast.TraceDelivery) ident.NodeID { return n.ID.Node() })},
	}
}

type queries struct{ hub *live.Hub }

// subscribe checks a query that is to be followed, and tells how.
func subscribe(ctx context.Context, c *statement.Call, n *ast.Subscribe) (
	*statement.Answer, error,
) {
	spec, err := c.Follow(ctx, n.Query)
	if err != nil {
		return nil, statement.Moved(err, n.Offset)
	}
	return &statement.Answer{
		Columns: []result.Column{{Name: "path", Kind: value.Text}, {Name: "sql", Kind: value.Text},
			{Name: "kind", Kind: value.Text}},
		Rows: result.Given([][]value.Value{{
			value.NewText("/v1/ws"), value.NewText(n.Query), value.NewText(string(spec.Query.Kind())),
		}}),
		Message: "open the WebSocket at /v1/ws on this server and send " +
			`{"type": "subscribe", "subscription": {"id": "...", "sql": "..."}}`,
	}, nil
}

// maxTrace bounds the changes that TRACE DELIVERY tells of.
const maxTrace = 100

// own finds a live query that the caller may end and look into. One
// of somebody else is as one that does not exist.
func (q *queries) own(c *statement.Call, id ident.LiveID) (live.Info, error) {
	s, ok := q.hub.Get(id)
	if ok {
		if info := s.Info(); info.Owner == c.ID.Caller || access.Manages(c.ID.Role) {
			return info, nil
		}
	}
	return live.Info{}, fault.New(fault.NotFound,
		"live query %q does not exist; see SHOW LIVE QUERIES", id)
}

func (q *queries) kill(ctx context.Context, c *statement.Call, n *ast.KillLiveQuery) (
	*statement.Answer, error,
) {
	info, err := q.own(c, n.ID)
	if err == nil {
		err = q.hub.Kill(n.ID)
	}
	if err != nil {
		return nil, err
	}
	if info.Owner != c.ID.Caller {
		c.ActedFor(ctx, info.Owner)
	}
	return &statement.Answer{Message: fmt.Sprintf("live query %s ended", n.ID)}, nil
}

var traceColumns = []result.Column{
	{Name: "seq", Kind: value.Int64, NotNull: true},
	{Name: "committed_at", Kind: value.Timestamp, NotNull: true},
	{Name: "operation", Kind: value.Text}, // NULL where the row stands
	{Name: "outcome", Kind: value.Text, NotNull: true},
	{Name: "change_type", Kind: value.Text},
	{Name: "reason", Kind: value.Text},
	{Name: "delivered_at", Kind: value.Timestamp},
	{Name: "evaluated_at", Kind: value.Timestamp}, // of windows and others that are kept
	{Name: "position", Kind: value.Int64},
}

func (q *queries) trace(ctx context.Context, c *statement.Call, n *ast.TraceDelivery) (
	*statement.Answer, error,
) {
	info, err := q.own(c, n.ID)
	if err != nil {
		return nil, err
	}
	if info.Table == 0 { // a CALL, which the hub refuses
		_, err := q.hub.Trace(ctx, n.ID, nil, maxTrace)
		return nil, err
	}
	if t := groupwatch.TableByID(info.Table); t != nil {
		return nil, fault.New(fault.Unsupported, "TRACE DELIVERY is not supported for %s; compare "+
			"the live query's rows with a SELECT instead", t.FullName())
	}
	t, ok := c.Rights().Catalog.TableByID(info.Table)
	if !ok {
		return nil, fault.New(fault.NotFound, "the table of live query %q no longer exists", n.ID)
	}
	pk, err := parseKey(t, n.Key)
	if err != nil {
		return nil, err
	}
	steps, err := q.hub.Trace(ctx, n.ID, pk, maxTrace)
	if err != nil {
		return nil, err
	}
	rows := make([][]value.Value, len(steps))
	for i, s := range steps {
		rows[i] = []value.Value{
			value.NewBigInt(int64(s.Seq)), value.NewTimestamp(s.Seq.Time()), result.TextOrNull(s.Op),
			result.Text(s.Outcome), result.TextOrNull(s.Type), result.TextOrNull(s.Reason),
			result.Time(s.At),
			result.Time(s.Evaluated), value.NullValue,
		}
		if s.Position != nil {
			rows[i][8] = value.NewBigInt(int64(*s.Position))
		}
	}
	return &statement.Answer{Columns: traceColumns, Rows: result.Given(rows)}, nil
}

// parseKey reads the literals of a primary key.
func parseKey(t *ddl.Table, literals []string) ([]byte, error) {
	if len(literals) != len(t.PrimaryKey) {
		names := make([]string, len(t.PrimaryKey))
		for i, k := range t.PrimaryKey {
			names[i] = t.Columns[k].Name
		}
		return nil, fault.New(fault.InvalidParameter,
			"the primary key of %s is (%s); specify %d values",
			t.FullName(), strings.Join(names, ", "), len(names))
	}
	var pk []byte
	for i, k := range t.PrimaryKey {
		typ := &t.Columns[k].Type
		v, err := value.Parse(typ.Kind, literals[i])
		if typ.Kind == value.Enum {
			v, err = typ.Labelled(literals[i])
		}
		if err != nil {
			return nil, err
		}
		pk = typ.AppendKey(pk, v)
	}
	return pk, nil
}
