package migrate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
)

// FillFile is where a project has the handwritten statements for its next migration.
const FillFile = "fill.sql"

// writes reports whether a step changes rows.
func (s *step) writes() bool {
	verb, _ := s.tokens().write()
	return verb != "" || s.isTransaction() || s.verb() == "CALL"
}

// fingerprint identifies a step's text, wherever it is in its file and however it is spaced.
func (s *step) fingerprint() string {
	var words []string
	for _, st := range s.statements {
		for _, t := range tokenize(st.Text) {
			if t.Kind == steps.String {
				t.Value = st.Text[t.Start:t.End] // in its own case
			}
			words = append(words, t.Value)
		}
	}
	return checksum(strings.Join(words, " "))[:16]
}

// tables returns the tables that a step names, except for the server's own.
func (s *step) tables() (list []tableName) {
	for _, st := range s.statements {
		for _, path := range steps.Scan("", tokenize(st.Text).unwrap(), nil).Tables {
			name := nameOf(path, s.namespace)
			if ident.IsPlainName(name.namespace) && ident.IsPlainName(name.name) && !slices.Contains(
				[]string{"system", "information_schema", "mysql", "kalam_migrate"}, name.namespace) {
				list = append(list, name)
			}
		}
	}
	return list
}

// mayFill reports whether a step may give a column its values, or delete the rows that lack one.
func (s *step) mayFill(column string) bool {
	verb, _ := s.tokens().write()
	return !s.defines() && !s.isNeutral() && (verb != "update" || s.tokens().names()[column])
}

// names returns all words and quoted names.
func (t tokens) names() columnSet {
	names := columnSet{}
	for i := range t {
		if t.isName(i) && t[i].Value != "*" {
			names[t[i].Value] = true
		}
	}
	return names
}

func (t tokens) hasNotNull() bool { return t.after("not").is(0, "null") }

type columnName struct {
	table tableName
	name  string
}

// columns returns the columns that the file changes with an action such as ADD COLUMN, each with
// the rest of its last such action.
func (f *File) columns(action string) map[columnName]tokens {
	found := make(map[columnName]tokens)
	for i := range f.steps {
		if f.steps[i].verb() != "ALTER" {
			continue
		}
		t := f.steps[i].tokens()[1:]
		if !t.accept("table") {
			continue
		}
		table := nameOf(t.path(), f.steps[i].namespace)
		for _, a := range t.split(",") {
			if a.accept(action) && a.accept("column") {
				found[columnName{table, a.word()}] = append(tokens{}, a...)
			}
		}
	}
	return found
}

// update is the use of columns in an UPDATE. Any name counts as a column that it reads.
type update struct {
	table    tableName
	assigned columnSet
	kept     columnSet // assigned to themselves, and in none of the other sets
	sources  columnSet // the names in the assigned values, without those of functions
	tested   columnSet // the names in the rest, except for those before IS NULL
	// skipsFilled is set if the statement leaves out rows in which an assigned column has a value.
	skipsFilled bool
	condition   tokens // from WHERE or LIMIT on
	joins       bool
}

// asUpdate returns nil unless the statement is an UPDATE.
func asUpdate(sql, namespace string) *update {
	t := tokenize(sql).unwrap()
	verb, path := t.write()
	if verb != "update" {
		return nil
	}
	u := &update{table: nameOf(path, namespace), sources: columnSet{}, tested: columnSet{}}
	u.kept, t = columnSet{}, slices.Clone(t)
	list := t.after("set")
	for _, a := range list[:list.index("where", "limit")].split(",") {
		if len(a) == 3 && a.isName(2) && a[0].Value == a[2].Value {
			u.kept[a[0].Value] = true
			clear(a)
		}
	}
	u.assigned, t = cutAssigned(t, "set")
	from, to := t.index("set"), t.index("where", "limit")
	u.condition, u.joins = t[to:], t[:from].index("join", ",") < from
	for i := range t {
		switch {
		case !t.isName(i) || t[i].Value == "*" || t.is(i+1, "(", ".") ||
			t.is(i, "set", "null", "true", "false", "default", "current_timestamp") ||
			t[i].Value[0] >= '0' && t[i].Value[0] <= '9':
		case i > from && i < to:
			u.sources[t[i].Value] = true
		case u.assigned[t[i].Value] && t.is(i+1, "is") && t.is(i+2, "null"):
			u.skipsFilled = !t[to:].names()["or"]
		default:
			u.tested[t[i].Value] = true
		}
	}
	return u
}

// versionColumns are the hidden columns that any UPDATE of a row changes.
var versionColumns = columnSet{system.ColUpdated: true, system.ColSeq: true}

func (u *update) reads(columns columnSet) bool {
	for name := range columns {
		if u.sources[name] || u.tested[name] {
			return true
		}
	}
	return false
}

