package features

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// result is the result of a request's last statement.
type result struct {
	blackbox.Result
	source string // the statement and the node, for messages
}

// text returns the rows in the form "1 a, 2 b".
func (r result) text() string {
	var rows []string
	for _, row := range r.Strings() {
		rows = append(rows, strings.Join(row, " "))
	}
	return strings.Join(rows, ", ")
}

func (r result) column(name string) (values []string) {
	for i, c := range r.Schema {
		if c.Name == name {
			for _, row := range r.Strings() {
				values = append(values, row[i])
			}
		}
	}
	return values
}

// field returns a value of the first row, which must exist.
func (f *feature) field(r result, column string) string {
	values := r.column(column)
	if len(values) == 0 {
		f.failf("%s: no %s in %+v", r.source, column, r.Result)
	}
	return values[0]
}

func (f *feature) end() {
	f.ended = true
	runtime.Goexit()
}

func (f *feature) failf(format string, args ...any) {
	if f.ctx.Err() == nil {
		f.env.Failf("features: "+f.name, format, args...)
	}
	f.end()
}

func (f *feature) check(err error) {
	if err != nil {
		f.failf("%v", err)
	}
}

func (f *feature) eventually(try func() error) { f.check(harness.Eventually(f.ctx, try)) }

func (f *feature) compare(r result, want any) error {
	if text := f.expand("%v", want); r.text() != text {
		return fmt.Errorf("%s: got %q, want %q", r.source, r.text(), text)
	}
	return nil
}

// row returns the text of an expected row.
func row(values ...any) string { return strings.TrimSpace(fmt.Sprintln(values...)) }

// sumTo returns 1 + 2 + ... + n.
func sumTo(n int) int { return n * (n + 1) / 2 }

// returns runs a statement, and compares the text of its rows.
func (a *actor) returns(want any, format string, args ...any) {
	a.check(a.compare(a.exec(format, args...), want))
}

// expect is returns for a read through every node. It is not for script.during.
func (a *actor) expect(want any, format string, args ...any) {
	for _, n := range a.env.Members() {
		a.at(n).returns(want, format, args...)
	}
}

// await waits until a read has a result.
func (a *actor) await(want any, format string, args ...any) {
	a.eventually(func() error { return a.compare(a.exec(format, args...), want) })
}

// shows checks that the rows of a statement contain a text.
func (a *actor) shows(part, format string, args ...any) {
	if r := a.exec(format, args...); !strings.Contains(r.text(), a.expand("%s", part)) {
		a.failf("%s: %q lacks %q", r.source, r.text(), part)
	}
}

// refuses checks that a statement fails with a code through every node. During a fault, it checks
// any one node that responds.
func (a *actor) refuses(code, format string, args ...any) {
	nodes := a.env.Members()
	if a.inFault {
		nodes = []*harness.Node{nil}
	}
	for _, n := range nodes {
		if r, err := a.at(n).try(format, args...); err == nil {
			a.failf("%s: succeeded with %q, want %s", r.source, r.text(), code)
		} else if !harness.HasCode(err, code) {
			a.failf("%v; want %s", err, code)
		}
	}
}
