// Package greedy is the workload of a guest who sends the largest requests that a public app
// allows. It sends every kind of statement, every route and every socket message, with long texts,
// names, keys, lists and computed constants. No two requests are equal, so that caches fill.
//
// The servers have 1 GiB each, and the manual's settings for a public app. Each phase sends every
// kind of request many times to one node. Meanwhile an honest user writes and receives changes
// (delay.go), and afterwards the heap of every node is measured (heap.go).
//
// Every function waits for the goroutines that it starts.
package greedy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload sends every kind of request in each phase. Scenario.Only selects one kind by its number.
var Workload = harness.Workload{Name: "greedy", Settings: settings, MemoryLimit: 1 << 30,
	Conflict: conflict, New: hooks}

// kind is one way to be greedy.
type kind struct {
	name string
	// brief and full are the numbers of calls of send, with and without Scenario.Brief.
	brief, full int
	// want lists outcomes of which one must occur. It shows that the requests reach their target,
	// and are not all refused for a mistake of the test.
	want []string
	// send sends the ith request, with those that it needs first. Request 0 has a wanted outcome.
	send func(g *guest, i int)
}

var publicApp = sync.OnceValues(harness.PublicAppSettings)

// Unavailable returns the reason why this machine can't run the workload, or nil.
func Unavailable() error {
	_, err := threadTimes(os.Getpid())
	return err
}

func conflict(s harness.Scenario) string {
	if _, err := publicApp(); err != nil {
		return err.Error()
	}
	switch err := Unavailable(); {
	case err != nil:
		return err.Error()
	case len(s.Workloads) > 1:
		return "it measures the servers' memory, so it runs alone"
	case slices.ContainsFunc(s.Faults, func(f harness.Fault) bool { return f != harness.None }):
		return "it measures what accumulates in a process, so its only fault is none"
	case s.Engine != "" && s.Engine != "pebble":
		return "it knows only the caches of pebble"
	}
	return ""
}

func settings(harness.Scenario) []string {
	manual, _ := publicApp() // conflict has reported the error
	return slices.Concat(manual, []string{
		"KALAMDB_AUTH_SIGNUP=true", "KALAMDB_AUTH_GUESTS=true", "KALAMDB_AUTH_USER_GROUPS=true",
		"KALAMDB_AUTH_SIGNUP_RATE=100000", // as for someone with many addresses
		"KALAMDB_AUTH_ACCESS_TTL=24h",     // longer than a run
		"KALAMDB_STORAGE_SHARDS=1",        // the honest user shares the guest's shard
		"GOGC=", "FAILPOINT_LOG=",         // as in production
	})
}

// manualNumber returns a number in the manual's settings, or a size in MiB as bytes.
func manualNumber(name string) (int64, error) {
	manual, err := publicApp()
	pattern := regexp.MustCompile(`(?m)^KALAMDB_` + name + `=(\d+)(MiB)?$`)
	match := pattern.FindStringSubmatch(strings.Join(manual, "\n"))
	if match == nil {
		return 0, errors.Join(err, fmt.Errorf("the settings of a public app have no number %s", name))
	}
	n, err := strconv.ParseInt(match[1], 10, 64)
	if match[2] != "" {
		n <<= 20
	}
	return n, err
}

// run is the state of one scenario.
type run struct {
	*harness.Env
	app
	kinds    []kind
	outcomes map[string]map[string]int // by kind
	pacer    pacer
	heaps    *heapCheck
	honest   *honestUser
	letters  string // the source of random texts
	serial   int    // makes each text unique
}

func hooks(env *harness.Env) harness.Hooks {
	r := &run{Env: env, outcomes: map[string]map[string]int{}}
	return harness.Hooks{SetUp: r.setUp, After: r.round, Finish: r.restart}
}

func (r *run) setUp(ctx context.Context) error {
	routes, routesErr := routeKinds()
	messages, messagesErr := messageKinds()
	rate, rateErr := manualNumber("LIMITS_USER_REQUESTS")
	if err := errors.Join(routesErr, messagesErr, rateErr); err != nil {
		return err
	}
	r.kinds = slices.Concat(statementKinds(), textKinds(), writeKinds(), bulkKinds(), liveKinds(),
		connectionKinds(), messages, routes)
	r.pacer.interval = time.Second / time.Duration(rate)
	r.letters = randomLetters(r.Rand("letters"), 2*maxText)
	err := r.createApp(ctx)
	if err == nil {
		r.honest, err = newHonestUser(ctx, r)
	}
	if err == nil {
		r.heaps, err = newHeapCheck(ctx, r.Env)
	}
	return err
}

