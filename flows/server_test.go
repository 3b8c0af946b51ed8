package flows_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// shop is a server with the usual schema, which can be restarted, and whose clock can be set.
type shop struct {
	*server
	dir   string
	opts  flows.Options
	base  engine.Options
	ahead atomic.Int64 // of noon on the first of July
	began time.Time
}

func openShop(t *testing.T, o flows.Options) *shop {
	t.Helper()
	s := &shop{server: &server{t: t}, dir: t.TempDir(), opts: o, began: time.Now()}
	s.open()
	s.schema()
	return s
}

func (s *shop) open() {
	s.t.Helper()
	noon := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	o := s.base
	o.RootPassword = "root-password"
	o.Now = func() time.Time { return noon.Add(time.Since(s.began) + time.Duration(s.ahead.Load())) }
	if o.Flows == nil {
		o.Flows = flows.Open(s.opts)
	}
	db, err := openEngine(s.dir, o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { db.Close() })
	s.Engine = db
}

func (s *shop) pass(d time.Duration) { s.ahead.Add(int64(d)) }

func (s *shop) restart() {
	s.t.Helper()
	if err := s.Close(); err != nil {
		s.t.Fatal(err)
	}
	s.open()
}

// trim removes old runs, as the maintenance does each minute.
func (s *shop) trim() {
	s.t.Helper()
	if err := s.Flows().Trim(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// refuses checks that a statement fails with a code.
func (s *server) refuses(id engine.Identity, sql string, want fault.Code) {
	s.t.Helper()
	if _, err := s.Query(s.t.Context(), id, sql); !fault.Is(err, want) {
		s.t.Errorf("%s: got %v, want %s", sql, err, want)
	}
}

// await is testkit.Eventually for conditions that run a query. It checks them less often the longer
// it waits, since queries would otherwise take most of the tests' processor time.
func (s *server) await(what string, cond func() bool) {
	s.t.Helper()
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: 50 * time.Millisecond}
	failures, next := 0, time.Now()
	testkit.Eventually(s.t, what, func() bool {
		if time.Now().Before(next) {
			return false
		}
		met := cond()
		failures++
		next = time.Now().Add(backoff.Delay(failures))
		return met
	})
}

// runWhere waits for a run of which a condition holds, and returns its id.
func (s *server) runWhere(condition string) (id string) {
	s.t.Helper()
	s.await("a run where "+condition, func() bool {
		id = s.text(root, "SELECT run_id FROM system.flow_runs WHERE "+condition+" LIMIT 1")
		return id != ""
	})
	return id
}

var aTime = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)

// explains waits until EXPLAIN FLOW RUN says want, in which TIME stands for any time.
func (s *server) explains(id, want string) {
	s.t.Helper()
	got := ""
	defer func() {
		if got != want {
			s.t.Logf("it says: %s", got)
		}
	}()
	s.await("run "+id+" to say: "+want, func() bool {
		got = aTime.ReplaceAllString(s.text(root, "EXPLAIN FLOW RUN '"+id+"'"), "TIME")
		return got == want
	})
}

// receiver starts a server for steps to call, and returns its address and its host.
func receiver(t *testing.T, h http.HandlerFunc) (url, host string) {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL, strings.TrimPrefix(s.URL, "http://")
}
