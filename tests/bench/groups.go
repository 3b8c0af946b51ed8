package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// Sizes of groups.
const (
	inboxGroups   = 200
	inboxMessages = 100 // of each
	fewMembers    = 3
	manyMembers   = 10_000
)

const createTalk = "CREATE USER TABLE bench.talk (id BIGINT PRIMARY KEY, sent BIGINT, body TEXT)"

// createGroup returns the statements that make a group with some members.
func createGroup(id, member string, members int) []string {
	all := []string{"CREATE GROUP '" + id + "'"}
	for i := range members {
		all = append(all, fmt.Sprintf("ALTER GROUP '%s' ADD MEMBER '%s%d'", id, member, i))
	}
	return all
}

// insertInto returns the request that inserts a message into a group.
func insertInto(group string, n int, sent time.Time) []byte {
	return fmt.Appendf(nil, `{"sql":"INSERT INTO bench.\"%s\".talk (id, sent, body) `+
		`VALUES ($1, $2, $3)","params":[%d,%d,%q]}`, group, n, sent.UnixNano(), content)
}

// room measures how long a message in a group takes to its members, who are all connected.
func (b *bench) room(ctx context.Context) error {
	load := results.Group
	setUp := append([]string{createTalk}, createGroup("room", "member", load.Subscribers)...)
	write := func(s *server) (int, error) {
		n, err := s.sendAtRate(ctx, b.duration, load.PerSecond, func(n int, due time.Time) []byte {
			return insertInto("room", n, due)
		})
		return n * load.Subscribers, err
	}
	return b.toldTo(ctx, setUp, crowdSpec{User: "member%d", Sockets: load.Subscribers, Each: 1,
		SQL: `SELECT * FROM bench."room".talk`}, write, load.Name(),
		"from when an INSERT into a group was due until a member has it; all members subscribe")
}

// groups measures inserts into a group of few members and of many, and a SELECT over all groups
// of a user.
func (b *bench) groups(ctx context.Context) (err error) {
	setUp := slices.Concat([]string{createTalk}, createGroup("few", "few", fewMembers),
		createGroup("many", "many", manyMembers))
	s, err := b.setUp(ctx, setUp)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := b.insertsInGroups(ctx, s); err != nil {
		return err
	}
	for g := range inboxGroups {
		sql := fmt.Sprintf(`INSERT INTO bench."inbox%d".talk (id, sent, body) VALUES `, g)
		for i := range inboxMessages {
			if i > 0 {
				sql += ", "
			}
			sql += fmt.Sprintf("(%d, 0, '%s')", i, content)
		}
		for _, sql := range append(createGroup(fmt.Sprintf("inbox%d", g), "reader", 1), sql) {
			if _, err := s.root().SQL(ctx, sql); err != nil {
				return err
			}
		}
	}
	const rounds = 101
	var took []time.Duration
	for range rounds {
		from := time.Now()
		r, err := s.root().WithUser("reader0").SQL(ctx,
			"SELECT _owner, MAX(id), COUNT(*) FROM bench.groups.talk GROUP BY _owner")
		if err != nil {
			return err
		}
		if len(r.Rows) != inboxGroups {
			return fmt.Errorf("%d groups were found, not %d", len(r.Rows), inboxGroups)
		}
		took = append(took, time.Since(from))
	}
	slices.Sort(took)
	return b.report(Figure{Name: "inbox", Value: millis(took[rounds/2]), Unit: "ms", Clients: 1,
		Durability: "none", Conditions: fmt.Sprintf("last key and number of messages of each of %d "+
			"groups of %d, median of %d", inboxGroups, inboxMessages, rounds)})
}

// insertsInGroups inserts into two groups in turn, so that what else the machine does is the same
// for both.
func (b *bench) insertsInGroups(ctx context.Context, s *server) error {
	const turns = 10
	names, members := []string{"few", "many"}, []int{fewMembers, manyMembers}
	used, inserts := make([]time.Duration, len(names)), make([]int, len(names))
	for range turns {
		for i, g := range names {
			before, err := cpuOf(s.PID())
			if err != nil {
				return err
			}
			n, err := s.pace(ctx, b.duration/turns, 1000, func(n int) []byte {
				return insertInto(g, inserts[i]+n, time.Now())
			})
			if err != nil {
				return err
			}
			after, err := cpuOf(s.PID())
			if err != nil {
				return err
			}
			used[i], inserts[i] = used[i]+after.since(before).server, inserts[i]+n
		}
	}
	for i, n := range members {
		err := b.report(Figure{Name: "group_insert_cpu_server", Unit: "µs each", Durability: "sync",
			Value: used[i].Seconds() * 1e6 / float64(inserts[i]), Clients: 1,
			Conditions: fmt.Sprintf("INSERT into a group of %d members, who are not connected", n)})
		if err != nil {
			return err
		}
	}
	return nil
}
