package oracle_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
)

const theReference = "the reference"

// difference is a disagreement between KalamDB's answer, got, and the one that it was checked against.
type difference struct {
	check     string
	got, want answer
	note      string
}

var (
	specifics = regexp.MustCompile(`'[^']*'|"[^"]*"|\bt[a-d]\b|\b\w*\d[\w.]*`)
	keywords  = regexp.MustCompile(`\b[A-Z][A-Z_\d]+\b`)
	// commonWords say little about the cause of a difference.
	commonWords = strings.Fields("SELECT FROM WHERE AS ON AND BY ASC DESC TRUE FALSE INNER THEN WHEN END ELSE INTO VALUES SET")
)

// cause summarizes d without its statement. Shrinking must not change it.
func (d *difference) cause() string {
	if err := cmp.Or(d.got.err, d.want.err); err != nil {
		return fmt.Sprintf("%s: %.100s", d.check, specifics.ReplaceAllString(err.Error(), "_"))
	}
	return d.check
}

// kind is the same for differences that probably have the same cause: their error, or the keywords and functions that are left
// after shrinking.
func (d *difference) kind(statement string) string {
	if d.got.err != nil || d.want.err != nil {
		return d.cause()
	}
	words := slices.DeleteFunc(keywords.FindAllString(statement, -1), func(w string) bool { return slices.Contains(commonWords, w) })
	slices.Sort(words)
	return d.check + ": " + strings.Join(slices.Compact(words), " ")
}

func withParams(text string, params []value.Value) string {
	if len(params) == 0 {
		return text
	}
	return text + " /* " + normalRow(params) + " */"
}

// finding is the shortest example of a kind of difference.
type finding struct {
	count, length int
	report        string
}

// report records a difference, with what is needed to reproduce it.
func (r *round) report(ctx context.Context, s *oracle.Statement, d *difference) {
	statement := withParams(s.SQL(oracle.Whole))
	var b strings.Builder
	fmt.Fprintf(&b, "%s;\n", statement)
	if d.note != "" {
		fmt.Fprintln(&b, d.note)
	}
	fmt.Fprintf(&b, "KalamDB: %s\n%s: %s\n", d.got.describe(d.want, s.Ordered), d.check, d.want.describe(d.got, s.Ordered))
	fmt.Fprintf(&b, "KALAM_SEED=%d -round %d: %s rows, on disk: %t, in a transaction: %t\n", r.seed, r.number, r.tier, r.onDisk,
		r.inTransaction)
	fmt.Fprintf(&b, "%s;\n", strings.Join(r.dump(ctx, statement+" "+d.note, true), ";\n"))
	r.differences.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	kind := d.kind(statement)
	f := r.findings[kind]
	if f.count++; f.count == 1 || len(statement) < f.length {
		f.length, f.report = len(statement), b.String()
	}
	r.findings[kind] = f
}

// dump returns the statements that create and fill the tables that text mentions.
func (r *round) dump(ctx context.Context, text string, withIndexes bool) (statements []string) {
	for _, t := range r.gen.Tables {
		if !regexp.MustCompile(`\b` + t.Name + `\b`).MatchString(text) {
			continue
		}
		if statements = append(statements, t.Create()); withIndexes {
			statements = append(statements, t.Indexes...)
		}
		// After a write that differs from the reference, this copy still has the earlier rows.
		if rows := r.own.run(ctx, plain, oracle.Scan(t), oracle.Whole).rows; len(rows) > 0 {
			statements = append(statements, fmt.Sprintf("INSERT INTO %s VALUES (%s)", t.Name, strings.Join(rows, "), (")))
		}
	}
	return statements
}

// outcome is something other than a difference that is counted.
type outcome string

const (
	invalid        outcome = "statements that the reference rejects"
	inconclusive   outcome = "statements with an inconclusive error in the reference"
	contradictions outcome = "queries for which the reference agrees only without its optimizations"
	outvoted       outcome = "queries for which MariaDB agrees and MySQL does not"
	ownErrors      outcome = "statements that fail with nothing to compare them with"
	followed       outcome = "live queries"
	notLive        outcome = "queries that can't be live"
)

// count counts an outcome, and keeps its shortest example.
func (c *campaign) count(o outcome, s *oracle.Statement, err error) {
	example := ""
	if o != followed {
		example = "; for example " + s.ReferenceSQL(true)
	}
	if err != nil {
		example += ": " + err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.outcomes[o]
	if f.count++; f.count == 1 || len(example) < len(f.report) {
		f.report = example
	}
	c.outcomes[o] = f
}

// summarize fails the test for each kind of difference, the most frequent first, and if too few statements were compared.
func (c *campaign) summarize(t *testing.T) {
	kinds := slices.SortedFunc(maps.Keys(c.findings), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.findings[b].count, c.findings[a].count), cmp.Compare(a, b))
	})
	for _, kind := range kinds {
		t.Errorf("== %d times, differs from %s\n%s", c.findings[kind].count, kind, c.findings[kind].report)
	}
	for _, o := range slices.Sorted(maps.Keys(c.outcomes)) {
		t.Logf("%d %s%s", c.outcomes[o].count, o, c.outcomes[o].report)
	}
	statements := int(c.statements.Load())
	lost := 0
	for _, o := range []outcome{invalid, inconclusive, contradictions, outvoted, ownErrors} {
		lost += c.outcomes[o].count
	}
	if lost*100 > statements {
		t.Errorf("%d of %d statements could not be compared, which is more than 1%%", lost, statements)
	}
	if refused := c.outcomes[notLive].count; refused*10 > c.outcomes[followed].count {
		t.Errorf("%d live queries were refused and only %d accepted", refused, c.outcomes[followed].count)
	}
}
