package crash_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

var flowSets = flag.Int("flow-sets", 1, "how many sets of flows TestRandomFlows generates")

const (
	flowsPerSet       = 4
	restartsPerSet    = 4
	changesPerRestart = 24
	flowOwners        = 4
)

// TestRandomFlows kills and stops the server while it runs random flows. Every row that they write
// must be the one that the model expects, once, with the exact value in each column.
func TestRandomFlows(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for set := range *flowSets {
		t.Run(fmt.Sprint("set ", set), func(t *testing.T) {
			x := &flowTrial{t: t, s: testkit.Start(t), r: rand.New(rand.NewPCG(seed, uint64(100+set))),
				rows: make(map[sourceKey]sourceRow), want: make(map[string]modelRow)}
			x.create()
			for restart := range restartsPerSet {
				for range changesPerRestart {
					x.change()
				}
				x.restart(restart%2 == 0)
				x.must("UPDATE trial.gate SET tag = %d", x.lastTag)
			}
			x.awaitRuns()
			x.compare()
		})
	}
}

type sourceKey struct{ owner, id int }

type sourceRow struct {
	modelRow
	tag int
}

// flowTrial is a server with one set of random flows, and the model of its tables.
type flowTrial struct {
	t       *testing.T
	s       *testkit.Server
	r       *rand.Rand
	flows   []*randomFlow
	rows    map[sourceKey]sourceRow
	lastTag int
	want    map[string]modelRow // the rows of the table booked, by owner, flow, tag and step
}

func (x *flowTrial) must(format string, args ...any) [][]string {
	x.t.Helper()
	return testkit.Must(x.t, x.s.Root(), fmt.Sprintf(format, args...)).Strings()
}

func (x *flowTrial) create() {
	columns := "n INT, " + eachColumn(func(c int) string { return columnName(c) + " " + sampleColumns[c].kind })
	x.must(`CREATE NAMESPACE trial; USE trial;
		CREATE TABLE source (id INT PRIMARY KEY, tag INT, %s);
		CREATE TABLE state (flow INT, tag INT, %[1]s, PRIMARY KEY (flow, tag));
		CREATE TABLE booked (id BIGINT AUTO_INCREMENT PRIMARY KEY, flow INT, tag INT, step INT, %[1]s);
		CREATE SHARED TABLE samples (id INT PRIMARY KEY, %[1]s);
		CREATE SHARED TABLE gate (id INT PRIMARY KEY, tag INT); INSERT INTO gate VALUES (1, 0);
		CREATE FLOW echo ON RUN DO (SELECT EVENT.n AS n, %s)`, columns,
		eachColumn(func(c int) string { return fmt.Sprintf("EVENT.%s AS %[1]s", columnName(c)) }))
	for pick := range maxLiterals + 1 {
		var row modelRow
		for c := range sampleColumns {
			row.picks[c] = min(pick, len(sampleColumns[c].literals))
		}
		x.must("INSERT INTO trial.samples VALUES (%d, NULL, %s)", pick, eachColumn(row.literal))
	}
	for number := range flowsPerSet {
		x.flows = append(x.flows, newRandomFlow(x.r, "trial", number))
		x.must("%s", x.flows[number].sql)
	}
	x.t.Cleanup(func() {
		if x.t.Failed() {
			for _, f := range x.flows {
				x.t.Log(f.sql)
			}
		}
	})
}

