package model

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Each phase consists of the sequences' operations, followed by one event. Steps are numbered
// through the whole round.
const (
	stepsPerPhase = 5
	setupStep     = -1

	sequencesOnServer  = 16
	sequencesInCluster = 6

	shipInterval  = 200 * time.Millisecond
	mergeInterval = time.Second
)

// events lists what happens between phases, with relative frequencies.
var events = []choice[*round]{
	{"back up database", 6, (*round).backUp},
	{"copy", 0.6, (*round).copyData},
}

// round is the sequences of one run.
type round struct {
	actor
	rand      *rand.Rand  // of the current event
	storage   string      // the folder with all backups
	path      *backupPath // backups of the database
	sequences []*sequence

	hasCopy bool // there is a copy of the data directory to roll back to
}

// source returns the random source of one step. The round itself is sequence 0.
func (r *round) source(sequence, step int) *rand.Rand { return r.env.Rand("model", sequence, step) }

func (r *round) wants(step int) bool { return !slices.Contains(r.env.Skip, step) }

// lastStep returns the number of the restore on a new server.
func (r *round) lastStep() int { return len(r.env.Faults) * stepsPerPhase }

func (r *round) setUp() {
	r.step, r.path = "set up", &backupPath{name: "db", scope: "DATABASE"}
	r.storage = filepath.Join(r.env.Dir, "backups")
	r.check(os.Mkdir(r.storage, 0o700))
	r.createStorage()
	r.write(root, "CREATE NAMESPACE IF NOT EXISTS clock")
	r.write(root, "CREATE SHARED TABLE IF NOT EXISTS clock.ticks (id INT PRIMARY KEY)")
	r.write(root, "CREATE NAMESPACE IF NOT EXISTS personal")
	r.write(root, "CREATE USER TABLE IF NOT EXISTS personal.notes (id INT PRIMARY KEY)")
	count := sequencesOnServer
	if r.env.IsCluster() {
		count = sequencesInCluster
	}
	for n := 1; n <= count; n++ {
		if r.env.Only == 0 || r.env.Only == n {
			r.sequences = append(r.sequences, newSequence(r, n))
		}
	}
	r.each((*sequence).setUp)
	r.takeBackup(r.path, full)
}

func (r *round) createStorage() {
	r.write(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+r.storage+"')")
}

// each calls f concurrently for all sequences that are still running.
func (r *round) each(f func(*sequence)) {
	var wg sync.WaitGroup
	for _, s := range r.sequences {
		if !s.ended() {
			s.ctx, s.step = r.ctx, r.step
			wg.Go(func() { f(s) })
		}
	}
	wg.Wait()
}

// runOperations runs the sequences' steps of a phase. The fault begins with a random one of them.
func (r *round) runOperations(p *harness.Phase) {
	const steps = stepsPerPhase - 1
	var begun atomic.Int64
	first := p.Number * stepsPerPhase
	victim := 1 + r.source(0, first).IntN(max(1, len(r.sequences)*steps))
	r.step = "operations"
	r.logf("-- a phase with the fault %s", p.Fault)
	r.each(func(s *sequence) {
		for step := first; step < first+steps; step++ {
			if begun.Add(1) == int64(victim) {
				p.Ready()
			}
			if r.wants(step) {
				s.runStep(step)
			}
		}
	})
}

// awaitClock waits until real time has caught up with the servers. A clock that is a few seconds
// ahead stands still, so all writes of that period have the same moment.
func (r *round) awaitClock(ctx context.Context) error {
	c := r.env.Client("clock", "")
	return harness.Eventually(ctx, func() error {
		began := now()
		if _, err := c.Ask(ctx, "REPLACE INTO clock.ticks VALUES (1)"); err != nil {
			return err
		}
		written := now()
		rows, err := c.Rows(ctx, "SELECT _updated FROM clock.ticks")
		if err != nil || len(rows) != 1 {
			return fmt.Errorf("read the server's clock: %v, %w", rows, err)
		}
		at, err := time.Parse(time.RFC3339Nano, rows[0][0])
		if err == nil && at.After(written) {
			return fmt.Errorf("the server's clock is %v ahead", at.Sub(written))
		}
		// The request's duration can hide a lead, which a slow clock takes ten times as long to lose.
		time.Sleep(10 * max(time.Millisecond, min(at.Sub(began), time.Second)))
		return err
	})
}

func (r *round) runEvent(p *harness.Phase) {
	step := (p.Number+1)*stepsPerPhase - 1
	r.rand = r.source(0, step)
	e := choose(r.rand, events)
	if r.hasCopy {
		e = choice[*round]{name: "roll back", run: (*round).rollBack}
	}
	if r.wants(step) {
		r.step = e.name
		e.run(r)
	}
}

// checkAll reads everything through every node.
func (r *round) checkAll() {
	r.step = "last check"
	r.each(func(s *sequence) {
		for _, s.node = range r.env.Members() {
			s.expectCurrent()
		}
		s.node = nil
		for _, e := range s.exports {
			s.expectArchive(e)
		}
		s.restorePresent()
		s.count("completed sequences")
	})
}

func (r *round) backUp() {
	r.takeBackup(r.path, pick(r.rand, []string{full, incremental, incremental, continuous}))
}

func (r *round) server() *harness.Node { return r.env.Members()[0] }

func (r *round) whileStopped(description string, f func()) {
	r.logf("-- %s", description)
	r.count("restarts")
	r.check(r.server().Stop())
	f()
	r.check(r.env.StartAll(r.ctx))
}

// copyData copies the data directory. The next event is then a rollBack.
func (r *round) copyData() {
	if r.env.IsCluster() || len(r.env.Workloads) > 1 {
		return // a node refuses an older copy, and other workloads don't expect to lose writes
	}
	r.hasCopy = true
	r.whileStopped("stop, copy the data directory, start", func() {
		r.check(os.CopyFS(r.server().DataDir+"-copy", os.DirFS(r.server().DataDir)))
		r.path.save()
		for _, s := range r.sequences {
			s.save()
		}
	})
}

// rollBack starts the server on the copy, like a virtual machine that returns to a snapshot.
func (r *round) rollBack() {
	r.hasCopy = false
	if r.rand.IntN(2) == 0 {
		r.takeBackup(r.path, incremental)
	}
	r.whileStopped("stop, start on the copy of the data directory", func() {
		r.check(os.RemoveAll(r.server().DataDir))
		r.check(os.Rename(r.server().DataDir+"-copy", r.server().DataDir))
		r.path.rollBack()
		for _, s := range r.sequences {
			s.rollBack()
		}
	})
}
