// Package bench takes the headline figures of a server: how many rows clients store and read in a
// second, and how soon a subscriber hears of a change.
package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Figure is what a load came to.
type Figure struct {
	Name      string
	Clients   int
	PerSecond float64
	P50, P99  time.Duration // of one request
}

// Options say what is measured.
type Options struct {
	// New returns a client with connections of its own, as a dba.
	New  func() (*client.Client, error)
	Time time.Duration // of each load
}

// rows is how many there are for those who read.
const rows = 5000

// Run measures in a namespace of its own, which it removes, and calls report with each figure.
func Run(ctx context.Context, o Options, report func(Figure) error) (err error) {
	c, err := o.New()
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	ns := fmt.Sprintf("kalam_bench_%08x", rand.Uint32())
	// This is not interrupted, so that it is known whether there is a namespace to drop.
	if err := finish(ctx, c, "CREATE NAMESPACE "+ns); err != nil {
		return err
	}
	defer func() {
		drop := "DROP NAMESPACE IF EXISTS " + ns + " CASCADE"
		if failed := finish(ctx, c, drop); failed != nil {
			err = fault.Wrap(fault.CodeOf(failed), errors.Join(failed, err),
				"could not clean up (%s); run %s", fault.From(failed).Message, drop)
		}
	}()
	b := &bench{Options: o, table: ns + ".messages"}
	if err := b.fill(ctx, c); err != nil {
		return err
	}
	for _, l := range []struct {
		name    string
		clients int
		step    func(context.Context, *client.Client) error
	}{
		{"insert a row", 1, b.insert},
		{"insert a row", 16, b.insert},
		{"insert a row", 64, b.insert},
		{"read a row by an index", 16, b.read},
		{"read the last 50 rows", 16, b.last},
	} {
		f, err := b.load(ctx, l.clients, l.step)
		if err != nil {
			return err
		}
		f.Name = l.name
		if err := report(f); err != nil {
			return err
		}
	}
	f, err := b.live(ctx)
	if err != nil {
		return err
	}
	return report(f)
}

// finish runs a statement even if ctx has ended.
func finish(ctx context.Context, c *client.Client, sql string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	_, err := c.Query(ctx, sql)
	return err
}

type bench struct {
	Options
	table string
}

func (b *bench) fill(ctx context.Context, c *client.Client) error {
	for _, sql := range []string{
		"CREATE TABLE " + b.table + " (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT, text TEXT)",
		"CREATE INDEX by_n ON " + b.table + " (n)",
	} {
		if _, err := c.Query(ctx, sql); err != nil {
			return err
		}
	}
	for n := 0; n < rows; n += 500 {
		all := make([]client.Statement, 500)
		for i := range all {
			all[i] = client.Statement{SQL: "INSERT INTO " + b.table + " (n, text) VALUES ($1, $2)",
				Params: []any{n + i, text}}
		}
		for part := range slices.Chunk(all, 50) { // a request has up to 64
			if _, err := c.Transaction(ctx, part...); err != nil {
				return err
			}
		}
	}
	return nil
}

// text is as long as a message of a chat.
const text = "Shall we meet at seven in front of the station? I'll bring the tickets."

func (b *bench) insert(ctx context.Context, c *client.Client) error {
	_, err := c.Query(ctx, "INSERT INTO "+b.table+" (n, text) VALUES (-1, $1)", text)
	return err
}

func (b *bench) read(ctx context.Context, c *client.Client) error {
	res, err := c.Query(ctx, "SELECT * FROM "+b.table+" WHERE n = $1", rand.N(rows))
	if err == nil && len(res.Rows) != 1 {
		err = fmt.Errorf("expected 1 row, but the query returned %d", len(res.Rows))
	}
	return err
}

func (b *bench) last(ctx context.Context, c *client.Client) error {
	_, err := c.Query(ctx, "SELECT * FROM "+b.table+" ORDER BY id DESC LIMIT 50")
	return err
}

// load has so many clients do step again and again.
func (b *bench) load(ctx context.Context, clients int,
	step func(context.Context, *client.Client) error,
) (Figure, error) {
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex
		took []time.Duration
		errs []error
	)
	all := make([]*client.Client, clients)
	for i := range all {
		c, err := b.New()
		if err == nil {
			defer c.Close()    // it has no subscriptions
			err = step(ctx, c) // connects it
		}
		if err != nil {
			return Figure{}, err
		}
		all[i] = c
	}
	began := time.Now()
	for _, c := range all {
		wg.Go(func() {
			own, err := repeat(began.Add(b.Time), func() error { return step(ctx, c) })
			mu.Lock()
			defer mu.Unlock()
			took, errs = append(took, own...), append(errs, err)
		})
	}
	wg.Wait()
	return figure(clients, took, time.Since(began)), errors.Join(errs...)
}

func repeat(until time.Time, step func() error) (took []time.Duration, err error) {
	for now := time.Now(); now.Before(until); {
		if err := step(); err != nil {
			return nil, err
		}
		next := time.Now()
		took, now = append(took, next.Sub(now)), next
	}
	return took, nil
}

func figure(clients int, took []time.Duration, in time.Duration) Figure {
	f := Figure{Clients: clients, PerSecond: float64(len(took)) / in.Seconds()}
	if slices.Sort(took); len(took) > 0 {
		f.P50, f.P99 = took[len(took)/2], took[len(took)*99/100]
	}
	return f
}

// live has one client hear of what another inserts.
func (b *bench) live(ctx context.Context) (Figure, error) {
	c, err := b.New()
	if err != nil {
		return Figure{}, err
	}
	defer c.Close() // its subscription is closed before
	s, err := c.Subscribe(ctx, "SELECT id FROM "+b.table+" WHERE n = -2", client.SubscribeOptions{})
	if err != nil {
		return Figure{}, err
	}
	defer s.Close()
	for ready := false; !ready; {
		e, err := s.Next(ctx)
		if err != nil {
			return Figure{}, err
		}
		ready = e.Ready
	}
	began := time.Now()
	took, err := repeat(began.Add(b.Time), func() error {
		if _, err := c.Query(ctx, "INSERT INTO "+b.table+" (n, text) VALUES (-2, $1)", text); err != nil {
			return err
		}
		_, err := s.Next(ctx)
		return err
	})
	f := figure(1, took, time.Since(began))
	f.Name = "insert and deliver to a subscriber"
	return f, err
}
