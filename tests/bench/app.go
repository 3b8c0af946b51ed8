package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

const appUser = "app_user"

// appBench has the same rows in KalamDB and in MariaDB.
type appBench struct {
	*bench
	threads int
	own     *server
	wire    *blackbox.Wire
	other   *mariadb.Server
	conn    *sql.Conn
	posts   int // inserted under live queries
}

// app measures the server's processor time for an app's statements, beside MariaDB's, and for an
// insert under live queries. It does so with hot rows, then with cold rows.
func (b *bench) app(ctx context.Context) error {
	for _, tier := range []string{"hot", "cold"} {
		a := &appBench{bench: b, threads: max(b.messages/postsPerThread, 1)}
		err := a.run(ctx, tier)
		if errors.Is(err, mariadb.ErrMissing) {
			fmt.Fprintln(b.notes, "skipped: an app's statements: MariaDB is not installed")
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *appBench) run(ctx context.Context, tier string) (err error) {
	a.other, err = mariadb.Start(ctx, nil,
		[]string{"--character-set-server=utf8mb4", "--collation-server=utf8mb4_nopad_bin"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.other.Close()) }()
	db, err := a.other.Open("")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if a.conn, err = db.Conn(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.conn.Close()) }()
	a.own, err = a.setUp(ctx, nil, "KALAMDB_FLUSH_ROWS=0", "KALAMDB_FLUSH_INTERVAL=0")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.own.close()) }()
	if a.wire, err = a.own.dial(appUser); err != nil {
		return err
	}
	defer a.wire.Close()
	if err := a.fill(ctx, tier); err != nil {
		return err
	}
	if err := a.compare(ctx, tier); err != nil {
		return err
	}
	if err := a.insertUnder(ctx, tier, "thread_list", threadList); err != nil {
		return err
	}
	return a.insertUnder(ctx, tier, "unread_counts", unreadCounts)
}

