package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

const splitSchema = `CREATE NAMESPACE app;
	CREATE TABLE app.log (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT, words TEXT, UNIQUE (n),
		FULLTEXT (words) WITH (tokenizer = 1));
	CREATE TABLE app.money (id INT PRIMARY KEY, amount INT);
	CREATE STREAM TABLE app.typing (id INT PRIMARY KEY) WITH (TTL = '1h')`

// splitLoad has owners write, read and follow their rows while shards are split. Each inserts the
// numbers from 1 on, so that anything lost or repeated shows.
type splitLoad struct {
	t       *testing.T
	engines []*engine.Engine
	owners  []engine.Identity
	written []int // by owner
	longest time.Duration
	mu      sync.Mutex // guards longest
}

func (l *splitLoad) any() *engine.Engine { return l.engines[rand.IntN(len(l.engines))] }

// run runs statements, and returns the rows of the last one.
func (l *splitLoad) run(id engine.Identity, requestID, sql string) (rows []string, err error) {
	err = l.any().Execute(l.t.Context(), id, engine.Request{SQL: sql, RequestID: requestID},
		func(res *engine.Result) error {
			for rows = nil; res.Rows != nil; {
				row, err := res.Rows.Next(l.t.Context())
				if errors.Is(err, io.EOF) {
					break
				}
				if row == nil || err != nil {
					return err
				}
				var cells []string
				for _, v := range row {
					cells = append(cells, v.Text())
				}
				rows = append(rows, strings.Join(cells, " "))
			}
			return nil
		})
	return rows, err
}

func (l *splitLoad) must(id engine.Identity, sql string) string {
	rows, err := l.run(id, "", sql)
	if err != nil {
		l.t.Errorf("%s as %s: %v", sql, id.Owner(), err)
	}
	return strings.Join(rows, ", ")
}

func (l *splitLoad) job(sql string) {
	id, _, _ := strings.Cut(l.must(root, sql), " ")
	if end := l.must(root, "WAIT FOR JOB '"+id+"'"); !strings.Contains(end, " completed ") {
		l.t.Errorf("%s: %s", sql, end)
	}
}

func (l *splitLoad) insert(i int) {
	n := l.written[i] + 1
	began := time.Now()
	_, err := l.run(l.owners[i], fmt.Sprint("insert", i, "-", n),
		fmt.Sprintf("INSERT INTO app.log (n, words) VALUES (%d, 'word%[1]d')", n))
	if err != nil {
		l.t.Errorf("insert %d as %s: %v", n, l.owners[i].Owner(), err)
		return
	}
	l.written[i] = n
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest = max(l.longest, time.Since(began))
}

func newSplitLoad(t *testing.T, engines ...*engine.Engine) *splitLoad {
	l := &splitLoad{t: t, engines: engines}
	l.must(root, splitSchema)
	for i := range 16 {
		id := engine.Identity{Caller: ident.UserID(fmt.Sprint("user", i)), Role: ident.RoleUser}
		l.must(id, "INSERT INTO app.money VALUES (1, 100); INSERT INTO app.typing VALUES (1)")
		if i%2 == 1 {
			id.Group = ident.GroupID(fmt.Sprint("room", i))
			l.must(root, fmt.Sprintf("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER '%s'; "+
				"ALTER GROUP '%[1]s' ADD MEMBER 'everywhere'", id.Group, id.Caller))
		}
		l.owners, l.written = append(l.owners, id), append(l.written, 0)
		for range 3 {
			l.insert(i)
		}
	}
	l.job("FLUSH TABLE app.log")
	return l
}

