package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// wrongClock is the error of a wall clock.
type wrongClock struct{ offset atomic.Int64 }

func (c *wrongClock) set(d time.Duration) { c.offset.Store(int64(d)) }

func (c *wrongClock) read(now time.Time) time.Time {
	return now.Round(0).Add(time.Duration(c.offset.Load()))
}

func awaitAlarms(t *testing.T, db *engine.Engine, want ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("the alarms are ", want), func() bool {
		var got []string
		for _, a := range db.Alarms() {
			got = append(got, string(a.Code))
		}
		return slices.Equal(got, want)
	})
}

// newSteppedServer returns a server with a row in a stream, and a clock for its running time.
func newSteppedServer(t *testing.T) (f *enginetest.Fixture, wall *wrongClock, pass func(time.Duration)) {
	t.Helper()
	now, pass := enginetest.Clock(time.Now())
	wall = new(wrongClock)
	o := engine.Options{Now: now, ClockHold: time.Hour, Shards: 1}
	o.StepClock(wall.read)
	f = enginetest.New(t, t.TempDir(), o)
	f.Run(root, "CREATE NAMESPACE app")
	f.Run(root, "CREATE STREAM TABLE app.s (id INT PRIMARY KEY) WITH (TTL = '2h')")
	f.Run(alice, "INSERT INTO app.s VALUES (1)")
	return f, wall, pass
}

func TestClock_correctedStepDeletesNothing(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		f, wall, pass := newSteppedServer(t)
		step := func(d time.Duration) {
			if restarts {
				f.Close()
				defer f.Open()
			}
			wall.set(d)
		}
		step(40 * 24 * time.Hour)
		awaitAlarms(t, f.DB, "CLOCK_STEPPED")
		f.Want(alice, "0", "SELECT COUNT(*) FROM app.s")
		f.Run(bob, "INSERT INTO app.s VALUES (2)")
		pass(50 * time.Minute)
		noError(t, f.DB.EvictExpired(t.Context()))

		step(0)
		awaitAlarms(t, f.DB, "COMMIT_TIME_AHEAD")
		pass(30 * time.Minute)
		noError(t, f.DB.EvictExpired(t.Context()))
		f.Want(alice, "1", "SELECT COUNT(*) FROM app.s")
		pass(2 * time.Hour)
		f.Want(alice, "0", "SELECT COUNT(*) FROM app.s")
	}
}

func TestClock_stepIsAcceptedAfterTheHold(t *testing.T) {
	t.Parallel()
	f, wall, pass := newSteppedServer(t)
	wall.set(8 * time.Hour)
	awaitAlarms(t, f.DB, "CLOCK_STEPPED")
	pass(40 * time.Minute)
	f.Close()
	f.Open()
	awaitAlarms(t, f.DB, "CLOCK_STEPPED")
	const stored = "SELECT `rows` FROM system.streams WHERE name = 's'"
	noError(t, f.DB.EvictExpired(t.Context()))
	f.Want(root, "1", stored)
	pass(21 * time.Minute)
	awaitAlarms(t, f.DB)
	noError(t, f.DB.EvictExpired(t.Context()))
	f.Want(root, "0", stored)
}

func TestClock_asOfRefusesATimeThatNoCommitHas(t *testing.T) {
	t.Parallel()
	f, wall, pass := newSteppedServer(t)
	f.Run(root, "CREATE SHARED TABLE app.t (id INT PRIMARY KEY) WITH (HISTORY = '1d')")
	pass(time.Minute)
	wall.set(2 * time.Hour)
	f.Run(root, "INSERT INTO app.t VALUES (1)")
	wall.set(0)
	awaitAlarms(t, f.DB, "COMMIT_TIME_AHEAD")
	pass(time.Minute)
	f.Run(root, "INSERT INTO app.t VALUES (2)")
	pass(time.Second)
	noted := f.Rows(root, "SELECT CAST(NOW(3) AS CHAR)")
	updated := f.Rows(root, "SELECT CAST(MAX(_updated) AS CHAR) FROM app.t")
	pass(time.Minute)
	f.Run(root, "DELETE FROM app.t")

	err := f.Fails(root, fault.ValueOutOfRange, "SELECT id FROM app.t AS OF $1", noted)
	if !strings.Contains(err.Error(), "clock") {
		t.Errorf("the error does not name the clock: %v", err)
	}
	f.Want(root, "2", "SELECT COUNT(*) FROM app.t AS OF $1", updated)
}

func testClusterOutvotedClock(t *testing.T) {
	var walls [4]wrongClock
	ns := newNodes(t, 3)
	ns.adjust = func(id ident.NodeID, o *engine.Options) { o.StepClock(walls[id].read) }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.untilPlaced(2 + ns.shards)
	ns.must(1, root, "CREATE NAMESPACE app")
	ns.must(1, root, "CREATE STREAM TABLE app.s (id INT PRIMARY KEY) WITH (TTL = '1h')")
	ns.must(1, alice, "INSERT INTO app.s VALUES (1)")

	for i, step := range []time.Duration{40 * 24 * time.Hour, -3 * 365 * 24 * time.Hour, 3 * time.Second} {
		walls[1].set(step)
		awaitAlarms(t, ns.engine(1), "CLOCK_WRONG")
		ns.must(1, alice, fmt.Sprintf("INSERT INTO app.s VALUES (%d)", i+2))
		noError(t, ns.engine(1).EvictExpired(t.Context()))
		if ns.engine(1).CaughtUp(t.Context()) {
			t.Errorf("a node that is off by %s is ready", step)
		}
	}
	ns.stop(2)
	ns.start(2, ns.list, false)
	awaitAlarms(t, ns.engine(2))
	ns.stop(1)
	if err := ns.tryStart(1, ns.list, false); err == nil || !strings.Contains(err.Error(), "the clock of this node is") {
		t.Fatalf("the start of the outvoted node: %v", err)
	}
	walls[1].set(0)
	ns.start(1, ns.list, false)
	awaitAlarms(t, ns.engine(1))
	ns.until(3, alice, "SELECT COUNT(*) FROM app.s WHERE _updated < NOW() + INTERVAL 2 SECOND", "[4 ]")
}
