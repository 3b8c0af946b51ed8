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
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// transfer describes which values a job moves. It is stored with the job, because the names in the
// statement may change later. Any word of the statement counts as a column of each of its tables.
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
	c, err := splitClauses(r.Params[paramSQL])
	if err != nil {
		return err
	}
	ref := func(t *ddl.Table, copied, tested []string) tableRef {
		return tableRef{t.ID, t.FullName(), t.Created, columnIDs(t, copied), columnIDs(t, tested)}
	}
	t := transfer{Target: ref(target, nil, nil), Assigned: columnIDs(target, c.assigned),
		Deletes: c.verb == "delete" || c.verb == "replace"}
	if r.Kind == Update {
		t.Target = ref(target, c.moved, slices.DeleteFunc(slices.Clone(c.filter),
			func(word string) bool { return slices.Contains(c.assigned, word) }))
	}
	if use.hasView {
		c.values = append(c.values, allColumns)
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(use.Reads))) {
		if source, ok := j.opts.Catalog.Snapshot().TableByID(id); ok && r.Kind != Delete {
			t.Sources = append(t.Sources, ref(source, c.values, c.filter))
		}
	}
	filter := strings.Join(c.filter, " ")
	if filter != "" && filter != "where "+strings.Join(c.assigned, ",")+" is null" {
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

// allColumns stands for the * of a select list.
const allColumns = "(*)"

func columnIDs(t *ddl.Table, words []string) (ids []ident.ColumnID) {
	for i := range t.Columns {
		if slices.Contains(words, t.Columns[i].Name) || slices.Contains(words, allColumns) {
			ids = append(ids, t.Columns[i].ID)
		}
	}
	return ids
}

// clauses has the words of a write, by their role.
type clauses struct {
	verb                     string
	assigned, values, filter []string
	moved                    []string // the values that go to another column, unlike n = n + 1
}

func splitClauses(sql string) (c clauses, _ error) {
	words, err := wordsOf(sql)
	is := func(i int, list ...string) bool {
		return i >= 0 && i < len(words) && slices.Contains(list, words[i])
	}
	var assigning, beforeEquals, filtering bool
	depth, column := 0, ""
	for i, word := range words {
		switch {
		case word == "(":
			depth++
		case word == ")":
			depth--
		case word == "table",
			word == "*" && is(i-1, "select", "distinct", "all", ",", ".") && !is(i+1, "."):
			word = allColumns
		case is(i, "where", "join", "having", "limit") && (depth == 0 || !assigning):
			assigning, filtering = false, true
		case depth > 0:
		case c.verb == "" && is(i, "insert", "replace", "update", "delete"):
			c.verb = word
		case word == "set" && c.verb == "update", word == "update", word == "," && assigning:
			assigning, beforeEquals, filtering = true, true, false
		case word == "=" && beforeEquals:
			column, beforeEquals = words[i-1], false
			c.assigned = append(c.assigned, column)
		}
		if filtering {
			c.filter = append(c.filter, word)
		} else if !beforeEquals {
			if c.values = append(c.values, word); assigning && word != column && word != allColumns {
				c.moved = append(c.moved, word)
			}
		}
	}
	return c, err
}

// wordsOf returns the tokens of a statement, with names and keywords in lower case.
func wordsOf(sql string) (words []string, _ error) {
	tokens, err := dialect.Lex(sql, dialect.Limits{})
	for _, t := range tokens {
		word := t.Text(sql)
		if t.Kind == dialect.QuotedIdentifier {
			word = dialect.UnquoteIdent(word)
		}
		if t.Kind != dialect.String {
			word = strings.ToLower(word)
		}
		if word != "" {
			words = append(words, word)
		}
	}
	return words, err
}