// follow reads a live query of the column n until it has had count rows, and returns them and the
// cursor.
func (l *splitLoad) follow(id engine.Identity, sub engine.Subscription, done func(rows int) bool) (
	numbers []int, cursor live.SubscribeOptions,
) {
	sub.GoesOn = true
	s, err := l.any().Subscribe(l.t.Context(), id, sub)
	if err != nil {
		l.t.Error(err)
		return nil, cursor
	}
	defer s.Close(live.Unsubscribed)
	at := func(seq clock.Seq, groups string) {
		if cursor.Groups = groups; seq > 0 {
			cursor.From = &seq
		}
	}
	testkit.Within(l.t, timelimit.Workload, "the live query has all rows", func() bool {
		msgs, _, err := s.Poll(l.t.Context(), 1000)
		for _, m := range msgs {
			switch m := m.(type) {
			case live.Batch:
				for _, r := range m.Rows {
					numbers = append(numbers, int(r[0].Int()))
				}
				if sub.Options.From == nil {
					slices.Sort(numbers) // a snapshot without ORDER BY has no order
				}
				at(m.LastSeq, m.Groups)
			case live.Changed:
				for _, r := range m.Rows {
					numbers = append(numbers, int(r[0].Int()))
				}
			case live.Resync, live.Ended:
				err = fmt.Errorf("%#v", m)
			}
		}
		if err != nil {
			l.t.Errorf("%s as %s: %v", sub.SQL, id.Owner(), err)
		}
		return err != nil || l.t.Failed() || done(len(numbers)) && len(msgs) == 0
	})
	return numbers, cursor
}

func (l *splitLoad) wantNumbers(what string, got []int, from, to int) {
	for i, n := range got {
		if n != from+i {
			l.t.Errorf("%s: %d follows %d in %v", what, n, from+i-1, got)
			return
		}
	}
	if len(got) != to-from+1 {
		l.t.Errorf("%s: %d rows, want %d to %d", what, len(got), from, to)
	}
}

// transfer moves money between two users, and checks that nobody sees half of that.
func (l *splitLoad) transfer() {
	const change = "EXECUTE AS USER 'user%d' (UPDATE app.money SET amount = amount + %d);"
	sql := "BEGIN;" + fmt.Sprintf(change, rand.IntN(16), 1) + fmt.Sprintf(change, rand.IntN(16), -1)
	if _, err := l.run(root, "", sql+"COMMIT"); err != nil && !fault.Is(err, fault.TransactionConflict) {
		l.t.Errorf("transfer: %v", err)
	}
	rows, err := l.run(root, "", "SELECT COUNT(*), SUM(amount) FROM app.*.money")
	if !store.IsMoved(err) && (err != nil || rows[0] != "16 1600") {
		l.t.Errorf("the total is %v, %v", rows, err)
	}
	if got := l.must(root, "CHECK TABLE app.money"); strings.Contains(got, string(fault.Corruption)) {
		l.t.Errorf("CHECK TABLE: %s", got)
	}
	if got := l.must(root, "SELECT COUNT(*) FROM system.groups"); got != "8" {
		l.t.Errorf("%s groups are listed", got)
	}
}

// during runs f under load, and checks the data afterwards.
func (l *splitLoad) during(f func()) {
	const own, ofGroups = "SELECT n FROM app.log", "SELECT n, _owner, id FROM app.groups.log"
	everywhere := engine.Identity{Caller: "everywhere", Role: ident.RoleUser}
	first := slices.Clone(l.written)
	total := func(written []int) (n int) {
		for i := 1; i < len(written); i += 2 {
			n += written[i]
		}
		return n
	}
	_, groupsCursor := l.follow(everywhere, engine.Subscription{SQL: ofGroups},
		func(rows int) bool { return rows == total(first) })
	cursors := make([]live.SubscribeOptions, len(l.owners))
	ctx, stop := context.WithCancel(l.t.Context())
	var writers, followers sync.WaitGroup
	ended := make(chan struct{})
	hasAll := func(want func() int) func(int) bool {
		return func(rows int) bool {
			select {
			case <-ended:
				return rows >= want()
			default:
				return false
			}
		}
	}
	for i, id := range l.owners {
		_, cursors[i] = l.follow(id, engine.Subscription{SQL: own},
			func(rows int) bool { return rows == first[i] })
		followers.Go(func() {
			got, _ := l.follow(id, engine.Subscription{SQL: own}, hasAll(func() int { return l.written[i] }))
			l.wantNumbers("live query of "+string(id.Owner()), got, 1, l.written[i])
		})
	}
	followers.Go(func() {
		got, _ := l.follow(everywhere, engine.Subscription{SQL: ofGroups},
			hasAll(func() int { return total(l.written) }))
		if len(got) != total(l.written) {
			l.t.Errorf("the live query of all groups has %d rows, want %d", len(got), total(l.written))
		}
	})
	for w := range 4 {
		writers.Go(func() {
			for i := w; ctx.Err() == nil && !l.t.Failed(); i = (i + 4) % len(l.owners) {
				l.insert(i)
				if got := l.must(l.owners[i], "SELECT MAX(n) FROM app.log"); got != fmt.Sprint(l.written[i]) {
					l.t.Errorf("%s reads %s after writing %d", l.owners[i].Owner(), got, l.written[i])
				}
			}
		})
	}
	writers.Go(func() {
		for ctx.Err() == nil && !l.t.Failed() {
			l.transfer()
		}
	})
	f()
	stop()
	writers.Wait()
	close(ended)
	followers.Wait()
	for i, id := range l.owners {
		got, _ := l.follow(id, engine.Subscription{SQL: own, Options: cursors[i]},
			func(rows int) bool { return rows >= l.written[i]-first[i] })
		l.wantNumbers("old cursor of "+string(id.Owner()), got, first[i]+1, l.written[i])
	}
	missed := total(l.written) - total(first)
	got, _ := l.follow(everywhere, engine.Subscription{SQL: ofGroups, Options: groupsCursor},
		func(rows int) bool { return rows >= missed })
	if len(got) != missed {
		l.t.Errorf("the old cursor of all groups gives %d rows, want %d", len(got), missed)
	}
	l.check()
}

