package oracle_test

import (
	"flag"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

var (
	statementsFlag  = flag.Int("statements", 0, "run this many statements, however long they take")
	durationFlag    = flag.Duration("duration", 2*time.Minute, "compare with the reference for this long, unless -statements is set")
	differencesFlag = flag.Int("differences", 10, "stop after this many differences; they are reported by kind")
	roundFlag       = flag.Int("round", -1, "run only this round")
	liveFlag        = flag.Int("live", 4, "keep this many live queries open while comparing with the reference")
)

func TestMain(m *testing.M) { testkit.Main(m) }

// TestQueries_AgreeWithThemselves needs no other database. It also runs every query outside a transaction as a live query.
func TestQueries_AgreeWithThemselves(t *testing.T) {
	c := newCampaign()
	c.phaseLength, c.maxFollowers, c.maxStatements = 100, 100, 2400
	c.run(t)
}

func TestStatements_AgreeWithMySQL_packages(t *testing.T) {
	c := newCampaign()
	c.phaseLength, c.maxFollowers, c.duration = 300, *liveFlag, *durationFlag
	c.server, c.witness = startReference(t, false), startReference(t, true)
	if c.server == nil {
		if c.witness == nil {
			t.Skip("neither MySQL nor MariaDB is installed; set KALAM_MYSQLD to the path of MySQL 8.4's mysqld")
		}
		t.Log("comparing with MariaDB, on the subset that it shares with MySQL")
		c.server, c.witness, c.maxStatements = c.witness, nil, 10_000
	}
	c.run(t)
}

// timedRounds keeps a fast machine from reaching statements that the usual run never tries. MySQL itself answers about one in
// 10,000 wrongly, and not all such faults are recognized.
const timedRounds = 24

// campaign runs rounds in parallel, and collects what they find.
type campaign struct {
	server       *referenceServer // nil for none
	witness      *referenceServer // MariaDB, which can outvote MySQL; nil for none
	seed         uint64
	phaseLength  int // in statements
	maxFollowers int

	// A campaign is limited by maxStatements or, if that is 0, by duration and timedRounds.
	maxStatements int
	duration      time.Duration
	started       time.Time

	statements, differences atomic.Int64
	broken                  atomic.Bool

	mu       sync.Mutex
	findings map[string]finding
	outcomes map[outcome]finding
}

func newCampaign() *campaign {
	return &campaign{findings: map[string]finding{}, outcomes: map[outcome]finding{}}
}

func (c *campaign) finished() bool {
	switch {
	case c.broken.Load(), c.differences.Load() >= int64(*differencesFlag):
		return true
	case c.maxStatements > 0:
		return c.statements.Load() >= int64(c.maxStatements)
	}
	return time.Since(c.started) >= c.duration
}

func (c *campaign) run(t *testing.T) {
	c.seed, c.started = testkit.Seed(t), time.Now()
	if *statementsFlag > 0 {
		c.maxStatements = *statementsFlag
	}
	runRound := func(number int) {
		if err := c.runRound(t.Context(), number); err != nil {
			c.broken.Store(true)
			t.Errorf("round %d: %v", number, err)
		}
	}
	if *roundFlag >= 0 {
		runRound(*roundFlag)
	} else {
		var rounds atomic.Int64
		var workers sync.WaitGroup
		for range runtime.GOMAXPROCS(0) + 1 { // one more, because each waits for the reference
			workers.Go(func() {
				for !c.finished() {
					number := int(rounds.Add(1) - 1)
					if c.maxStatements == 0 && number >= timedRounds {
						return
					}
					runRound(number)
				}
			})
		}
		workers.Wait()
	}
	c.summarize(t)
	t.Logf("%d statements and %d differences in %s", c.statements.Load(), c.differences.Load(), time.Since(c.started).Round(time.Second))
}
