package noisy_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

var baseline = flag.String("baseline", "", "server binary to compare processor time with; empty skips the test")

// TestCost compares the processor time of simple requests with that of another build, both with
// default settings. The servers take short turns, since a host's speed drifts by more than they differ.
func TestCost(t *testing.T) {
	if *baseline == "" {
		t.Skip(`this test needs a second server: make noisy NOISY="-baseline PATH"`)
	}
	const rounds, clients, requests, maxRatio = 40, 16, 250, 1.03
	var servers [2]*blackbox.Process
	var users [2]*blackbox.Client
	for i, binary := range []string{*baseline, testkit.Binary(t, "kalamdb-server")} {
		p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: binary, DataDir: filepath.Join(t.TempDir(), "data")})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		root := &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
		testkit.Must(t, root, schema)
		servers[i] = p
		users[i] = &blackbox.Client{URL: p.URL, Authorization: blackbox.Bearer("ana", time.Now()), HTTP: newHTTPClient(t)}
	}
	for _, sql := range []string{"INSERT INTO app.notes VALUES ($1, 'hello')", "SELECT v FROM app.notes WHERE id = $1"} {
		var ratios []float64
		for round := range rounds {
			var used [2]float64
			for _, i := range []int{round % 2, 1 - round%2} {
				before := processorTime(t, servers[i].PID())
				var wg sync.WaitGroup
				for c := range clients {
					wg.Go(func() {
						for n := range requests {
							if r, err := users[i].SQL(t.Context(), sql, (round*clients+c)*requests+n); err != nil || r.RowCount != 1 {
								t.Errorf("%s: %+v, %v", sql, r, err)
								return
							}
						}
					})
				}
				wg.Wait()
				used[i] = processorTime(t, servers[i].PID()) - before
			}
			ratios = append(ratios, used[1]/used[0])
		}
		slices.Sort(ratios)
		t.Logf("%s: %.3f times the baseline (quartiles %.3f and %.3f)", sql, ratios[rounds/2], ratios[rounds/4], ratios[rounds*3/4])
		if ratios[rounds/2] > maxRatio {
			t.Errorf("that is more than %.2f", maxRatio)
		}
	}
}

// processorTime returns the nanoseconds for which the threads of a process have run.
func processorTime(t *testing.T, pid int) (total float64) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil || len(files) == 0 {
		t.Skip("this test reads the processor time from /proc, which only Linux has")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		var ran float64
		if err == nil {
			_, err = fmt.Sscan(string(text), &ran)
		}
		if err != nil {
			t.Fatal(err)
		}
		total += ran
	}
	return total
}