func (l *splitLoad) check() {
	all := 0
	for i, id := range l.owners {
		all += l.written[i]
		// A repeated request is still recognized.
		_, err := l.run(id, fmt.Sprint("insert", i, "-", 1), "INSERT INTO app.log (n, words) VALUES (1, 'word1')")
		got := l.must(id, "SELECT COUNT(*), SUM(n = 1), (SELECT n FROM app.log WHERE "+
			"MATCH (words) AGAINST ('word2')) FROM app.log WHERE words IS NOT NULL")
		if want := fmt.Sprint(l.written[i], " 1 2"); got != want || err != nil {
			l.t.Errorf("%s has %s, want %s; %v", id.Owner(), got, want, err)
		}
	}
	for sql, want := range map[string]string{
		"SELECT COUNT(*) FROM app.*.log":    fmt.Sprint(all),
		"SELECT COUNT(*) FROM app.*.typing": "16",
	} {
		if got := l.must(root, sql); got != want {
			l.t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
	for _, table := range []string{"app.log", "app.money", "app.typing"} {
		rows, err := l.run(root, "", "CHECK TABLE "+table)
		if err != nil || slices.ContainsFunc(rows, func(r string) bool { return !strings.Contains(r, " ok") }) {
			l.t.Errorf("CHECK TABLE %s: %v, %v", table, rows, err)
		}
	}
}

func (l *splitLoad) split(want int) {
	l.job("CLUSTER SPLIT")
	got := l.must(root, "SELECT COUNT(*) FROM system.shards WHERE holds = 'users'")
	if got != fmt.Sprint(want) {
		l.t.Errorf("there are %s shards of users, want %d", got, want)
	}
}

func TestSplit_underLoad_system(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 3})
	l := newSplitLoad(t, b.DB)
	l.during(func() {
		l.split(6)
		l.job("FLUSH TABLE app.log")
		l.split(12)
	})
	t.Logf("the longest write took %s", l.longest)
	b.Close()
	b.Open()
	l.engines = []*engine.Engine{b.DB}
	l.must(root, "CREATE INDEX by_words ON app.log (words(5)); CREATE TABLE app.late (id INT PRIMARY KEY)")
	for _, id := range l.owners {
		l.must(id, "INSERT INTO app.late VALUES (1)")
	}
	l.check()
}

func testClusterSplit(t *testing.T) {
	ns := startNodes(t, 5)
	ns.untilPlaced(5)
	l := newSplitLoad(t, ns.engine(1), ns.engine(2), ns.engine(3), ns.engine(4), ns.engine(5))
	l.during(func() { l.split(6) })
	t.Logf("the longest write took %s", l.longest)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[8 ]")
	ns.stop(2)
	ns.start(2, ns.list, false)
	l.engines = []*engine.Engine{ns.engine(2)}
	l.check()
}
