package flows

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// A run's rows have the column names of the moment when the change was read. Its version may be
// older or newer than that, so after RENAME COLUMN a step can ask for a name that the run lacks.
// The table's schema history then gives the column's other names. A name that exists always wins.

// sourceOf returns the table whose changes trigger a version, or nil if there is none.
func (s *Service) sourceOf(v *Version) *ddl.Table {
	if v.Table.Name == "" {
		return nil
	}
	t, err := s.Catalog.Snapshot().Table(v.Table.Namespace, string(v.Table.Name))
	if err != nil { // it was dropped
		return nil
	}
	return t
}

// renamedColumns maps the former names of a table's columns to the current ones. It leaves out
// names that are in use again. t may be nil.
func renamedColumns(t *ddl.Table) (current map[string]string) {
	if t == nil {
		return nil
	}
	for _, past := range t.Past {
		for i := range past.Columns {
			was := &past.Columns[i]
			if t.Column(was.Name) >= 0 {
				continue
			}
			if current == nil {
				current = make(map[string]string)
			}
			delete(current, was.Name) // the latest column with that name counts
			at := slices.IndexFunc(t.Columns, func(c ddl.Column) bool { return c.ID == was.ID })
			if at >= 0 {
				current[was.Name] = t.Columns[at].Name
			}
		}
	}
	return current
}

// columnHistory returns all names of the column that has or had a name, the newest first.
func columnHistory(t *ddl.Table, name string) (names []string) {
	if t == nil {
		return nil
	}
	versions := t.Versions()
	slices.Reverse(versions)
	var found *ddl.Column
	for _, v := range versions {
		if i := slices.IndexFunc(v.Columns, func(c ddl.Column) bool { return c.Name == name }); i >= 0 {
			found = &v.Columns[i]
			break
		}
	}
	for _, v := range versions {
		for i := range v.Columns {
			if c := &v.Columns[i]; found != nil && c.ID == found.ID {
				names = append(names, c.Name)
			}
		}
	}
	return slices.Compact(names)
}

// storedName returns the name under which a run's rows have a column.
func (s *Service) storedName(r *run, column string) (name string, ok bool) {
	has := func(name string) bool {
		_, inNew := r.Event.New[name]
		_, inOld := r.Event.Old[name]
		return inNew || inOld
	}
	if has(column) {
		return column, true
	}
	names := columnHistory(s.sourceOf(r.of), column)
	if i := slices.IndexFunc(names, has); i >= 0 {
		return names[i], true
	}
	return column, false
}

// storedPath returns the path under which a run has a value.
func (s *Service) storedPath(r *run, ref steps.Reference) []string {
	if ref.Of == newRow || ref.Of == oldRow {
		if name, _ := s.storedName(r, ref.Column()); name != ref.Column() {
			return []string{name}
		}
	}
	return ref.Path
}

// withCurrentNames returns a version whose WHEN condition uses the current names of t's columns.
func (v *Version) withCurrentNames(t *ddl.Table) *Version {
	renamed := renamedColumns(t)
	if len(renamed) == 0 {
		return v
	}
	names := nameResolver{version: v, inSource: hasColumn(t)}
	when, err := names.rewrite(v.When, func(of string, path []string) (string, error) {
		name := strings.ToLower(path[0])
		if (of == newRow || of == oldRow) && renamed[name] != "" {
			name = renamed[name]
		}
		return of + "." + dialect.QuoteIdent(name), nil
	})
	if err != nil { // conditionTable reports it
		return v
	}
	current := *v
	current.When = when
	return &current
}
