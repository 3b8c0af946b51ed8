package system_test

import (
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// coverage records the kinds of statements that have succeeded. It is safe for concurrent use.
type coverage struct {
	unavailable map[harness.Fault]error // as in runner
	ran         [math.MaxUint8 + 1]atomic.Bool
}

// sentByFault lists the statements that only a fault sends.
var sentByFault = map[dialect.Kind]harness.Fault{
	dialect.ClusterJoin: harness.Join, dialect.ClusterLeave: harness.Leave,
	dialect.ClusterReplace: harness.Replace, dialect.ClusterUpgrade: harness.Release,
	dialect.ClusterTransfer: harness.MoveLeader, dialect.ClusterRebalance: harness.MoveLeader,
	dialect.ClusterSnapshot: harness.MoveLeader, dialect.ClusterSplit: harness.Split,
}

func statementName(k dialect.Kind) string { return "statement " + k.String() }

// observe is for harness.Config.Observe.
func (c *coverage) observe(sql string) {
	statements, err := dialect.Parse(sql, dialect.Limits{})
	if err != nil {
		statements, _ = dialect.ParseMySQL(sql, dialect.Limits{}) // other text covers nothing
	}
	for _, s := range statements {
		c.ran[s.Kind].Store(true)
	}
}

// check fails unless each kind of statement either has run or is exempt. It does nothing after a
// failure, which ends its scenario early.
func (c *coverage) check(t *testing.T) {
	t.Helper()
	if t.Failed() {
		return
	}
	for _, info := range dialect.Kinds() {
		if problem := c.problem(info.Kind, exemptions); problem != "" {
			t.Error(problem)
		}
	}
}

func (c *coverage) problem(k dialect.Kind, exempt map[string]string) string {
	name, ran, fault := statementName(k), c.ran[k].Load(), sentByFault[k]
	switch {
	case ran && exempt[name] != "":
		return fmt.Sprintf("%q has run; delete it from exemptions_test.go", name)
	case ran || exempt[name] != "" || c.unavailable[fault] != nil:
		return ""
	case fault != "":
		return fmt.Sprintf("%q has not run; add the fault %s to a cluster's scenario", name, fault)
	}
	return fmt.Sprintf("%q has not run; use it in tests/system/workloads/features, or give a reason in "+
		"exemptions_test.go", name)
}

func TestCoverage_statements(t *testing.T) {
	c := coverage{unavailable: map[harness.Fault]error{harness.Release: os.ErrNotExist}}
	c.observe("SELECT 'DROP TABLE t'; EXECUTE AS USER 'ana' (DELETE FROM t); SHOW JOBS")
	c.observe("SET autocommit = 0; COMMIT AND CHAIN")
	exempt := map[string]string{"statement SHOW JOBS": "stale", "statement KILL JOB": "a reason"}
	for kind, want := range map[dialect.Kind]string{
		dialect.Select: "", dialect.Delete: "", dialect.Commit: "", dialect.KillJob: "",
		dialect.ClusterUpgrade: "", dialect.ClusterJoin: "add the fault join",
		dialect.DropTable: "has not run", dialect.ShowJobs: "delete it",
	} {
		if got := c.problem(kind, exempt); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%v: got %q, want %q", kind, got, want)
		}
	}
}

func TestCoverage_storedState(t *testing.T) {
	for _, name := range storedState(t) {
		op, covered := operations[name]
		switch exempt := exemptions[name] != ""; {
		case covered && exempt:
			t.Errorf("%q has an operation; delete it from exemptions_test.go", name)
		case exempt:
		case !covered:
			t.Errorf("%q has no operation; check it in tests/system/workloads/features and list that in "+
				"stored_test.go, or give a reason in exemptions_test.go", name)
		case exemptions[statementName(op.writer)] != "":
			t.Errorf("%q needs %v, which is exempt; name a statement that runs", name, op.writer)
		default:
			if _, err := os.Stat(op.checker); err != nil {
				t.Errorf("%q: %v; correct stored_test.go", name, err)
			}
		}
	}
}

func TestCoverage_noStaleEntries(t *testing.T) {
	known := storedState(t)
	for _, info := range dialect.Kinds() {
		known = append(known, statementName(info.Kind))
	}
	listed := slices.AppendSeq(slices.Collect(maps.Keys(operations)), maps.Keys(exemptions))
	for _, name := range listed {
		if !slices.Contains(known, name) {
			t.Errorf("the product has no %q; delete it from stored_test.go or exemptions_test.go", name)
		}
	}
}