// change inserts, updates or deletes a random row, and runs the flows in the model.
func (x *flowTrial) change() {
	key := sourceKey{x.r.IntN(flowOwners), x.r.IntN(4)}
	table := fmt.Sprintf("trial.u%d.source", key.owner)
	x.lastTag++
	before, exists := x.rows[key]
	after, op := sourceRow{randomRow(x.r), x.lastTag}, "INSERT"
	x.rows[key] = after
	switch {
	case !exists:
		x.must("INSERT INTO %s VALUES (%d, %d, %d, %s)", table, key.id, after.tag, after.n, eachColumn(after.literal))
	case x.r.IntN(3) > 0:
		op = "UPDATE"
		x.must("UPDATE %s SET tag = %d, n = %d, %s WHERE id = %d", table, after.tag, after.n,
			eachColumn(func(c int) string { return columnName(c) + " = " + after.literal(c) }), key.id)
	default:
		after, op = sourceRow{tag: -before.tag}, "DELETE"
		delete(x.rows, key)
		x.must("DELETE FROM %s WHERE id = %d", table, key.id)
	}
	for number, f := range x.flows {
		for step, row := range f.run(op, after.modelRow, before.modelRow) {
			x.want[fmt.Sprintf("owner %d, flow %d, tag %d, step %d", key.owner, number, after.tag, step)] = row
		}
	}
}

// restart ends the server at a random moment, with SIGKILL or SIGTERM, and starts it again.
func (x *flowTrial) restart(kill bool) {
	if err := retry.Sleep(x.t.Context(), time.Duration(x.r.IntN(30))*time.Millisecond); err != nil {
		x.t.Fatal(err)
	}
	p := x.s.Process(x.t)
	if kill {
		p.Kill()
	} else if err := p.Stop(); err != nil {
		x.t.Fatal(err)
	}
	if err := p.Restart(x.t.Context()); err != nil {
		x.t.Fatal(err)
	}
}

// awaitRuns waits until the expected runs have ended and no other is under way.
func (x *flowTrial) awaitRuns() {
	expected := 0
	for key := range x.want {
		if strings.HasSuffix(key, fmt.Sprint("step ", finalStep)) {
			expected++
		}
	}
	x.t.Logf("%d runs book %d rows", expected, len(x.want))
	next := time.Now()
	testkit.Eventually(x.t, "the runs to end", func() bool {
		if time.Now().Before(next) { // listing the runs takes processor time from them
			return false
		}
		defer func() { next = time.Now().Add(250 * time.Millisecond) }()
		if dead := x.must("SELECT flow, run_id, error FROM system.flow_dead_letters LIMIT 5"); len(dead) > 0 {
			x.t.Fatalf("runs have failed: %q", dead)
		}
		counts := x.must("SELECT COUNT(*), COUNT(ended_at) FROM system.flow_runs WHERE flow <> 'trial.echo'")[0]
		started, err := strconv.Atoi(counts[0])
		return err == nil && started >= expected && counts[1] == counts[0]
	})
}

// compare checks the booked rows against the model. The table samples, which no flow has written,
// shows how the server returns each literal.
func (x *flowTrial) compare() {
	// IS NULL tells NULL from the text 'NULL' and from JSON's null.
	columns := eachColumn(func(c int) string { return fmt.Sprintf("%s IS NULL, %[1]s", columnName(c)) })
	samples := x.must("SELECT %s FROM trial.samples ORDER BY id", columns)
	missing, faults := maps.Clone(x.want), 0
	report := func(format string, args ...any) {
		if faults++; faults <= 20 {
			x.t.Errorf(format, args...)
		}
	}
	for owner := range flowOwners {
		for _, got := range x.must("SELECT flow, tag, step, COALESCE(n, 0), %s FROM trial.u%d.booked", columns, owner) {
			key := fmt.Sprintf("owner %d, flow %s, tag %s, step %s", owner, got[0], got[1], got[2])
			want, ok := missing[key]
			if delete(missing, key); !ok {
				report("%s: the row is unexpected, or was booked twice", key)
				continue
			}
			if got[3] != strconv.Itoa(want.n) {
				report("%s: n is %s, want %d", key, got[3], want.n)
			}
			for c := range sampleColumns {
				if g, w := got[4+2*c:][:2], samples[want.picks[c]][2*c:][:2]; !slices.Equal(g, w) {
					report("%s: %s IS NULL and its value are %q, want %q", key, columnName(c), g, w)
				}
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(missing)) {
		report("%s: the row is missing", key)
	}
}
