package httpapi_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// It is not parallel, because a process has one CPU profiler.
func TestProfile(t *testing.T) {
	s, root := servertest.Start(t), servertest.Root()
	const path = "/v1/api/profile?"
	refused := func(query string, status int, message string, headers ...servertest.Header) {
		t.Helper()
		res, body := s.Do(t, http.MethodGet, path+query, nil, headers...)
		if res.StatusCode != status || !strings.Contains(string(body), message) {
			t.Errorf("%s: got %d %.200q, want %d about %q", query, res.StatusCode, body, status, message)
		}
	}
	for kind, want := range map[string]string{"cpu": "nanoseconds", "heap": "inuse_space", "goroutine": "writeProfile"} {
		res, body := s.Do(t, http.MethodGet, path+"seconds=1&kind="+kind, nil, root)
		r, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			t.Fatalf("%s: %v: %.200s", kind, err, body)
		}
		profile, err := io.ReadAll(r)
		if name := res.Header.Get("Content-Disposition"); err != nil || !bytes.Contains(profile, []byte(want)) ||
			!strings.Contains(name, kind+"-node1.pprof") {
			t.Errorf("%s: %d bytes as %s, %v", kind, len(profile), name, err)
		}
	}

	refused("", 401, "")
	refused("", 403, "role dba", servertest.Bearer(servertest.Token("alice", time.Hour)))
	refused("", 403, "role dba", root, servertest.With("X-User-ID", "alice"))
	for _, role := range []string{"monitor", "service"} {
		refused("", 403, "role dba", servertest.Bearer(newKey(t, s, "CREATE USER 'a"+role+"' WITH API KEY ROLE "+role)))
	}
	for _, query := range []string{"seconds=0", "seconds=61", "seconds=1s", "kind=mutex"} {
		refused(query, 400, "must be", root)
	}
	if err := pprof.StartCPUProfile(io.Discard); err != nil {
		t.Fatal(err)
	}
	refused("", 409, "KALAM_CPU_PROFILES", root)
	pprof.StopCPUProfile()

	// Of two long profiles, one is refused. The other ends when its client leaves.
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	var wg sync.WaitGroup
	for range 2 {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+path+"seconds=60", nil)
		if err != nil {
			t.Fatal(err)
		}
		root(req.Header)
		wg.Go(func() {
			defer leave()
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				if ctx.Err() == nil {
					t.Error(err)
				}
				return
			}
			defer func() { _ = res.Body.Close() }()
			if body, err := io.ReadAll(res.Body); !bytes.Contains(body, []byte("already taking")) {
				t.Errorf("got %.200q, %v", body, err)
			}
		})
	}
	wg.Wait()
	testkit.Eventually(t, "the end of the profile", func() bool {
		res, _ := s.Do(t, http.MethodGet, path+"kind=goroutine", nil, root)
		return res.StatusCode == http.StatusOK
	})
}