// keepsOldApp reports whether the old app may write again after a handwritten step. It may not
// after one that converts values in place, since old and new values could not be told apart.
func (f *File) keepsOldApp(s *step) bool {
	if !s.writes() || s.verb() == "CALL" && !s.repeatable {
		return s.verb() == "SELECT"
	}
	added := f.columns("add")
	return s.repeatable || !slices.ContainsFunc(s.statements, func(st shell.Statement) bool {
		u := asUpdate(st.Text, s.namespace)
		if u == nil {
			return keyword(st.Text) == "CALL" || f.insertsChildren(st.Text, s.namespace)
		}
		old := columnSet{}
		for name := range u.assigned {
			if added[columnName{u.table, name}] == nil {
				old[name] = true
			}
		}
		return u.reads(old)
	})
}

// insertsChildren reports whether a statement fills a table that the file has created with a
// foreign key. The old app could then not delete the parents.
func (f *File) insertsChildren(sql, namespace string) bool {
	verb, path := tokenize(sql).unwrap().write()
	return verb != "" && slices.ContainsFunc(f.steps, func(s step) bool {
		t := s.tokens()
		name := t.after("table")
		return s.verb() == "CREATE" && nameOf(name.path(), s.namespace) == nameOf(path, namespace) &&
			t.names()["references"]
	})
}

// canRunAgain reports whether a second run of a step, after more writes of the app, leaves the rows
// as a single run would.
func (f *File) canRunAgain(s *step) bool {
	u := asUpdate(s.statements[0].Text, s.namespace)
	if s.repeatable || u == nil {
		return s.repeatable
	}
	if u.reads(versionColumns) {
		return false
	}
	for i := range f.steps {
		for _, st := range f.steps[i].statements {
			if other := asUpdate(st.Text, ""); other != nil && u.reads(other.assigned) {
				return false
			}
		}
	}
	// A row that no longer matches would keep the value from the first run.
	if u.joins || len(u.condition) > 0 {
		onlyNulls := u.skipsFilled && len(u.condition) == len([]string{"where", "a", "is", "null"})
		return onlyNulls && !u.joins && len(u.sources) == 0
	}
	added := f.columns("add")
	for name := range u.assigned {
		if added[columnName{u.table, name}] == nil {
			return false
		}
	}
	return true
}

// missesEdits reports whether a second run would leave some rows as the first one has filled them,
// although the columns that they are filled from were edited in between. That is so unless its
// condition names both kinds of columns, or neither.
func (u *update) missesEdits() bool {
	names, testsResult, testsSource := u.condition.names(), false, false
	for name := range u.assigned {
		testsResult = testsResult || names[name]
	}
	for name := range u.sources {
		testsSource = testsSource || names[name]
	}
	return len(u.sources) > 0 && (u.skipsFilled || testsResult != testsSource)
}

// ReadFill returns the text of a FillFile, or "" if that is missing or has no statements.
func ReadFill(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text, err := Decode(path, data)
	if err != nil {
		return "", err
	}
	list, err := parseSteps(path, text)
	if !slices.ContainsFunc(list, func(s step) bool { return s.verb() != "USE" }) {
		return "", err
	}
	for _, end := range []string{"", ";", "\n;"} { // the last statement may lack its semicolon
		var splitter shell.Splitter
		if splitter.Feed(strings.TrimRight(text, " \t\n") + end + "\n"); splitter.Empty() {
			return strings.TrimRight(text, " \t\n") + end, nil
		}
	}
	return text, nil
}

// RunFill runs handwritten statements without recording them. On a temporary server, which has no
// rows or accounts, it ignores the failures that come from that.
func RunFill(ctx context.Context, c *client.Client, name, text string, temporary bool,
	warnings io.Writer,
) error {
	list, err := parseSteps(name, text)
	if err != nil {
		return err
	}
	f, m := &File{Name: name, steps: list}, silent(c)
	reporter := &Migrator{Options: Options{Warnings: warnings}}
	for i := range f.steps {
		s := &f.steps[i]
		err := cmp.Or(checkReachesAll(ctx, c, f, s), reporter.checkSideEffects(ctx, c, f, s))
		if err != nil {
			return err
		}
		if failure := m.try(ctx, f, s); failure != nil && (!temporary || s.wouldFail(failure)) {
			cause := fault.From(failure.Err)
			return fault.New(cause.Code, "%s:%d: %s", name, failure.Statement.Line, cause.Message)
		}
	}
	return nil
}

// NewStatements returns a fill without the statements whose fingerprints are in done, or "" if none
// is left. It also returns the fingerprints of all.
func NewStatements(name, text string, done []string) (rest string, all []string, _ error) {
	list, err := parseSteps(name, text)
	line, found := 1, false
	for _, s := range list {
		if all = append(all, s.fingerprint()); s.verb() != "USE" {
			if slices.Contains(done, s.fingerprint()) {
				continue
			}
			found = true
		}
		for _, st := range s.statements { // errors keep their line numbers
			rest += strings.Repeat("\n", st.Line-line) + st.Text + ";"
			line = st.Line + strings.Count(st.Text, "\n")
		}
	}
	if !found {
		rest = ""
	}
	return rest, all, err
}
