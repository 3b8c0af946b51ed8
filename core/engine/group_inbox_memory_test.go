package engine_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

const (
	inboxMemory = 1 << 20
	previewSQL  = "SELECT _owner, MAX(body), COUNT(*) FROM chat.groups.m GROUP BY _owner"
)

func inboxMemoryBench(t *testing.T) *bench { return inboxMemoryBenchOf(t, inboxMemory) }

func inboxMemoryBenchOf(t *testing.T, userLive int64) *bench {
	b := open(t, "", engine.Options{Storage: engine.Memory, UserGroups: true,
		MemoryLimits: engine.MemoryLimits{User: 3 * userLive, UserLive: userLive}})
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT, sender TEXT) WITH (AUTHOR = 'sender')")
	return b
}

func TestEngine_inboxLimitsTheMemoryOfStrangers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBench(t)
		family := b.invite(root, "family")
		in := b.inbox(alice, previewSQL, live.SubscribeOptions{})
		for range 20 {
			b.invite(plainUser("stranger"), strings.Repeat("x", 200_000))
		}
		in.shows(19, "1 1")
		if used := b.DB.MemoryBudget().Stats().Live; used > inboxMemory/3 {
			t.Errorf("the inbox holds %d bytes", used)
		}
		b.invite(bob, "a small group still fits")
		b.say(root, family, strings.Repeat("y", 300_000))
		in.shows(19, "1 1 2")
		in.sub.Close(live.Unsubscribed)
		b.inbox(alice, previewSQL, live.SubscribeOptions{}).shows(19, "1 1 2")
	})
}

func TestEngine_inboxDoesNotInheritLargeResults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBench(t)
		b.invite(root, "family")
		b.invite(bob, strings.Repeat("x", 600_000))
		first := b.inbox(bob, previewSQL, live.SubscribeOptions{})
		first.shows(0, "1")
		in := b.inbox(alice, previewSQL, live.SubscribeOptions{})
		in.shows(0, "1 1")
		first.sub.Close(live.Unsubscribed)
		in.shows(1, "1")
	})
}

func TestEngine_inboxKeepsAGroupThatBecameTrusted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBench(t)
		friend := b.invite(bob, "hi")
		in := b.inbox(alice, previewSQL, live.SubscribeOptions{})
		in.shows(0, "1")
		b.say(alice, friend, strings.Repeat("x", 300_000))
		in.shows(0, "2")
	})
}

// The groups share one compiled query, unless it is too large for the cache.
func TestEngine_inboxLimitsCopiesOfALargeQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBenchOf(t, 4*inboxMemory)
		filtered := func(n int) string { return inboxSQL + " WHERE body <> '" + strings.Repeat("x", n) + "'" }
		large := b.inbox(alice, filtered(300_000), live.SubscribeOptions{})
		small := b.inbox(alice, filtered(10_000)+" AND body <> CURRENT_USER()", live.SubscribeOptions{})
		for range 8 {
			b.invite(bob, "spam")
		}
		b.invite(root, "family")
		large.shows(7, "family spam")
		small.shows(0, "family"+strings.Repeat(" spam", 8))
	})
}

func TestEngine_inboxFailsIfItsOwnGroupsDoNotFit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBenchOf(t, 32<<10)
		for range 20 {
			b.invite(root, "family")
		}
		sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: inboxSQL})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		msgs, _, err := sub.Poll(t.Context(), 10)
		if end, _ := msgs[len(msgs)-1].(live.Ended); err != nil || !fault.Is(end.Err, fault.SubscriptionLimit) {
			t.Errorf("got %+v, %v", msgs, err)
		}
	})
}

func TestEngine_inboxIsChargedForRowsOfTheNextBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBench(t)
		const rowBytes = 100_000
		body := strings.Repeat("x", rowBytes)
		for range 2 {
			b.say(root, b.invite(root, body), body)
		}
		sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: inboxSQL, Options: live.SubscribeOptions{BatchSize: 3}})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for more := true; more; {
			if _, more, err = sub.Poll(t.Context(), 10); err != nil {
				t.Fatal(err)
			}
		}
		if used := b.DB.MemoryBudget().Stats().Used; used < rowBytes || used > 2*rowBytes {
			t.Errorf("the fourth row waits, and %d bytes are charged", used)
		}
		if sub.Close(live.Unsubscribed); b.DB.MemoryBudget().Stats().Used != 0 {
			t.Error("memory stays charged")
		}
	})
}

// These are the ways around a stranger's large rows that docs/access/groups.md recommends.
func TestEngine_selectAroundLargeGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inboxMemoryBench(t)
		family := b.invite(root, "family")
		for range 20 {
			b.invite(bob, strings.Repeat("x", 200_000))
		}
		b.Run(alice, inboxSQL+" ORDER BY id DESC LIMIT 50") // merged by key, so nothing is sorted
		const order = " ORDER BY _seq DESC LIMIT 50"
		if _, err := b.DB.Query(t.Context(), alice, inboxSQL+order); !fault.Is(err, fault.RateLimitExceeded) {
			t.Errorf("selecting whole rows gives %v", err)
		}
		b.Run(alice, inboxSQL+" WHERE _owner IN ('"+family+"')"+order)
		b.Run(alice, inboxSQL+" WHERE LENGTH(body) <= 10000"+order)
	})
}