// round sends every kind, in a random order.
func (r *run) round(ctx context.Context, phase *harness.Phase) error {
	for _, i := range r.Rand("order", phase.Number).Perm(len(r.kinds)) {
		if r.Only != 0 && r.Only != i+1 {
			continue
		}
		if err := r.try(ctx, i, phase.Number); err != nil {
			r.fail(i, "a server failed", errors.Join(err, r.crashes()))
			return nil
		}
		r.Count("greedy: kinds", 1)
	}
	return r.heaps.checkWithoutCaches(ctx, func(err error) {
		r.Failf("greedy: memory stays in use after all kinds and CLEAR CACHE", "%v", err)
	})
}

// try sends one kind and judges its effects. An error means that the run can't continue.
func (r *run) try(ctx context.Context, index, phase int) error {
	// A busy machine can delay the honest user once, but a stall that the guest causes repeats.
	const attempts = 3
	k := r.kinds[index]
	var delays []time.Duration
	for attempt := range attempts {
		g := r.newGuest(ctx, k.name, phase, attempt)
		began := time.Now()
		delay, err := r.honest.watch(ctx, func() error { return g.repeat(k) })
		exceeded := func(err error) { r.fail(index, "memory stays in use", err) }
		if err == nil { // while the guest's sockets are open
			err = r.heaps.check(ctx, exceeded)
		}
		if err == nil && slices.Equal(k.want, delivers) { // their memory is gone by the round's end
			err = r.heaps.checkWithoutCaches(ctx, exceeded)
		}
		g.closeSockets()
		r.Logf("-- kind %d, %s: node %d, %d ms, delay %d ms, heaps %v, outcomes %v", index+1, k.name,
			g.node.ID, time.Since(began).Milliseconds(), delay.Milliseconds(), r.heaps, r.outcomes[k.name])
		if err == nil {
			err = g.freeQuota()
		}
		if err == nil && !r.covered(k) {
			r.fail(index, "not covered", fmt.Errorf("the outcomes are %v, want one of %v; correct or add "+
				"its entry in tests/system/workloads/greedy", r.outcomes[k.name], k.want))
		}
		if err != nil || delay <= maxDelay {
			return err
		}
		delays = append(delays, delay)
		r.Count("greedy: delays of the honest user over the limit", 1)
	}
	r.fail(index, "the honest user waits", fmt.Errorf(
		"in %d attempts, a write and its delivery took %v longer than without the guest; the limit is %v",
		attempts, delays, maxDelay))
	return nil
}

// covered reports whether a kind's requests have had a wanted outcome.
func (r *run) covered(k kind) bool {
	return slices.ContainsFunc(k.want, func(want string) bool { return r.outcomes[k.name][want] > 0 })
}

func (r *run) fail(index int, rule string, err error) {
	r.Fail(harness.Failure{Kind: fmt.Sprintf("greedy: %s: %s", r.kinds[index].name, rule),
		Detail: err.Error(), Sequence: index + 1})
}

var fatalLine = regexp.MustCompile(`(?m)^(fatal error|panic|runtime):.*`)

// crashes returns the last words of the nodes that have ended.
func (r *run) crashes() (err error) {
	for _, n := range r.Members() {
		if line := fatalLine.FindString(n.Tail(100_000)); line != "" {
			err = errors.Join(err, fmt.Errorf("node %d: %s", n.ID, line))
		}
	}
	return err
}

// restart checks that the servers start again with what the guest has stored.
func (r *run) restart(ctx context.Context) error {
	r.honest.close()
	for _, n := range r.Members() {
		n.Kill()
	}
	if err := r.StartAll(ctx); err != nil {
		return err
	}
	err := r.heaps.check(ctx, func(err error) { r.Failf("greedy: memory after a restart", "%v", err) })
	return errors.Join(err, r.honest.checkLastWrite(ctx))
}