func (a *appBench) fill(ctx context.Context, tier string) error {
	root := a.own.root()
	root.Namespace = "bench"
	for _, statement := range appSchema {
		if _, err := root.SQL(ctx, statement); err != nil {
			return err
		}
	}
	inserts := appRows(a.threads)
	for _, statement := range inserts {
		if _, err := a.askOwn(statement); err != nil {
			return err
		}
	}
	for _, statement := range slices.Concat([]string{"CREATE DATABASE bench", "USE bench"}, appSchema,
		inserts, []string{"ANALYZE TABLE " + strings.Join(appTables, ", ")}) {
		if _, err := a.askOther(ctx, statement); err != nil {
			return err
		}
	}
	if tier == "cold" {
		for _, table := range appTables {
			if _, err := a.own.job(ctx, "FLUSH TABLE bench."+table); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *appBench) askOwn(statement string) ([]byte, error) {
	body, err := json.Marshal(map[string]string{"sql": statement, "namespace_id": "bench"})
	if err != nil {
		return nil, err
	}
	return a.wire.Do(body)
}

func (a *appBench) askOther(ctx context.Context, statement string) (count int, err error) {
	rows, err := a.conn.QueryContext(ctx, statement)
	if err != nil {
		return 0, err
	}
	for rows.Next() {
		count++
	}
	return count, errors.Join(rows.Err(), rows.Close())
}

// cost repeats step for a tenth of the duration, and returns the milliseconds of processor time
// that process pid used for one step.
func (a *appBench) cost(pid int, step func(n int) error) (float64, error) {
	before, err := cpuOf(pid)
	if err != nil {
		return 0, err
	}
	for n := 0; ; {
		for end := time.Now().Add(a.duration / 10); time.Now().Before(end); n++ {
			if err := step(n); err != nil {
				return 0, err
			}
		}
		after, err := cpuOf(pid)
		if err != nil {
			return 0, err
		}
		if after.server == 0 {
			return 0, errors.New("this system doesn't report a process's processor time")
		}
		if used := after.since(before).server; used >= 20*tick { // fewer would be too imprecise
			return millis(used) / float64(n), nil
		}
	}
}

func (a *appBench) instance(statement string, n int) string {
	const prime = 7919 // scatters the rows
	post := n * prime % (a.threads * postsPerThread)
	return strings.NewReplacer("{thread}", strconv.Itoa(post/postsPerThread),
		"{post}", strconv.Itoa(post), "{n}", strconv.Itoa(n)).Replace(statement)
}

// warmUp runs a statement on both servers, and checks that a read returns as many rows on each.
func (a *appBench) warmUp(ctx context.Context, statement string) error {
	want, err := a.askOther(ctx, statement)
	if err != nil {
		return err
	}
	answer, err := a.askOwn(statement)
	if err == nil && want > 0 && !strings.Contains(string(answer), string(blackbox.RowCount(want))) {
		return fmt.Errorf("MariaDB returns %d rows, and KalamDB does not", want)
	}
	return err
}

func (a *appBench) compare(ctx context.Context, tier string) error {
	logs, worst, count := 0.0, 0.0, 0
	for _, s := range appStatements {
		if !a.loads.MatchString(s.name) {
			continue
		}
		if err := a.warmUp(ctx, a.instance(s.sql, 1)); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		own, ownErr := a.cost(a.own.PID(), func(n int) error {
			_, err := a.askOwn(a.instance(s.sql, n))
			return err
		})
		other, otherErr := a.cost(a.other.PID(), func(n int) error {
			_, err := a.askOther(ctx, a.instance(s.sql, n))
			return err
		})
		if err := errors.Join(ownErr, otherErr); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		logs, worst, count = logs+math.Log(own/other), max(worst, own/other), count+1
		err := a.figure(tier, s.name, own/other, "times MariaDB",
			fmt.Sprintf("%.3f ms against %.3f ms", own, other))
		if err != nil {
			return err
		}
	}
	if count == 0 {
		return nil
	}
	return a.figure(tier, "mean", math.Exp(logs/float64(count)), "times MariaDB",
		fmt.Sprintf("geometric mean of %d statements, of which the worst has %.2f", count, worst))
}

func (a *appBench) figure(tier, name string, value float64, unit, conditions string) error {
	return a.report(Figure{Name: "sql_" + tier + "_" + name, Value: value, Unit: unit, Clients: 1,
		Durability: "sync", Conditions: fmt.Sprintf("%s; server processor time, %d messages",
			conditions, a.threads*postsPerThread)})
}

// insertUnder measures an insert that changes the result of a live query, including the delivery
// of that change.
func (a *appBench) insertUnder(ctx context.Context, tier, name, query string) (err error) {
	const liveRows = 10_000 // the server's limit for a result
	if !a.loads.MatchString("live_"+name) || query == unreadCounts && a.threads > liveRows {
		return nil
	}
	client := blackbox.Client{URL: a.own.URL, Authorization: blackbox.Bearer(appUser, time.Now())}
	socket, err := blackbox.Dial(ctx, a.own.URL, client.Header())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, socket.Close()) }()
	await := func(done func(*blackbox.Message) bool) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for {
			m, err := socket.Read(ctx)
			switch {
			case err != nil:
				return err
			case m.Type == "error":
				return fmt.Errorf("live query %s: %s", name, m.Raw)
			case done(m):
				return nil
			}
		}
	}
	query = strings.ReplaceAll(query, " posts ", " bench.posts ")
	query = strings.ReplaceAll(query, " threads ", " bench.threads ")
	err = socket.Send(map[string]any{"type": "subscribe",
		"subscription": map[string]any{"id": name, "sql": query,
			"options": map[string]any{"batch_size": liveRows}}})
	if err != nil {
		return err
	}
	err = await(func(m *blackbox.Message) bool {
		return m.BatchControl != nil && m.BatchControl.Status == "ready"
	})
	if err != nil {
		return err
	}
	cost, err := a.cost(a.own.PID(), func(int) error {
		a.posts++
		_, err := a.askOwn(fmt.Sprintf("INSERT INTO posts (id, thread, author, body, words, sent) "+
			"VALUES (%d, %d, 'user', 'post %[1]d', 2, NOW())",
			a.threads*postsPerThread+a.posts, a.threads-1))
		if err != nil {
			return err
		}
		return await(func(m *blackbox.Message) bool { return m.Commit })
	})
	if err != nil {
		return err
	}
	return a.figure(tier, "live_"+name, cost, "ms", "one insert, and the change that it causes")
}
