package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

func setAlice(role string) string { return "ALTER GROUP 'room' SET MEMBER 'alice' ROLE " + role }

// resumeFrom subscribes with a cursor. It returns all delivered values, and whether a snapshot came.
func (b *bench) resumeFrom(sql string, from clock.Seq, policy live.Policy) (text string, resync bool) {
	b.T.Helper()
	sub, err := b.DB.Subscribe(b.T.Context(), alice,
		engine.Subscription{SQL: sql, Options: live.SubscribeOptions{From: &from, Policy: policy}})
	if err != nil {
		b.T.Fatalf("%s: %v", sql, err)
	}
	defer sub.Close(live.Unsubscribed)
	for more := true; more; {
		var msgs []live.Message
		if msgs, more, err = sub.Poll(b.T.Context(), 100); err != nil {
			b.T.Fatalf("%s: %v", sql, err)
		}
		for _, m := range msgs {
			switch m := m.(type) {
			case live.Batch:
				text += fmt.Sprint(texts(m.Rows))
			case live.Changed:
				text += fmt.Sprint(texts(m.Rows), texts(m.Old))
			case live.Resync:
				resync = true
			case live.Ended:
				b.T.Fatalf("%s ended: %+v", sql, m)
			}
		}
	}
	return text, resync
}

func TestEngine_resumeNeedsRightsSinceTheCursor(t *testing.T) {
	t.Parallel()
	const (
		hideFromReaders = "REVOKE SELECT ON chat.posts FROM reader; "
		revoke          = "REVOKE SELECT ON chat.posts FROM user, writer"
		grant           = "GRANT SELECT ON chat.posts TO user, writer"
		leave           = "ALTER GROUP 'room' DROP MEMBER 'alice'"
		join            = "ALTER GROUP 'room' ADD MEMBER 'alice'"
	)
	// The cursor is taken after first. The secrets are written and removed between second and third.
	for name, c := range map[string]struct {
		owner, first, second, third string
		resumes                     bool
	}{
		"a promotion":           {first: hideFromReaders + setAlice("reader"), third: setAlice("writer")},
		"a demotion in between": {first: hideFromReaders, second: setAlice("reader"), third: setAlice("writer")},
		"a later grant":         {first: revoke, third: grant},
		"a revoke in between":   {second: revoke, third: grant + "; ALTER TABLE chat.posts SET (COMMENT = 'x')"},
		"a grant to a past role": {first: hideFromReaders + setAlice("reader"),
			third: setAlice("writer") + "; GRANT SELECT ON chat.posts TO reader"},
		"a grant on own rows": {owner: "alice", first: revoke, third: grant},
		"a later join":        {first: leave, third: join},
		"a return":            {second: leave, third: join},

		"no change":               {first: hideFromReaders, resumes: true},
		"an earlier grant":        {first: revoke + "; " + grant, resumes: true},
		"a role that reads too":   {first: hideFromReaders, third: setAlice("admin"), resumes: true},
		"a grant to another role": {first: hideFromReaders, third: "GRANT SELECT ON chat.posts TO reader", resumes: true},
		"a new policy":            {third: "CREATE POLICY small ON chat.posts CHECK (id < 100)", resumes: true},
	} {
		t.Run(name, func(t *testing.T) {
			b, posts := postsBench(t, ""), "chat.room.posts"
			if c.owner != "" {
				posts = "chat." + c.owner + ".posts"
			}
			run := func(sql string) {
				if sql != "" {
					b.Run(root, strings.ReplaceAll(sql, "@", posts))
				}
			}
			run(c.first)
			run("INSERT INTO @ (id, body) VALUES (10, 'secret'), (11, 'secret')")
			before := b.view(root, "SELECT id FROM "+posts, false)
			before.drain()
			run(c.second)
			run(`INSERT INTO @ (id, body) VALUES (12, 'secret'); DELETE FROM @ WHERE id IN (10, 12);
				UPDATE @ SET body = 'edited' WHERE id = 11`)
			run(c.third)
			for sql, replays := range map[string]bool{
				"SELECT id, body FROM @": true,
				"SELECT id, body, (SELECT COUNT(*) FROM @ r WHERE r.thread = p.id) FROM @ p": true,
				"SELECT id, body FROM @ ORDER BY id DESC LIMIT 5":                            false,
				"SELECT body, COUNT(*) FROM @ GROUP BY body":                                 false,
			} {
				if c.resumes && strings.Contains(c.third, " ON chat.posts") && strings.Contains(sql, "(SELECT") {
					continue // a computed result may get a snapshot after any change to its table's definition
				}
				for _, policy := range []live.Policy{live.Replay, live.Conflate} {
					got, resync := b.resumeFrom(strings.ReplaceAll(sql, "@", posts), before.cursor, policy)
					if resync == (c.resumes && replays) || !strings.Contains(got, "edited") ||
						resync && strings.Contains(got, "secret") {
						t.Errorf("%s: got %s, with a snapshot: %v", sql, got, resync)
					}
				}
			}
		})
	}
}

