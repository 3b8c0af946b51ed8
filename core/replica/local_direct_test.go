package replica_test

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/storetest"
)

// Writers alternate between writing alone and together, so the log keeps switching between direct commits and its committer.
func TestLocal_DirectAndQueuedCommitsStayInOrder(t *testing.T) {
	const rounds, writers = 200, 4
	var (
		last           clock.Seq // Publish is never called concurrently
		direct, queued int
	)
	mem, err := memkv.Open("")
	check(t, err)
	b := &bench{t: t, spy: &storetest.Spy{Engine: mem}, now: time.Now()}
	b.open(replica.Options{Publish: func(_ ident.ShardID, _ clock.Seq, changes []live.Change) {
		for _, c := range changes {
			if c.Seq <= last {
				t.Errorf("%v was published after %v", c.Seq, last)
			}
			last = c.Seq
		}
		if bytes.Contains(debug.Stack(), []byte(".ProposeAll(")) {
			direct += len(changes)
		} else {
			queued += len(changes)
		}
	}})
	for round := range rounds {
		var wg sync.WaitGroup
		for w := range 1 + round%writers {
			wg.Go(func() {
				for n := range 3 {
					check(t, b.propose(one(write(row.Insert, "a", fmt.Sprint(round, "-", w, "-", n), "x", 0))).Err)
				}
			})
		}
		wg.Wait()
	}
	if want := rounds * (writers + 1) / 2 * 3; direct+queued != want || direct == 0 {
		t.Errorf("%d direct and %d queued commits, want %d in all, and some of them direct", direct, queued, want)
	}
}
