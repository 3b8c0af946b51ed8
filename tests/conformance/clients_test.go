package conformance

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/conformance/goadapter"
)

// missingFeatures lists what the clients of this repository deliberately lack. Other clients may
// lack any feature.
var missingFeatures = map[string][]any{
	"go":         {},
	"typescript": {"json_null"},
	"python":     {"json_null", "load_older"},
	"dart":       {"json_null", "repeat_login"},
}

func TestMain(m *testing.M) { testkit.Main(m) }

func TestGo(t *testing.T) {
	playAll(t, startAdapter(t, func(ctx context.Context, commands *os.File, events io.Writer) error {
		return goadapter.Serve(ctx, commands, events)
	}))
}

func TestAdapter(t *testing.T) {
	command := strings.Fields(os.Getenv("KALAM_ADAPTER"))
	if len(command) == 0 {
		t.Skip("set KALAM_ADAPTER to an adapter's command, or run make conformance")
	}
	playAll(t, startProcess(t, command))
}

func playAll(t *testing.T, a *adapter) {
	slices.SortFunc(a.lacks, func(x, y any) int { return strings.Compare(encode(x), encode(y)) })
	if want, ours := missingFeatures[a.language]; ours && !slices.Equal(a.lacks, want) {
		t.Errorf("the %s client lacks %v; want %v", a.language, a.lacks, want)
	}
	scenarios := slices.DeleteFunc(loadScenarios(t), func(s *scenario) bool {
		return slices.Contains(a.lacks, any(s.Needs))
	})
	runConcurrently(t, scenarios, func(t *testing.T, s *scenario) {
		ctx, cancel := patience(a.running, t)
		defer cancel()
		s.Steps = slices.DeleteFunc(s.Steps, func(s step) bool {
			return slices.Contains(a.lacks, any(s.Needs))
		})
		if err := play(ctx, a, s); err != nil {
			t.Error(err)
		}
	})
}

// runConcurrently runs a subtest for each scenario. They mostly wait, so unlike with t.Parallel,
// the number of processors does not limit them.
func runConcurrently(t *testing.T, scenarios []*scenario, test func(*testing.T, *scenario)) {
	var wg sync.WaitGroup
	for _, s := range scenarios {
		wg.Go(func() { t.Run(s.name, func(t *testing.T) { test(t, s) }) })
	}
	wg.Wait()
}

// patience limits a wait. It ends before go test's -timeout, so that a failure can be printed.
func patience(ctx context.Context, t *testing.T) (context.Context, context.CancelFunc) {
	limit := timelimit.Patience
	if deadline, ok := t.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*3/4)
	}
	return context.WithTimeout(ctx, limit)
}
