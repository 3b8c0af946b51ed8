package explain

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// liveColumns are the columns of EXPLAIN LIVE.
var liveColumns = []result.Column{
	{Name: "property", Kind: value.Text, NotNull: true},
	{Name: "value", Kind: value.Text, NotNull: true},
}

// live tells how a SELECT would be kept live, with the rights of subscribing to it.
func (e *explainer) live(ctx context.Context, c *statement.Call, query string) (
	*statement.Answer, error,
) {
	spec, err := c.Follow(ctx, query)
	if err != nil {
		return nil, err
	}
	q := spec.Query
	var rows [][]value.Value
	add := func(name, text string) {
		rows = append(rows, []value.Value{value.NewText(name), value.NewText(text)})
	}
	add("kind", string(q.Kind()))
	add("follows", tableNames(q.Follows()))
	if q.Rerun != nil && len(q.Rerun.Reads) > 0 {
		add("reads without following", tableNames(q.Rerun.Reads))
	}
	add("key", liveKey(q))
	if p := q.Path; p != nil && (p.Index != nil || p.Branches != nil || p.Alternatives != nil) {
		add("index", indexNames(p))
	}
	if q.Kind() != predicate.Rows {
		add("woken by", liveWakes(q))
	}
	add("change costs", e.hub.Cost(q))
	if spec.Call != nil {
		add("resumes", "with a resync and a new snapshot, because it is a CALL")
	} else if spec.Reader || q.Rerun != nil && len(q.Rerun.Members) > 0 {
		add("resumes", "with a resync and a new snapshot, because it reads other users' rows")
	} else {
		add("resumes", liveResume(q))
	}
	add("slow subscriber", livePolicy(q))
	add("shared", liveSharing(&spec))
	return &statement.Answer{Columns: liveColumns, Rows: result.Given(rows)}, nil
}

// liveSharing describes which subscribers share the work for a query.
func liveSharing(spec *live.Spec) string {
	q := spec.Query
	if q.Sharing.Private != "" {
		return "no, only by one user's devices, because " + q.Sharing.Private
	}
	if spec.Call != nil {
		return "yes, by all callers who use the same arguments"
	}
	text := "yes, by all subscribers to these rows"
	if _, ok := spec.User.Group(); ok || q.Table.Bare != nil {
		text = "yes, by all members of a group"
	}
	text += " who use the same query and parameters"
	if q.Sharing.Family != "" {
		text += ", even with different bounds on " + strings.Join(q.Sharing.Bounded, ", ")
	}
	return text
}

func tableNames(tables []*ddl.Table) string {
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.FullName()
	}
	return strings.Join(names, ", ")
}

// liveKey tells what identifies a row in the messages.
func liveKey(q *predicate.Query) string {
	names := q.Key
	switch q.Kind() {
	case predicate.Rows, predicate.WindowRows:
		names = nil
		for _, k := range q.Table.PrimaryKey {
			names = append(names, q.Table.Columns[k].Name)
		}
	}
	if len(names) == 0 {
		return "the whole row"
	}
	return strings.Join(names, ", ")
}

func liveResume(q *predicate.Query) string {
	if groupwatch.IsVirtual(q.Table) {
		return "with a resync and a new snapshot"
	}
	if q.Kind() == predicate.Rows {
		return "from a cursor, with exactly the missed changes"
	}
	if r := q.Rerun; r != nil && r.Incremental != nil && !r.Incremental.Windowed &&
		len(q.Key) > 0 && len(r.Reads) == 0 {
		return "from a cursor, with the rows that differ if history can rebuild the earlier " +
			"result; otherwise with a resync and a new snapshot"
	}
	return "from a cursor if its tables have not changed; otherwise with a resync and a new " +
		"snapshot"
}

func livePolicy(q *predicate.Query) string {
	if q.Kind() == predicate.Rows {
		return "handled by its policy: replay, conflate or disconnect"
	}
	return fmt.Sprintf("receives only the difference from its last result; policies %q and %q "+
		"behave the same", live.Replay, live.Conflate)
}

// indexNames lists the indexes of a path and its alternatives, as in "room or (PRIMARY, tag)".
func indexNames(first *predicate.Path) string {
	var choices []string
	for _, p := range append([]*predicate.Path{first}, first.Alternatives...) {
		var branches []string
		for _, b := range p.Branches {
			branches = append(branches, indexNames(b))
		}
		name := strings.Join(branches, ", ")
		switch {
		case p.Index != nil:
			name = p.Index.Shown()
		case branches == nil:
			name = result.KeyIndex
		case first.Alternatives != nil:
			name = "(" + name + ")"
		}
		choices = append(choices, name)
	}
	return strings.Join(choices, " or ")
}
