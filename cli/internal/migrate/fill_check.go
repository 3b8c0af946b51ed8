package migrate

import (
	"context"
	"regexp"
	"slices"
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

// checkTimes refuses an UPDATE that reads when rows have changed, after another has changed them.
func (f *File) checkTimes() error {
	var updated []tableName
	for _, s := range f.steps {
		u := asUpdate(s.statements[0].Text, s.namespace)
		if u == nil || f.format != lockingFormat {
			continue
		}
		if u.reads(versionColumns) && slices.Contains(updated, u.table) {
			return invalid("line %d of %s reads when the rows were last changed, which an earlier UPDATE "+
				"overwrites; move it above that", s.line(), f.Name)
		}
		updated = append(updated, u.table)
	}
	return nil
}

// checkExposure refuses a fill that copies values into a table which loses readers in the switch.
// Until then, they could read values that neither schema shows them.
func (f *File) checkExposure() error {
	for i, s := range f.steps {
		verb, path := s.tokens().write()
		table := nameOf(path, s.namespace)
		isOther := func(other tableName) bool { return other != table }
		if verb != "" && verb != "delete" && s.inFill && slices.ContainsFunc(s.tables(), isOther) &&
			slices.ContainsFunc(f.steps[i:], func(later step) bool { return f.hides(&later, table) }) {
			return invalid("line %d of %s would copy values into %s before that is closed to some "+
				"readers; change who may read it in a migration of its own first", s.line(), f.Name, table)
		}
	}
	return nil
}

// hides reports whether a step may take the right to read a table from somebody.
func (f *File) hides(s *step, table tableName) bool {
	t := s.tokens()
	if t.is(0, "revoke") && t.is(1, "select") {
		target := t.after("on")
		return nameOf(target.path(), s.namespace) == table
	}
	target := t.after("table")
	name := nameOf(target.path(), s.namespace)
	if !t.is(0, "alter") || name != table &&
		!slices.Contains(f.Renames(), schemadiff.Rename{From: table.String(), To: name.name}) {
		return false
	}
	for i := range t {
		unset := schemadiff.ParseExpectation(
			"option of table " + table.String() + "." + t[i].Value + ": none")
		if t.is(i, "access", "readers") && t.is(i+1, "=") && !t.is(i+2, "'public'") &&
			!slices.Contains(f.Expectations(), unset) {
			return true
		}
	}
	return false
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

// checkDroppedUsers objects if a step copies all owners' rows into one table, as long as there are
// dropped users. Only a write for all owners includes their rows.
func (m *Migrator) checkDroppedUsers(ctx context.Context, f *File, s *step) error {
	_, target := s.tokens().write()
	if !s.copiesRows() || isAllOwners(target) || !allOwners.MatchString(s.statements[0].Text) {
		return nil
	}
	res, err := m.Client.Query(ctx, "SELECT 1 FROM system.users WHERE deleted_at IS NOT NULL LIMIT 1")
	if err != nil || len(res.Rows) == 0 {
		return err
	}
	const problem = "the statement does not copy the rows of dropped users"
	if f.Losses() != nil && !m.AllowDataLoss {
		return refuse("%s:%d: %s, and the file loses data; first RESTORE those whose rows you need, "+
			"and pass --allow-data-loss", f.Name, s.line(), problem)
	}
	m.warn(f, s, problem)
	return nil
}
