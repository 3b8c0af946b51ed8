package bulk

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlsummary"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// transfer describes which values a job moves. It is stored with the job, because the names in the
// statement may change later. A column counts for each of its tables that has one of that name.
type transfer struct {
	Target  tableRef   `json:"target"`
	Sources []tableRef `json:"sources,omitempty"` // the other tables
	// Assigned has the columns that an UPDATE or upsert sets.
	Assigned []ident.ColumnID `json:"assigned,omitempty"`
	Deletes  bool             `json:"deletes,omitempty"` // it is a DELETE or REPLACE
	// Filter is a hash of the conditions and parameters, or "" if the job covers all rows.
	Filter string `json:"filter,omitempty"`
}

// tableRef is a table, with the columns that a job reads.
type tableRef struct {
	ID      ident.TableID    `json:"id"`
	Name    string           `json:"name"`
	Created time.Time        `json:"created"`
	Copied  []ident.ColumnID `json:"copied,omitempty"` // to another column
	Tested  []ident.ColumnID `json:"tested,omitempty"` // by a condition
}

// find returns the table's present id, which a rewrite changes, or 0 if it was dropped.
func (r *tableRef) find(tables *catalog.Snapshot) (id ident.TableID) {
	for _, t := range tables.All() {
		switch {
		case t.ID == r.ID:
			return t.ID
		case !t.Created.Equal(r.Created):
		case t.FullName() == r.Name, id == 0 && t.ID > r.ID && len(t.Past) > 0:
			id = t.ID
		}
	}
	return id
}

// transferOf returns the transfer of a job, with the present ids of its tables. It is empty for
// other kinds of jobs and for those of release 0.3.
func transferOf(r *job.Request, tables *catalog.Snapshot) (t transfer, _ error) {
	if r.Params[paramTransfer] == "" {
		return t, nil
	}
	if err := json.Unmarshal([]byte(r.Params[paramTransfer]), &t); err != nil {
		return t, fault.Wrap(fault.Corruption, err, "decode the tables of a job")
	}
	t.Target.ID = t.Target.find(tables)
	for i := range t.Sources {
		t.Sources[i].ID = t.Sources[i].find(tables)
	}
	return t, nil
}

// describeTransfer adds the transfer to the parameters of a new job.
func (j *Jobs) describeTransfer(r *job.Request, target *ddl.Table) error {
	use, err := j.useOf(r)
	if err != nil {
		return err
	}
	u := plan.Summarize(r.Params[paramSQL]).Uses()
	if u.Err != nil {
		return u.Err
	}
	var copied, tested []string // of the sources
	var moved, kept []string    // the same for the target, which n = n + 1 does not move
	for _, c := range u.Columns {
		if c.Tested && c.Into == "" {
			tested = append(tested, c.Name)
		} else {
			copied = append(copied, c.Name)
		}
		if c.Into == "" && !slices.Contains(u.Assigned, c.Name) {
			kept = append(kept, c.Name)
		} else if c.Into != "" && c.Into != c.Name && c.Name != sqlsummary.All {
			moved = append(moved, c.Name)
		}
	}
	ref := func(t *ddl.Table, copied, tested []string) tableRef {
		return tableRef{t.ID, t.FullName(), t.Created, columnIDs(t, copied), columnIDs(t, tested)}
	}
	t := transfer{Target: ref(target, nil, nil), Assigned: columnIDs(target, u.Assigned),
		Deletes: u.Deletes}
	if r.Kind == Update {
		t.Target = ref(target, moved, kept)
	}
	if use.hasView {
		copied = append(copied, sqlsummary.All)
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(use.Reads))) {
		if source, ok := j.opts.Catalog.Snapshot().TableByID(id); ok && r.Kind != Delete {
			t.Sources = append(t.Sources, ref(source, copied, tested))
		}
	}
	filter := u.Filter
	if filter != "" && filter != "where "+strings.Join(u.Assigned, ",")+" is null" {
		for _, name := range slices.Sorted(maps.Keys(r.Params)) {
			if name[0] == '$' {
				filter += "\x00" + r.Params[name]
			}
		}
		t.Filter = digest(filter)
	}
	encoded, err := json.Marshal(t)
	r.Params[paramTransfer] = string(encoded)
	return err
}

func columnIDs(t *ddl.Table, names []string) (ids []ident.ColumnID) {
	for i := range t.Columns {
		if slices.Contains(names, t.Columns[i].Name) || slices.Contains(names, sqlsummary.All) {
			ids = append(ids, t.Columns[i].ID)
		}
	}
	return ids
}
