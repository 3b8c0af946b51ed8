package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// server is a server process in a folder of its own.
type server struct {
	*blackbox.Process
	dir string
}

func (b *bench) launch(ctx context.Context, env ...string) (*server, error) {
	dir, err := os.MkdirTemp("", "kalamdb-bench-")
	if err != nil {
		return nil, err
	}
	p, err := blackbox.Start(ctx, blackbox.Options{
		Binary: b.binary, DataDir: filepath.Join(dir, "data"), Env: env,
		DefaultTimeouts: true,
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &server{p, dir}, nil
}

// launchNodes starts a cluster, or one server, and creates a schema. The caller must close the
// result, also after an error.
func launchNodes(
	ctx context.Context, binary string, nodes int, schema []string, settings ...string,
) (*harness.Env, error) {
	config, scenario := harness.Config{Binary: binary}, harness.Scenario{Nodes: nodes}
	env, err := harness.Start(ctx, config, scenario, settings)
	if err != nil {
		return env, err
	}
	root := env.Client("schema", "")
	for _, sql := range schema {
		if _, err := root.Ask(ctx, sql); err != nil {
			return env, err
		}
	}
	return env, nil
}

func (s *server) close() error { return errors.Join(s.Stop(), os.RemoveAll(s.dir)) }

func (s *server) host() string { return strings.TrimPrefix(s.URL, "http://") }

func (s *server) root() *blackbox.Client {
	return &blackbox.Client{URL: s.URL,
		Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
}

// dial opens a connection signed in as a user.
func (s *server) dial(user string) (*blackbox.Wire, error) {
	return blackbox.DialWire(s.host(), blackbox.Bearer(user, time.Now()), "")
}

// awaitRest waits until the server has used under 5% of a core for twice the given time. With 3 s,
// that includes a check for flushes, and a turn of the full-text indexes.
func (s *server) awaitRest(ctx context.Context, d time.Duration) error {
	const steps = 6
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	meter := cpuMeter{pids: []int{s.PID()}}
	step := max(2*d/steps, 200*time.Millisecond)
	for quiet := 0; quiet < steps; quiet++ {
		used, err := meter.during(func() error { return retry.Sleep(ctx, step) })
		if err != nil {
			return fmt.Errorf("wait for the server's background work: %w", err)
		}
		if used > 0.05*float64(step.Microseconds()) {
			quiet = -1
		}
	}
	return nil
}

// start measures the binary's size, the time from exec to the first healthy answer, and the
// memory of a server that does nothing.
func (b *bench) start(ctx context.Context) (err error) {
	binary, err := os.Stat(b.binary)
	if err != nil {
		return err
	}
	err = b.report(Figure{Name: "binary_size", Value: float64(binary.Size()) / 1e6, Unit: "MB",
		Durability: "none", Conditions: "the server's file"})
	if err != nil {
		return err
	}
	s, err := b.launch(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	const rounds = 7
	var took []time.Duration
	for range rounds {
		if err := s.Stop(); err != nil {
			return err
		}
		from := time.Now()
		if err := s.Restart(ctx); err != nil {
			return err
		}
		took = append(took, time.Since(from))
	}
	slices.Sort(took)
	err = b.report(Figure{Name: "start", Value: millis(took[rounds/2]), Unit: "ms",
		Durability: "none", Conditions: "exec to first healthy answer, existing data directory, " +
			"median of 7"})
	if err != nil {
		return err
	}
	if err := retry.Sleep(ctx, 2*time.Second); err != nil {
		return err
	}
	for _, part := range []struct{ name, key, what string }{
		{"idle_rss", keyResident, "all resident memory"},
		{"idle_rss_own", keyAnonymous, "without the pages of the binary, which the system can drop"},
	} {
		bytes, err := memory(s.PID(), part.key)
		if err != nil {
			fmt.Fprintf(b.notes, "skipped: %s: %v\n", part.name, err)
			continue
		}
		err = b.report(Figure{Name: part.name, Value: bytes / (1 << 20), Unit: "MB",
			Durability: "none", Conditions: "2 s after a start, no connection; " + part.what})
		if err != nil {
			return err
		}
	}
	return nil
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Lines of /proc/<pid>/status.
const (
	keyResident  = "VmRSS:"
	keyAnonymous = "RssAnon:"
	keyPeak      = "VmHWM:"
)

// memory reads a figure of a process in bytes, where the system tells it under
// /proc.
func memory(pid int, key string) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, key); ok {
			kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return kb * 1024, err
		}
	}
	return 0, fmt.Errorf("no %s in /proc", key)
}
