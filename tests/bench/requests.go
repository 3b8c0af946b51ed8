package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// The rows that reads are measured on. Each user has ids from 0, in rooms that take turns.
const (
	readers     = 16
	roomCount   = 4
	rowsPerUser = 10_000
)

// requestRounds is how often each peer takes its turn, because a machine's speed drifts.
const requestRounds = 5

// request is a statement that clients send again and again.
type request struct {
	name    string
	clients int
	user    string // with a client's number appended; empty if the table has one owner
	// sql is for KalamDB. shared is for the other databases, where all users have one table and
	// the user is the first parameter.
	sql, shared string
	params      func() []any
	rows        int                      // returned; 0 for an insert
	withRoom    bool                     // a third column follows id and content
	id          func(user string) string // returns the stock client's next request id; may be nil
	warmUp      time.Duration            // of each peer
}

func simpleRequests() []request {
	var (
		requests []request
		lastID   atomic.Int64
	)
	for _, clients := range []int{1, 16, 64} {
		requests = append(requests, request{name: "insert", clients: clients, user: "writer",
			sql:    "INSERT INTO bench.written (id, room, content) VALUES (?, ?, ?)",
			shared: "INSERT INTO bench.written (user_id, id, room, content) VALUES (?, ?, ?, ?)",
			params: func() []any { return []any{lastID.Add(1), rand.IntN(roomCount), content} }})
	}
	const last50 = "room = ? ORDER BY id DESC LIMIT 50"
	return append(requests,
		request{name: "select_by_key", clients: readers, user: "reader", rows: 1,
			sql:    "SELECT id, content FROM bench.messages WHERE id = ?",
			shared: "SELECT id, content FROM bench.messages WHERE user_id = ? AND id = ?",
			params: func() []any { return []any{rand.IntN(rowsPerUser)} }},
		request{name: "last_50", clients: readers, user: "reader", rows: 50,
			sql:    "SELECT id, content FROM bench.messages WHERE " + last50,
			shared: "SELECT id, content FROM bench.messages WHERE user_id = ? AND " + last50,
			params: func() []any { return []any{rand.IntN(roomCount)} }})
}

// check compares the number of rows that a client has decoded with r.rows.
func (r *request) check(rows int) error {
	if rows != r.rows {
		return fmt.Errorf("%d rows instead of %d", rows, r.rows)
	}
	return nil
}

// driverRows are the rows of pgx or database/sql.
type driverRows interface {
	Next() bool
	Scan(...any) error
	Err() error
}

// scan decodes and counts rows.
func (r *request) scan(rows driverRows) error {
	var (
		count int
		id    int64
		text  string
	)
	values := []any{&id, &text}
	if r.withRoom {
		values = append(values, new(string))
	}
	for ; rows.Next(); count++ {
		if err := rows.Scan(values...); err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	return r.check(count)
}

// fillMessages calls insert with the rows of each reader, as a VALUES list of id, room and content.
// With shared, each row begins with its user.
func fillMessages(shared bool, insert func(user, values string) error) error {
	const batch = 500
	for i := range readers {
		user, prefix := reader(i), ""
		if shared {
			prefix = "'" + user + "', "
		}
		for from := 0; from < rowsPerUser; from += batch {
			var rows []string
			for id := from; id < from+batch; id++ {
				rows = append(rows, fmt.Sprintf("(%s%d, %d, '%s')", prefix, id, id%roomCount, content))
			}
			if err := insert(user, strings.Join(rows, ", ")); err != nil {
				return err
			}
		}
	}
	return nil
}

// sharedTables has the schema for PostgreSQL and MariaDB.
func sharedTables() []string {
	statements := []string{"CREATE SCHEMA bench"}
	for _, table := range []string{"written", "messages"} {
		statements = append(statements, "CREATE TABLE bench."+table+" (user_id VARCHAR(100), "+
			"id BIGINT, room BIGINT NOT NULL, content TEXT NOT NULL, PRIMARY KEY (user_id, id))",
			"CREATE INDEX "+table+"_by_room ON bench."+table+" (user_id, room, id)")
	}
	return statements
}

// peer is a running database with one kind of client. Each client decodes every value that it
// receives. It has its own connection, except that our Go clients share one by default.
type peer struct {
	prefix     string // of its figures' names
	conditions string
	pid        int
	connect    func(ctx context.Context, r *request, user string) (client, error)
}

// requests measures the simplest requests on KalamDB, and on the other databases that are
// installed.
func (b *bench) requests(ctx context.Context) (err error) {
	var peers []peer
	for _, start := range []func(context.Context) ([]peer, func() error, error){
		b.kalamdbPeers, b.postgresPeers, b.mariadbPeers,
	} {
		started, stop, startErr := start(ctx)
		if stop != nil {
			defer func() { err = errors.Join(err, stop()) }()
		}
		if startErr != nil {
			return startErr
		}
		peers = append(peers, started...)
	}
	for _, r := range simpleRequests() {
		if !b.loads.MatchString(r.name) {
			continue
		}
		if err := b.comparePeers(ctx, &r, peers); err != nil {
			return err
		}
	}
	return nil
}

// comparePeers keeps its connections for all rounds, because a new process of PostgreSQL must first
// map the shared buffers.
func (b *bench) comparePeers(ctx context.Context, r *request, peers []peer) error {
	clients, totals := make([][]client, len(peers)), make([]outcome, len(peers))
	for i, p := range peers {
		for n := range r.clients {
			c, err := p.connect(ctx, r, fmt.Sprint(r.user, n))
			if err != nil {
				return err
			}
			defer c.close()
			clients[i] = append(clients[i], client{step: c.step})
		}
	}
	for round := range 1 + requestRounds {
		for i, p := range peers {
			d := b.duration / requestRounds
			if round == 0 {
				d = r.warmUp
			}
			o, err := drive(ctx, p.pid, r.clients, d,
				func(n int) (client, error) { return clients[i][n], nil })
			if err != nil {
				return fmt.Errorf("%s%s: %w", p.prefix, r.name, err)
			}
			if round > 0 {
				totals[i].addRound(o)
			}
		}
	}
	durability := "none"
	if r.rows == 0 {
		durability = "sync"
	}
	for i, p := range peers {
		slices.Sort(totals[i].latencies)
		err := b.reportLoad(Figure{Name: p.prefix + r.name, Durability: durability,
			Clients: r.clients, Conditions: p.conditions}, totals[i])
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *outcome) addRound(round outcome) {
	o.perSecond += round.perSecond / requestRounds
	o.latencies = append(o.latencies, round.latencies...)
	o.cpu = usage{o.cpu.server + round.cpu.server, o.cpu.client + round.cpu.client}
}
