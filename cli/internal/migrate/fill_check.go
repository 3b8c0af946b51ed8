package migrate

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// CheckScript returns the reason why kalam migrate would refuse the text of a file, or nil.
func CheckScript(text string) error {
	f, err := parseFile(0, "the migration", []byte(text))
	if err != nil {
		return err
	}
	return f.invalid
}

// checkRepeatable refuses a repeatable statement whose second pass would miss what the app has
// changed since the first.
func (f *File) checkRepeatable() error {
	for i := range f.steps {
		s := &f.steps[i]
		if !s.repeatable {
			continue
		}
		u := asUpdate(s.statements[0].Text, s.namespace)
		if u != nil && (len(u.condition) == 0 && accumulates(s.tokens().after("set")) ||
			u.reads(versionColumns) || f.overwritesSourcesEarly(u, i)) {
			return invalid("line %d of %s is repeatable, but would change its values again each time; "+
				"remove the mark", s.line(), f.Name)
		}
		if u != nil && u.missesEdits() {
			return invalid("line %d of %s is repeatable, but its condition would skip rows that are "+
				"edited after the first pass; test for a difference instead, as in WHERE NOT (new_column "+
				"<=> expression)", s.line(), f.Name)
		}
		if s.copiesRows() && !f.correctsCopies(s) {
			return invalid("line %d of %s is repeatable, but would keep the copies of rows that are "+
				"edited or deleted after the first pass; remove the mark, or add a DELETE of the copies "+
				"above it", s.line(), f.Name)
		}
	}
	return nil
}

// accumulates reports whether a list of assignments has one such as a = a * 100.
func accumulates(list tokens) bool {
	return slices.ContainsFunc(list.split(","), func(a tokens) bool {
		return len(a) > 4 && a[0].Value == a[2].Value && a.is(3, "+", "-", "*", "/")
	})
}

// overwritesSourcesEarly reports whether a repeatable step after step i changes a column that u
// reads. The second pass of u would then see that step's result.
func (f *File) overwritesSourcesEarly(u *update, i int) bool {
	return slices.ContainsFunc(f.steps[i+1:], func(s step) bool {
		later := asUpdate(s.statements[0].Text, s.namespace)
		return s.repeatable && later != nil && later.table == u.table && u.reads(later.assigned)
	})
}

func (s *step) copiesRows() bool {
	verb, _ := s.tokens().write()
	return (verb == "insert" || verb == "replace") && len(s.tables()) > 1
}

// correctsCopies reports whether a step of the file deletes from the table that s inserts into.
func (f *File) correctsCopies(s *step) bool {
	_, target := s.tokens().write()
	return slices.ContainsFunc(f.steps, func(other step) bool {
		verb, path := other.tokens().write()
		return verb == "delete" && nameOf(path, other.namespace) == nameOf(target, s.namespace)
	})
}

var modifiedColumn = regexp.MustCompile(`MODIFY COLUMN (` + sqltext.QuotedName + `) (.*)`)

// checkRounding refuses an UPDATE whose values would be rounded to a type that the column is about
// to lose.
func (f *File) checkRounding() error {
	definitions, filledAt := make(map[string]string), make(map[string]int) // by the column's path
	for _, e := range f.Expectations() {
		definitions[strings.TrimPrefix(e.Part, "column ")] = e.Definition
	}
	for i := range f.steps {
		s := &f.steps[i]
		if u := asUpdate(s.statements[0].Text, s.namespace); u != nil && len(u.sources) > 0 {
			for name := range u.assigned {
				filledAt[u.table.String()+"."+name] = s.line()
			}
		}
		if s.verb() != "ALTER" {
			continue
		}
		t := s.tokens().after("table")
		table := nameOf(t.path(), s.namespace)
		for _, m := range modifiedColumn.FindAllStringSubmatch(s.statements[0].Text, -1) {
			name := tokenize(m[1])
			path := table.String() + "." + name.word()
			if filledAt[path] > 0 && schemadiff.Rounds(definitions[path], m[2]) {
				return invalid("line %d of %s writes to %s before that gets its new type, so the values would "+
					"be rounded to the old one; change the type in a migration of its own first, or fill a "+
					"new column", filledAt[path], f.Name, path)
			}
			definitions[path] = m[2]
		}
	}
	return nil
}

// checkReachesAll refuses a write that would reach only the caller's rows.
func checkReachesAll(ctx context.Context, c *client.Client, f *File, s *step) error {
	verb, path := tokenize(s.statements[0].Text).write()
	if verb == "" || len(path) > 2 {
		return nil
	}
	table := nameOf(path, s.namespace)
	res, err := c.Query(ctx, "SELECT 1 FROM system.tables "+
		"WHERE namespace = $1 AND name = $2 AND kind = 'USER'", table.namespace, table.name)
	if err != nil || len(res.Rows) == 0 {
		return err
	}
	return invalid("%s:%d: the statement reaches only the rows of whoever runs it; write %s for all "+
		"owners' rows", f.Name, s.line(), table.forAllOwners())
}

