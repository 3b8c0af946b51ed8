package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Sizes of the part calls.
const (
	fewCalls       = 10
	manyCalls      = 2000 // also the number of conversations
	threadMessages = 64   // of each conversation at the start: more than a live call stores
	callsPerSecond = 200
)

var supportSchema = []string{
	"CREATE USER TABLE bench.conversations (id BIGINT PRIMARY KEY, customer TEXT NOT NULL, " +
		"active BIGINT) WITH (OWNERS = 'groups')",
	"CREATE USER TABLE bench.messages (id BIGINT PRIMARY KEY, conversation BIGINT NOT NULL, " +
		"internal BOOLEAN NOT NULL DEFAULT FALSE, text TEXT) WITH (OWNERS = 'groups')",
	"CREATE INDEX by_conversation ON bench.messages (conversation, id)",
	`CREATE PROCEDURE bench.thread(company TEXT, conversation_id BIGINT) DO (
		SELECT m.id, m.text FROM @group(company).messages m
		JOIN @group(company).conversations c ON c.id = m.conversation
		WHERE c.id = conversation_id AND c.customer = CURRENT_USER() AND NOT m.internal
		ORDER BY m.id DESC LIMIT 50)`,
	"GRANT EXECUTE ON PROCEDURE bench.thread TO user",
	`CREATE PROCEDURE bench.send(company TEXT, message_id BIGINT, conversation_id BIGINT, body TEXT)
		DO (INSERT INTO @group(company).messages (id, conversation, text)
			VALUES (message_id, conversation_id, body);
		UPDATE @group(company).conversations SET active = message_id WHERE id = conversation_id)`,
	"CREATE GROUP 'company'",
}

// supportDesk is a server with one company, some of whose customers have their conversation open.
type supportDesk struct {
	server    *server
	customers *crowd
	open      int
	sent      int
	used      time.Duration // by the server, for those messages
}

// calls compares what a message costs while few and many live calls are open. Two servers with the
// same rows take turns, so that other work on the machine affects both alike.
func (b *bench) calls(ctx context.Context) (err error) {
	const turns = 10
	desks := []*supportDesk{{open: fewCalls}, {open: manyCalls}}
	for _, d := range desks {
		if d.server, err = b.setUp(ctx, supportRows()); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, d.customers.close(), d.server.close()) }()
		d.customers, err = d.server.crowd(ctx, crowdSpec{User: "customer%d", Sockets: d.open, Each: 1,
			SQL: "CALL bench.thread('company', %d)"})
		if err != nil {
			return err
		}
		if _, err := d.customers.do(cmdOpen); err != nil {
			return err
		}
	}
	if err := retry.Sleep(ctx, 3*time.Second); err != nil { // until the servers are idle
		return err
	}
	for range turns {
		for _, d := range desks {
			if err := d.send(ctx, b.duration/turns); err != nil {
				return err
			}
		}
	}
	var each []float64
	for i, d := range desks {
		each = append(each, d.used.Seconds()*1e6/float64(d.sent))
		err := b.report(Figure{Name: "live_call_cpu_server", Value: each[i], Unit: "µs each",
			Durability: "sync", Clients: d.open, Conditions: "a message that also updates its " +
				"conversation, and its delivery; the open conversations get one in turn"})
		if err != nil {
			return err
		}
	}
	return b.report(Figure{Name: "live_call_cpu_ratio", Value: each[1] / each[0], Unit: "times",
		Durability: "sync", Clients: manyCalls,
		Conditions: fmt.Sprintf("with %d open conversations, divided by %d", manyCalls, fewCalls)})
}

// supportRows returns the statements that create the schema and fill it.
func supportRows() []string {
	insert := func(table string, row func(conversation int) string) string {
		rows := make([]string, manyCalls)
		for c := range rows {
			rows[c] = row(c)
		}
		return `INSERT INTO bench."company".` + table + " VALUES " + strings.Join(rows, ", ")
	}
	statements := []string{insert("conversations", func(c int) string {
		return fmt.Sprintf("(%d, 'customer%[1]d', 0)", c)
	})}
	for m := range threadMessages {
		statements = append(statements, insert("messages", func(c int) string {
			return fmt.Sprintf("(%d, %d, FALSE, 'an earlier message')", m*manyCalls+c, c)
		}))
	}
	return slices.Concat(supportSchema, statements)
}

// send writes messages for a time, and waits until the customers have them.
func (d *supportDesk) send(ctx context.Context, duration time.Duration) error {
	before, err := cpuOf(d.server.PID())
	if err != nil {
		return err
	}
	n, err := d.server.pace(ctx, duration, callsPerSecond, func(n int) []byte {
		return fmt.Appendf(nil, `{"sql":"CALL bench.send('company', $1, $2, $3)","params":[%d,%d,%q]}`,
			threadMessages*manyCalls+d.sent+n, (d.sent+n)%d.open, content)
	})
	if err != nil {
		return err
	}
	// Each message enters its conversation's window, and pushes the oldest one out.
	for missing, deadline := 2*n, time.Now().Add(maxLag); missing != 0; {
		if time.Now().After(deadline) {
			return fmt.Errorf("%d changes instead of %d had arrived %v after the load; "+
				"if the machine is busy, measure again when it is idle", 2*n-missing, 2*n, maxLag)
		}
		a, err := d.customers.do(cmdTold)
		if err := errors.Join(err, retry.Sleep(ctx, time.Millisecond)); err != nil {
			return err
		}
		missing -= a.Told
	}
	after, err := cpuOf(d.server.PID())
	d.sent, d.used = d.sent+n, d.used+after.since(before).server
	return err
}
