package system_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/s3test"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

var shrink = flag.Bool("shrink", false, "reduce each failure to the scenario that it needs")

func TestMain(m *testing.M) {
	flag.Parse()
	if err := checkSoakFlags(); err != nil {
		fmt.Fprintf(os.Stderr, "%v; see tests/system/README.md\n", err)
		os.Exit(2)
	}
	testkit.Main(m)
}

// runner runs scenarios, adds up their counts and saves their failures.
type runner struct {
	harness.Config
	ctx         context.Context // ends at Ctrl-C, so that mounts and network devices are removed
	unavailable map[harness.Fault]error
	root        string // of the repository

	mu     sync.Mutex
	counts map[string]int
}

func newRunner(t *testing.T) *runner {
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	t.Cleanup(stop)
	r := &runner{ctx: ctx, root: root, counts: map[string]int{}, Config: harness.Config{
		Binary: testkit.Binary(t, "kalamdb-server-failpoint"), Former: os.Getenv("KALAM_FORMER_SERVER"),
		TempDir: fastDir(t), Workloads: workloads, Bucket: startBucket(t),
	}}
	r.unavailable = r.Unavailable()
	for fault, err := range r.unavailable {
		t.Run("fault "+string(fault), func(t *testing.T) { t.Skip(err) })
	}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(r.counts)) {
			fmt.Fprintf(t.Output(), "%8d %s\n", r.counts[name], name)
		}
	})
	return r
}

// run runs a scenario, without the faults that newRunner has reported as skipped.
func (r *runner) run(t *testing.T, s harness.Scenario) {
	s.Faults = slices.Clone(s.Faults)
	for i, f := range s.Faults {
		if r.unavailable[f] != nil {
			s.Faults[i] = harness.None
		}
	}
	began := time.Now()
	report, err := harness.Run(r.ctx, r.Config, s)
	if err != nil {
		t.Errorf("%v: %v", s, err)
	}
	if report == nil || r.ctx.Err() != nil {
		return
	}
	// Not t.Logf, whose entries .ci/find-failures would show instead of the failure.
	fmt.Fprintf(t.Output(), "%v: %.0f s\n", s, time.Since(began).Seconds())
	r.mu.Lock()
	r.counts["scenarios"]++
	for name, n := range report.Counts {
		r.counts[name] += n
	}
	r.mu.Unlock()
	if len(report.Failures) > 0 {
		r.fail(t, report)
	}
}

func (r *runner) fail(t *testing.T, report *harness.Report) {
	if *shrink {
		report = harness.Shrink(report, func(s harness.Scenario) *harness.Report {
			t.Logf("shrinking: %v, without steps %v", s, s.Skip)
			smaller, err := harness.Run(r.ctx, r.Config, s)
			if err != nil {
				t.Logf("%v: %v", s, err)
			}
			return smaller
		})
	}
	dir, err := report.Save(filepath.Join(r.root, "bin", "system-failures"))
	if err != nil {
		t.Error(err)
	}
	for _, f := range report.Failures {
		t.Errorf("FAILURE %s\n%v\n%s\nrepeat it: make replay FAILURE=%s (SOAK=-shrink reduces it)", f.Kind, report.Scenario,
			f.Detail, dir)
	}
}

// startBucket starts an S3 server that takes 20 ms for a request, or reports a skip and returns nil.
func startBucket(t *testing.T) *harness.Bucket {
	installed := false
	t.Run("bucket", func(t *testing.T) { installed = s3test.Binary(t) != "" })
	if !installed {
		return nil
	}
	server := s3test.Start(t, fastDir(t))
	proxy := server.Proxy(t)
	proxy.SetDelay(20 * time.Millisecond)
	return &harness.Bucket{Handler: proxy, URI: server.URI, Credentials: server.Credentials()}
}

// fastDir returns a temporary folder, in memory if the system has such a file system.
// kill -9 loses nothing that a process has written, so a disk would only add waiting.
func fastDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "kalamdb-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