// checkSideEffects refuses an UPDATE that would overwrite the times of the last changes without
// saying so. It warns of the flows that a write starts for every row.
func (m *Migrator) checkSideEffects(ctx context.Context, c *client.Client, f *File, s *step) error {
	verb, path := s.tokens().write()
	if verb == "" {
		return nil
	}
	table := nameOf(path, s.namespace)
	if u := asUpdate(s.statements[0].Text, s.namespace); u != nil {
		res, err := c.Query(ctx, "SELECT column_name FROM information_schema.mysql_columns WHERE "+
			"table_schema = $1 AND table_name = $2 AND extra LIKE '%on update%'",
			table.namespace, table.name)
		if err != nil {
			return err
		}
		for _, row := range res.Rows {
			if name := strings.ToLower(row.Text(0)); !u.assigned[name] && !u.kept[name] {
				return refuse("%s:%d: the statement would also set %s to the present time, because of its "+
					"ON UPDATE; add %[4]s = %[4]s to keep the values, or %[4]s = NOW()", f.Name, s.line(),
					row.Text(0), sqltext.IdentIfNeeded(row.Text(0)))
			}
		}
	}
	res, err := c.Query(ctx, "SELECT name, source, definition FROM system.flows")
	if err != nil {
		return err
	}
	for _, row := range res.Rows {
		events, source, _ := strings.Cut(row.Text(1), " of ")
		head := tokenize(row.Text(2))
		if source == table.String() && strings.Contains(events, verb) &&
			head.index("when") >= head.index("do") {
			m.warn(f, s, "the statement starts the flow "+row.Text(0)+" for each row; if it should not, "+
				"give the flow a WHEN in an earlier migration")
		}
	}
	return nil
}

// warnOfDroppedUsers warns if a step copies all owners' rows into one table, as long as there are
// dropped users. Only a write for all owners includes their rows.
func (m *Migrator) warnOfDroppedUsers(ctx context.Context, f *File, s *step) error {
	_, target := s.tokens().write()
	if !s.copiesRows() || isAllOwners(target) || !allOwners.MatchString(s.statements[0].Text) {
		return nil
	}
	res, err := m.Client.Query(ctx, "SELECT 1 FROM system.users WHERE deleted_at IS NOT NULL LIMIT 1")
	if err == nil && len(res.Rows) > 0 {
		m.warn(f, s, "the statement does not copy the rows of dropped users; keep the old table, or "+
			"first RESTORE those whose rows you need")
	}
	return err
}

// FirstNumber returns the number that f was generated with. Its author knew only the lower ones.
func (f *File) FirstNumber() int64 {
	for _, text := range f.comments(schemadiff.NumberPrefix) {
		if number, err := strconv.ParseInt(text, 10, 64); err == nil {
			return min(number, f.Number)
		}
	}
	return f.Number
}

// CheckFills refuses handwritten statements of one branch that use values which the files of
// another have changed. first is the FirstNumber of the branch's first file.
func (f *File) CheckFills(others []*File, first int64) error {
	for _, other := range others {
		if column := f.conflictWith(other); column != "" && other.Number >= first {
			return refuse("%s has changed the values of %s, which a statement in %s uses. Delete that "+
				"if its work is done; otherwise check it, and run kalam migrate rebase %[3]s "+
				"--allow-drift", other.Name, column, f.Name)
		}
	}
	return nil
}

// checkRenumbered is CheckFills for a file that a merge has moved behind other files.
func (f *File) checkRenumbered(files []*File) error {
	start, shift := slices.Index(files, f), f.Number-f.FirstNumber()
	if shift == 0 || start < 0 {
		return nil
	}
	for start > 0 && files[start-1].Number-files[start-1].FirstNumber() == shift { // the same branch
		start--
	}
	return f.CheckFills(files[:start], files[start].FirstNumber())
}

// conflictWith returns a column that f's handwritten statements use and other's change, or "".
func (f *File) conflictWith(other *File) string {
	for _, theirs := range other.updates() {
		for _, ours := range f.updates() {
			for name := range theirs.assigned {
				if ours.table == theirs.table && (ours.assigned[name] || ours.sources[name]) {
					return ours.table.String() + "." + name
				}
			}
		}
	}
	return ""
}

func (f *File) updates() (list []*update) {
	for _, s := range f.steps {
		for _, st := range s.statements {
			if u := asUpdate(st.Text, s.namespace); u != nil {
				list = append(list, u)
			}
		}
	}
	return list
}