// The snapshot's cursor is the last seq of a shard, which may not have changed since the GRANT.
func TestEngine_resumesRightAfterAGrant(t *testing.T) {
	t.Parallel()
	b := postsBench(t, "")
	b.Run(root, "REVOKE ALL ON chat.posts FROM user, writer; GRANT SELECT ON chat.posts TO user, writer")
	for _, sql := range []string{"SELECT id FROM chat.posts", "SELECT id FROM chat.room.posts"} {
		v := b.view(alice, sql, false)
		v.check()
		v.reconnect()
		if v.check(); v.resyncs != nil {
			t.Errorf("%s got the resyncs %v", sql, v.resyncs)
		}
	}
}

func TestEngine_forbiddenCursorEvaluatesNoPastRow(t *testing.T) {
	t.Parallel()
	b := postsBench(t, "")
	b.Run(root, "ALTER GROUP 'room' DROP MEMBER 'alice'")
	before := b.view(root, "SELECT id FROM chat.room.posts", false)
	before.drain()
	b.Run(root, `INSERT INTO chat.room.posts (id, thread) VALUES (10, 4711); DELETE FROM chat.room.posts WHERE id = 10;
		ALTER GROUP 'room' ADD MEMBER 'alice'`)
	v := &viewer{bench: b, who: alice, ordered: true,
		sql: "SELECT id FROM chat.room.posts WHERE thread + 9223372036854775000 > 0 ORDER BY id LIMIT 5"}
	v.open(live.SubscribeOptions{From: &before.cursor}, nil)
	if v.drain(); !slices.Equal(v.resyncs, []live.ResyncReason{live.CursorUnknown}) {
		t.Errorf("got the resyncs %v", v.resyncs)
	}
}

func TestEngine_inboxResumeNeedsRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxBench(t, live.Options{})
		b.Run(root, `REVOKE SELECT ON chat.m FROM reader;
			CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'; INSERT INTO chat.room.m (body) VALUES ('hello')`)
		in := b.inbox(alice, inboxSQL, live.SubscribeOptions{})
		in.shows(0, "hello")
		in.sub.Close(live.Unsubscribed)
		b.Run(root, setAlice("reader")+`; INSERT INTO chat.room.m (body) VALUES ('secret');
			UPDATE chat.room.m SET body = 'edited' WHERE body = 'secret'; `+setAlice("writer"))
		in.reconnect()
		if in.shows(0, "edited hello"); in.leaves != 1 {
			t.Errorf("the group's rows were replaced %d times, want once", in.leaves)
		}
	})
}

func TestStream_resumeHidesRowsThatExpiredBeforeJoining(t *testing.T) {
	t.Parallel()
	s := newStreams(t, "", engine.Memory)
	const sql = "SELECT room, who FROM chat.room.typing"
	s.Run(root, "CREATE GROUP 'room'")
	watcher := s.view(root, sql, false)
	watcher.drain()
	s.Run(root, "INSERT INTO chat.room.typing VALUES (1, 'secret')")
	s.pass(11 * time.Second)
	s.Run(root, "ALTER GROUP 'room' ADD MEMBER 'alice'; INSERT INTO chat.room.typing VALUES (2, 'hello')")
	watcher.drain()
	s.evict()
	if got, _ := s.resumeFrom(sql, watcher.cursor, live.Replay); strings.Contains(got, "secret") {
		t.Errorf("the new member got %s", got)
	}
}

// testClusterResumeNeedsRights resumes through each node, where only one has the group's shard.
func testClusterResumeNeedsRights(t *testing.T) {
	ns := withPeople(t, 1, nil)
	const sql = "SELECT id, v FROM app.room.t"
	for _, sql := range []string{"CREATE GROUP 'room'", "ALTER GROUP 'room' ADD MEMBER 'u0'",
		"ALTER GROUP 'room' ADD MEMBER 'u1' ROLE reader", "ALTER GROUP 'room' ADD MEMBER 'u2' ROLE admin",
		"REVOKE SELECT ON app.t FROM reader, writer", "INSERT INTO app.room.t VALUES (1, 0, 'secret')"} {
		ns.must(1, root, sql)
	}
	first := ns.follow(1, root, engine.Subscription{SQL: sql})
	expect[live.Ack](first)
	from := expect[live.Batch](first).LastSeq
	for _, sql := range []string{"DELETE FROM app.room.t", "GRANT SELECT ON app.t TO writer",
		"ALTER GROUP 'room' SET MEMBER 'u1' ROLE admin"} {
		ns.must(2, root, sql)
	}
	for id := range ns.open {
		for i, resumes := range []bool{false, false, true} {
			r := ns.follow(id, person(i), engine.Subscription{SQL: sql, Options: live.SubscribeOptions{From: &from}})
			expect[live.Ack](r)
			if resumes {
				expect[live.Batch](r)
				expect[live.Changed](r)
			} else {
				expect[live.Resync](r)
			}
		}
	}
}
