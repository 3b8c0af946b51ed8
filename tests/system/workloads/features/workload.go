package features

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// all lists the features. Each function runs once, before the first fault.
var all = map[string]func(*actor) script{
	"accounts":     accounts,
	"answers":      answers,
	"apple":        appleGrants,
	"backups":      backups,
	"bucket":       bucket,
	"catalogue":    catalogue,
	"costs":        costs,
	"counters":     counters,
	"definitions":  definitions,
	"exports":      exports,
	"file_copies":  fileCopies,
	"flows":        flows,
	"flow_repair":  flowRepair,
	"generate":     generate,
	"guests":       guests,
	"history":      history,
	"index_quota":  indexQuota,
	"jobs":         jobs,
	"joining":      joining,
	"locks":        locks,
	"mail":         mail,
	"mcp":          mcp,
	"mysql":        mysqlProtocol,
	"mysql_exact":  mysqlExact,
	"numbered":     numbered,
	"owners":       owners,
	"passwords":    passwordHashes,
	"procedures":   procedures,
	"push":         push,
	"quotas":       quotas,
	"rules":        rules,
	"search":       search,
	"totp":         secondFactor,
	"secrets":      secrets,
	"sign_in":      signIn,
	"sockets":      sockets,
	"storages":     storages,
	"streams":      streams,
	"strict":       strictNamespaces,
	"temporary":    temporaryTables,
	"topics":       topics,
	"topic_repair": topicRepair,
	"uploads":      uploads,
	"vectors":      vectors,
	"table_query":  tableQuery,
	"views":        views,
	"visitors":     visitors,
	"models":       models,
	"embeddings":   embeddingColumns,
	"webhooks":     webhooks,
}

// script is the parts of one feature's test. Any of them may be nil. Only during meets a fault.
type script struct {
	before func() // before each fault
	during func() // at least once during each fault
	after  func() // after each fault
	last   func() // once at the end, when all nodes run this release
}

// The pause between the steps of script.during doubles, so that they meet the start of a fault
// and cost little during a long one.
const (
	firstPause = 10 * time.Millisecond
	maxPause   = 1500 * time.Millisecond
	maxSteps   = 20
)

// Workload runs all features.
var Workload = harness.Workload{
	Name: "features", Settings: settings, Conflict: conflict, New: hooks,
}

func settings(s harness.Scenario) []string {
	env := []string{
		"KALAMDB_MYSQL_ENABLED=true", "KALAMDB_AUTH_USER_GROUPS=true", "KALAMDB_MCP_WRITES=true",
		fmt.Sprint("KALAMDB_LIMITS_USER_GROUPS=", groupQuota),
		fmt.Sprint("KALAMDB_FILES_QUOTA=", fileQuota),
		fmt.Sprint("KALAMDB_TOPICS_DELIVERIES=", maxDeliveries),
		"KALAMDB_AUTH_SIGNUP_RATE=1000", // also limits the requests for mail
	}
	env = append(env, guestSettings...)
	env = append(env, "KALAMDB_LIMITS_VISITOR_RATE=100000")
	if chargesIndexes(s) {
		env = append(env, "KALAMDB_LIMITS_USER_CHARGE_INDEXES=true",
			fmt.Sprint("KALAMDB_LIMITS_USER_BYTES=", byteQuota))
	}
	if s.IsCluster() || s.Has(harness.FullDisk, harness.KillRedis) { // a job must outlast a fault
		env = append(env, "KALAMDB_JOBS_ATTEMPTS=12")
	}
	return env
}

func conflict(s harness.Scenario) string {
	if s.Has(harness.At(failpoint.RetainPurged)) {
		return "flows and topics need the history that the fault purges"
	}
	if s.MovesTime() {
		return "its tokens, codes and links expire when the clock steps"
	}
	return ""
}

// feature is one feature in a run.
type feature struct {
	script
	name  string
	env   *harness.Env
	ctx   context.Context
	ended bool // it has failed, or no longer knows its state

	phase    int  // from 1
	steps    int  // calls of script.during in all phases, including the current call
	inFault  bool // script.during is running
	repeated bool // the latest statement needed several attempts
}

func hooks(env *harness.Env) harness.Hooks {
	var features []*feature
	for name := range all {
		features = append(features, &feature{name: name, env: env})
	}
	each := func(ctx context.Context, part func(*feature)) error {
		var wg sync.WaitGroup
		for _, f := range features {
			if f.ctx = ctx; !f.ended {
				wg.Go(func() { part(f) })
			}
		}
		wg.Wait()
		return ctx.Err()
	}
	return harness.Hooks{
		SetUp: func(ctx context.Context) error { return each(ctx, (*feature).setUp) },
		During: func(ctx context.Context, p *harness.Phase) error {
			p.Ready()
			return each(ctx, func(f *feature) { f.workUntil(p.Healed) })
		},
		After: func(ctx context.Context, _ *harness.Phase) error {
			return each(ctx, func(f *feature) {
				call(f.after)
				f.nextPhase()
			})
		},
		Check: func(ctx context.Context) error {
			return each(ctx, func(f *feature) {
				call(f.last)
				env.Count("features: completed", 1)
			})
		},
	}
}

func call(part func()) {
	if part != nil {
		part()
	}
}

func (f *feature) setUp() {
	root := &actor{feature: f, client: *f.env.Client("features "+f.name, "")}
	root.exec("CREATE NAMESPACE IF NOT EXISTS @")
	f.script = all[f.name](root)
	f.nextPhase()
}

func (f *feature) nextPhase() {
	if f.phase < len(f.env.Faults) {
		f.phase++
		call(f.before)
	}
}

func (f *feature) workUntil(healed <-chan struct{}) {
	f.inFault = true
	defer func() { f.inFault = false }()
	for n := 0; n < maxSteps && f.during != nil; n++ {
		f.steps++
		f.during()
		f.env.Count("features: steps during faults", 1)
		select {
		case <-healed:
			return
		case <-time.After(min(firstPause<<n, maxPause)):
		}
	}
}

// hasLocalStorage reports whether the servers have the default storage for files and exports.
func (f *feature) hasLocalStorage() bool { return f.env.Engine != "redis" }
