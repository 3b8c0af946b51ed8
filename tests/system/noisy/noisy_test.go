package noisy_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

var (
	duration = flag.Duration("duration", 0, "how long the noisy users run; 0 skips the test")
	only     = flag.String("only", "", "regular expression that selects phases by name")
	maxP99   = flag.Duration("p99", 250*time.Millisecond, "limit for the quiet users' p99")
)

const (
	noisyUsers = 10
	quietUsers = 8
	memoryCap  = 1_000_000_000
	// heapTarget is the GOMEMLIMIT that the server sets for itself in a cgroup of memoryCap. The
	// test sets it, so that it needs no cgroup, and compares the peak resident memory with the cap.
	heapTarget = memoryCap * 8 / 10
	maxPhase   = 25 * time.Second
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestNoisyNeighbours(t *testing.T) {
	if *duration == 0 {
		t.Skip("this test measures times, so it runs alone: make noisy")
	}
	settings, err := harness.PublicAppSettings()
	if err != nil {
		t.Fatal(err)
	}
	server := testkit.StartWithDefaultTimeouts(t, append(settings, fmt.Sprint("GOMEMLIMIT=", heapTarget))...)
	pid, root := server.Process(t).PID(), server.Root()
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skip("this test reads the server's memory from /proc, which only Linux has")
	}
	testkit.Must(t, root, schema)
	results := newOutcomes(t, root)
	var users []*noisyUser
	for i := range noisyUsers {
		users = append(users, newNoisyUser(t, server, fmt.Sprint("noisy", i), results))
	}
	var quiet []*quietUser
	for i := range quietUsers {
		quiet = append(quiet, newQuietUser(t, server.User(t, fmt.Sprint("quiet", i))))
	}

	selected := slices.DeleteFunc(phases(), func(p phase) bool { return !regexp.MustCompile(*only).MatchString(p.name) })
	if len(selected) == 0 {
		t.Fatalf("no phase matches %q", *only)
	}
	rounds := int((*duration-1)/(maxPhase*time.Duration(len(selected))) + 1)
	length := *duration / time.Duration(rounds*len(selected))
	var total latencies
	for _, p := range slices.Repeat(selected, rounds) {
		measured := runPhase(t, p, length, users, quiet, root)
		total.add(measured)
		if !server.Process(t).Alive() {
			t.Fatalf("the server ended in phase %q", p.name)
		}
		t.Logf("%-13s %v; peak memory so far %d MB", p.name, measured, peakMemory(t, pid)/1e6)
	}

	t.Logf("%-13s %v; peak memory %d MB", "total", total, peakMemory(t, pid)/1e6)
	if peak := peakMemory(t, pid); peak >= memoryCap {
		t.Errorf("the server used %d MB; the cap is %d MB", peak/1e6, memoryCap/1_000_000)
	}
	if p99(total.inserts) >= *maxP99 || p99(total.notifications) >= *maxP99 {
		t.Errorf("the quiet users' p99 is not below %v", *maxP99)
	}
	results.report(t)
	for _, q := range quiet {
		testkit.WantRows(t, q.client, "SELECT COUNT(*) FROM app.notes", []string{strconv.Itoa(q.sent)})
	}
	awaitAbandonedRequests(t, root)
}

// runPhase runs the phase's workers for every noisy user, and returns what the quiet users measured
// meanwhile. What a phase has started in the server, such as flows and exports, runs on in the next.
func runPhase(t *testing.T, p phase, length time.Duration, users []*noisyUser, quiet []*quietUser, root *blackbox.Client) latencies {
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	var wg sync.WaitGroup
	for _, u := range users {
		for _, w := range p.workloads {
			for range w.workers {
				wg.Go(func() { u.repeat(ctx, w) })
			}
		}
	}
	measured := make([]latencies, len(quiet))
	for i, q := range quiet {
		wg.Go(func() { measured[i] = q.measure(t, insertEvery*time.Duration(i)/quietUsers, length) })
	}
	wg.Go(func() { watchAsOperator(ctx, t, root) })
	wg.Wait()
	var all latencies
	for _, m := range measured {
		all.add(m)
	}
	return all
}

// peakMemory returns the most resident memory that the process has had, in bytes.
func peakMemory(t *testing.T, pid int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	if _, err := fmt.Sscan(line, &kib); err != nil {
		t.Fatalf("read the peak memory of the server: %v", err)
	}
	return kib << 10
}
