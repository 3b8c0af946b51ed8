package model

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload runs one round of sequences.
var Workload = harness.Workload{Name: "model", Settings: settings, Conflict: conflict, New: hooks}

func settings(s harness.Scenario) []string {
	env := []string{
		"KALAMDB_LIMITS_STATEMENT_TIMEOUT=" + patience.String(),
		"KALAMDB_BACKUP_SHIP_INTERVAL=" + shipInterval.String(),
		"KALAMDB_BACKUP_MERGE_INTERVAL=" + mergeInterval.String(),
		"KALAMDB_AUTH_USER_GROUPS=true",
	}
	if s.IsCluster() || s.Has(harness.FullDisk) { // a job's attempts must outlast a fault
		env = append(env, "KALAMDB_JOBS_BACKOFF=200ms", "KALAMDB_JOBS_MAX_BACKOFF=2s",
			"KALAMDB_JOBS_ATTEMPTS=12")
	} else {
		env = append(env, "KALAMDB_JOBS_BACKOFF=10ms", "KALAMDB_JOBS_MAX_BACKOFF=100ms")
	}
	// An erasure needs a lost node until it is back, or until the cluster has removed it.
	if s.HasOutage() || s.Has(harness.Replace) {
		env = append(env, "KALAMDB_JOBS_MAX_BACKOFF=20s")
	}
	if s.Rand("backup key").IntN(2) == 0 {
		env = append(env, "KALAMDB_BACKUP_KEY=a-key-that-encrypts-the-backups-of-tests")
	}
	return env
}

func conflict(s harness.Scenario) string {
	switch {
	case s.Has(harness.Clock, harness.At(failpoint.RetainPurged)), s.MovesTime():
		return "it compares the servers' times with its own clock"
	case s.Engine == "redis":
		return "it keeps files in the storage local"
	}
	return ""
}

func hooks(env *harness.Env) harness.Hooks {
	r := &round{actor: newActor(env, "round")}
	return harness.Hooks{
		SetUp: func(ctx context.Context) error { return r.do(ctx, r.setUp) },
		During: func(ctx context.Context, p *harness.Phase) error {
			return r.do(ctx, func() { r.runOperations(p) })
		},
		Recover: r.awaitClock,
		After: func(ctx context.Context, p *harness.Phase) error {
			return r.do(ctx, func() { r.runEvent(p) })
		},
		Check:  func(ctx context.Context) error { return r.do(ctx, r.checkAll) },
		Finish: func(ctx context.Context) error { return r.do(ctx, r.moveToNewServer) },
	}
}

// do calls f on a goroutine that a failure may end, and reports the failures.
func (r *round) do(ctx context.Context, f func()) error {
	if r.ctx = ctx; r.ended() {
		return nil
	}
	var wg sync.WaitGroup
	wg.Go(f)
	if wg.Wait(); ctx.Err() != nil {
		return ctx.Err()
	}
	r.report(&r.actor, 0, nil)
	for _, s := range r.sequences {
		r.report(&s.actor, s.number, s.log)
	}
	return nil
}

// report passes an actor's failure on, with the statements and events that led to it.
func (r *round) report(a *actor, sequence int, own []logLine) {
	if a.failure == nil {
		return
	}
	log := slices.Concat(r.log, own)
	slices.SortStableFunc(log, func(a, b logLine) int { return a.at.Compare(b.at) })
	var detail strings.Builder
	for _, line := range log {
		if !line.at.After(a.failedAt) {
			fmt.Fprintln(&detail, line.at.Format("15:04:05.000"), line.text)
		}
	}
	r.env.Fail(harness.Failure{Kind: "model: " + a.failure.Kind,
		Detail: detail.String() + a.failure.Detail, Sequence: sequence, Steps: r.lastStep() + 1})
}
