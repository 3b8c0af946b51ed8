package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

const inboxSQL = "SELECT _owner, id, body FROM chat.groups.m"

// inboxBench must be used inside synctest.
func inboxBench(t *testing.T, o live.Options) *bench {
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: o, UserGroups: true})
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT, sender TEXT) WITH (AUTHOR = 'sender')")
	return b
}

// say writes a message, a little later than the one before.
func (b *bench) say(who engine.Identity, group, body string) {
	b.T.Helper()
	<-time.After(10 * time.Millisecond)
	who.Group = ident.GroupID(group)
	b.Run(who, "INSERT INTO chat.m (body) VALUES ($1)", body)
}

// invite creates a group with alice and one message.
func (b *bench) invite(who engine.Identity, body string) (group string) {
	b.T.Helper()
	group = b.Run(who, "CREATE GROUP").Rows[0][0].Str()
	b.Run(who, "ALTER GROUP '"+group+"' ADD MEMBER 'alice'")
	b.say(who, group, body)
	return group
}

// shows waits until the inbox has settled, and compares the last column of its rows with want.
func (in *inbox) shows(omitted int, want string) {
	in.T.Helper()
	for range 3 {
		<-time.After(time.Second)
		synctest.Wait()
		for in.poll(100) {
		}
	}
	var bodies []string
	for _, r := range in.rows {
		bodies = append(bodies, r[len(r)-1].Text())
	}
	slices.Sort(bodies)
	if got := strings.Join(bodies, " "); got != want || in.omitted != omitted {
		in.T.Fatalf("the inbox has %q and omits %d groups, want %q and %d", got, in.omitted, want, omitted)
	}
}

func plainUser(id string) engine.Identity {
	return engine.Identity{Caller: ident.UserID(id), Role: ident.RoleUser}
}

func TestEngine_inboxFollowsActiveGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxBench(t, live.Options{MaxGroups: 2})
		first := b.invite(root, "a")
		b.invite(root, "b")
		in := b.inbox(alice, inboxSQL, live.SubscribeOptions{})
		in.shows(0, "a b")
		third := b.invite(root, "c")
		in.shows(1, "b c")
		b.say(root, first, "a2")
		in.shows(1, "a a2 c")
		in.reconnect()
		b.say(root, third, "c2")
		if in.shows(1, "a a2 c c2"); in.again != 0 {
			t.Error("the inbox did not resume from its cursor")
		}
		b.Want(alice, "5", "SELECT COUNT(*) FROM chat.groups.m")

		msgs, _, err := b.inbox(alice, inboxSQL, live.SubscribeOptions{}).sub.Poll(t.Context(), 10)
		if err != nil || msgs[0].(live.Ack).OmittedGroups != 1 || !strings.Contains(fmt.Sprint(msgs[0].(live.Ack).Warnings), "live.groups") {
			t.Errorf("a new inbox begins with %+v, %v", msgs, err)
		}
		b.Run(alice, "ALTER GROUP '"+first+"' DROP MEMBER 'alice'")
		in.shows(0, "b c c2")
	})
}

func TestEngine_inboxSurvivesStrangers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxBench(t, live.Options{MaxGroups: 4})
		family, friend := b.invite(root, "family"), b.invite(bob, "friend")
		in := b.inbox(alice, inboxSQL, live.SubscribeOptions{})
		for i := range 6 {
			b.invite(plainUser("stranger"), "spam")
			b.invite(plainUser(fmt.Sprint("accomplice", i)), "spam")
		}
		b.say(root, family, "dinner")
		b.say(bob, friend, "hi")
		in.shows(10, "dinner family friend hi spam spam")

		late := b.invite(plainUser("carol"), "late")
		b.say(alice, late, "reply")
		b.invite(plainUser("stranger"), "spam")
		const want = "dinner family friend hi late reply spam"
		in.shows(12, want)
		b.inbox(alice, inboxSQL, live.SubscribeOptions{}).shows(12, want)
	})
}

func TestEngine_inboxOmitsAGroupThatFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxBench(t, live.Options{ResultRows: 2, RerunInterval: -1})
		family, spam := b.invite(root, "family"), b.invite(bob, "1")
		in := b.inbox(alice, "SELECT _owner, COUNT(*), body FROM chat.groups.m GROUP BY _owner, body", live.SubscribeOptions{})
		in.shows(0, "1 family")
		b.say(bob, spam, "2")
		b.say(bob, spam, "3")
		b.say(root, family, "dinner")
		in.shows(1, "dinner family")

		b.say(root, family, "too many")
		msgs, _, err := in.sub.Poll(t.Context(), 10)
		if err != nil || len(msgs) != 1 || !fault.Is(msgs[0].(live.Ended).Err, fault.ResultTooLarge) {
			t.Errorf("a failure in a trusted group gives %+v, %v", msgs, err)
		}
	})
}

func TestEngine_cursorFromBeforeJoining(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxBench(t, live.Options{RerunInterval: -1})
		write := func(sql string) clock.Seq {
			b.Run(root, "EXECUTE IN GROUP 'room' ("+sql+")")
			return clock.Seq(b.Run(root, `SELECT MAX(_seq) FROM chat."room".m`).Rows[0][0].Int())
		}
		resume := func(who engine.Identity, from clock.Seq) (resync bool, changes int) {
			sub, err := b.DB.Subscribe(t.Context(), who, engine.Subscription{SQL: `SELECT * FROM chat."room".m`,
				Options: live.SubscribeOptions{From: &from}})
			for more := true; more && err == nil; {
				var msgs []live.Message
				msgs, more, err = sub.Poll(t.Context(), 100)
				for _, m := range msgs {
					switch m.(type) {
					case live.Resync:
						resync = true
					case live.Changed:
						changes++
					}
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			return resync, changes
		}
		want := func(when string, who engine.Identity, from clock.Seq, wantResync bool, wantChanges int) {
			t.Helper()
			if resync, changes := resume(who, from); resync != wantResync || changes != wantChanges {
				t.Errorf("a cursor from %s: resync %v and %d changes, want %v and %d", when, resync, changes, wantResync, wantChanges)
			}
		}
		b.Run(root, "CREATE GROUP 'room'")
		before := write("INSERT INTO chat.m (id, body) VALUES (1, 'draft')")
		write("UPDATE chat.m SET body = 'final'")
		b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'alice' ROLE reader")
		after := write("INSERT INTO chat.m (id, body) VALUES (2, 'x')")
		b.Run(root, "ALTER GROUP 'room' SET MEMBER 'alice' ROLE admin; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin")
		write("DELETE FROM chat.m WHERE id = 2")
		want("before joining", alice, before, true, 0)
		want("before joining, for a service that acts for the member", as(service, "alice"), before, true, 0)
		want("before anybody joined, for a dba", root, before, false, 3)
		want("before a change of role", alice, after, false, 1)
		b.Run(root, "ALTER GROUP 'room' DROP MEMBER 'alice'; ALTER GROUP 'room' ADD MEMBER 'alice'")
		want("an earlier membership", alice, after, true, 0)

		// An inbox's cursor has one seq for all groups of a shard, whenever they were joined.
		for _, sql := range []string{inboxSQL, "SELECT _owner, COUNT(*) FROM chat.groups.m GROUP BY _owner"} {
			in := b.inbox(alice, sql, live.SubscribeOptions{})
			for range 20 {
				b.invite(root, "x")
				in.agree()
			}
			in.reconnect()
			for range 3 {
				synctest.Wait()
				in.agree()
			}
			b.say(root, "room", "later")
			if in.agree(); in.again+in.leaves != 0 {
				t.Errorf("%s: resuming gave %d snapshots, and loaded %d groups again", sql, in.again, in.leaves)
			}
		}
	})
}
