package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

const roomTimeline = `SELECT m.id, m.sender, m.text, (SELECT COUNT(*) FROM chat."room".posts r WHERE r.thread = m.id) AS replies,
	(SELECT MAX(tag) FROM chat."room".tags t WHERE t.id = m.id) AS tag FROM chat."room".posts m WHERE m.thread IS NULL AND m.id >= `

// sharedRoom returns a room and its writers. Readers may not read chat.tags.
func sharedRoom(t *testing.T, o live.Options, size int) (b *bench, members []engine.Identity) {
	t.Helper()
	b = liveBench(t, o)
	b.Run(root, "CREATE TABLE chat.posts (id BIGINT PRIMARY KEY, sender TEXT, thread BIGINT, text TEXT) WITH (AUTHOR = 'sender')")
	b.Run(root, "REVOKE SELECT ON chat.tags FROM reader")
	b.Run(root, "CREATE GROUP 'room'")
	for i := range size + 1 {
		who := alice
		who.Caller = ident.UserID(fmt.Sprint("member", i))
		b.Run(root, fmt.Sprintf("CREATE USER '%s' WITH PASSWORD 'plum-Kettle-47'", who.Caller))
		b.Run(root, fmt.Sprintf("ALTER GROUP 'room' ADD MEMBER '%s' ROLE writer", who.Caller))
		members = append(members, who)
	}
	b.Run(root, "ALTER GROUP 'room' SET MEMBER 'member0' ROLE admin") // who stays, so that the others can leave
	return b, members[1:]
}

// expectEnd checks that the subscription delivers nothing but its end.
func (v *viewer) expectEnd(reason live.EndReason) {
	v.T.Helper()
	msgs, _, err := v.sub.Poll(v.T.Context(), 100)
	if err != nil || len(msgs) != 1 {
		v.T.Fatalf("%s for %s: got %v, %v; want its end", v.sql, v.who.Caller, msgs, err)
	}
	if end, _ := msgs[0].(live.Ended); end.Reason != reason {
		v.T.Fatalf("%s for %s: got %+v, want %s", v.sql, v.who.Caller, msgs[0], reason)
	}
}

// In these texts, # is a random number and ~ the room.
var (
	memberQueries = []string{
		roomTimeline + "#",
		roomTimeline + "0",
		roomTimeline + "# ORDER BY m.id",
		roomTimeline + "# AND m.id < 1# ORDER BY m.id DESC LIMIT 2",
		roomTimeline + "# AND m.sender <> CURRENT_USER()",
		"SELECT m.id, COUNT(r.id) FROM ~posts m LEFT JOIN ~posts r ON r.thread = m.id WHERE m.id <= # GROUP BY m.id",
		"SELECT m.id, p.text FROM ~posts m LEFT JOIN ~posts p ON p.id = m.thread WHERE m.id > #",
		"SELECT t.tag FROM ~posts m JOIN ~tags t ON t.id = m.id WHERE m.id BETWEEN # AND 12",
		"SELECT m.id, (SELECT COUNT(*) FROM ~posts r WHERE r.thread = m.id AND r.id > #) AS n FROM ~posts m WHERE m.id > #",
		"SELECT id, COUNT(*) OVER (PARTITION BY thread) AS n FROM ~posts WHERE id > #",
		"SELECT COUNT(*) FROM ~posts m JOIN ~tags t ON t.id = m.id",
		"SELECT id, text FROM ~posts WHERE sender = CURRENT_USER()",
		"SELECT id, text FROM ~posts WHERE _deleted ORDER BY id",
	}
	memberWrites = []string{
		"INSERT IGNORE INTO ~posts (id, text) VALUES (#, 'a#'), (#, 'b#')",
		"INSERT IGNORE INTO ~posts (id, thread, text) VALUES (#, #, 'c#')",
		"UPDATE ~posts SET text = CONCAT(text, '#') WHERE id > # AND sender = CURRENT_USER()",
		"UPDATE ~posts SET thread = IF(thread IS NULL, #, NULL) WHERE id < # AND sender = CURRENT_USER()",
		"DELETE FROM ~posts WHERE id > # AND sender = CURRENT_USER()",
		"INSERT IGNORE INTO ~tags VALUES (#, 'x'), (#, 't#')",
		"DELETE FROM ~tags WHERE id = #",
	}
)

// roomModel changes a room's rows and members at random while they are subscribed.
type roomModel struct {
	*bench
	random  *rand.Rand
	members []engine.Identity
	roles   map[ident.UserID]string // "" for a user who has left
	viewers []*viewer
}

func (m *roomModel) fill(sql string) string {
	for strings.Contains(sql, "#") {
		sql = strings.Replace(sql, "#", fmt.Sprint(m.random.IntN(16)), 1)
	}
	return strings.ReplaceAll(sql, "~", `chat."room".`)
}

func (m *roomModel) mayRead(who engine.Identity, sql string) bool {
	_, err := m.DB.Query(m.T.Context(), who, sql)
	if err != nil && !fault.Is(err, fault.PermissionDenied) && !fault.Is(err, fault.GroupNotFound) {
		m.T.Fatalf("%s: %v", sql, err)
	}
	return err == nil
}

func (m *roomModel) subscribe(who engine.Identity) {
	for _, sql := range memberQueries {
		if sql = m.fill(sql); m.mayRead(who, sql) {
			v := m.view(who, sql, strings.Contains(sql, "ORDER BY"))
			v.check()
			m.viewers = append(m.viewers, v)
		}
	}
}

func (m *roomModel) setRole(who engine.Identity, role string) {
	action := fmt.Sprintf("SET MEMBER '%s' ROLE %s", who.Caller, role)
	switch old := m.roles[who.Caller]; {
	case old == role:
		return
	case old == "":
		action = strings.Replace(action, "SET", "ADD", 1)
		defer m.subscribe(who)
	case role == "":
		action = fmt.Sprintf("DROP MEMBER '%s'", who.Caller)
	}
	m.Run(root, "ALTER GROUP 'room' "+action)
	m.roles[who.Caller] = role
	m.viewers = slices.DeleteFunc(m.viewers, func(v *viewer) bool {
		revoked := v.who.Caller == who.Caller && !m.mayRead(who, v.sql)
		if revoked {
			v.expectEnd(live.Revoked)
		}
		return revoked
	})
}

func (m *roomModel) step() {
	i := m.random.IntN(len(m.members))
	who, other := m.members[i], m.members[(i+1)%len(m.members)]
	switch n, role := m.random.IntN(12), m.roles[who.Caller]; {
	case n == 0:
		m.Run(who, fmt.Sprintf("%sBLOCK USER '%s'", []string{"", "UN"}[m.random.IntN(2)], other.Caller))
	case n < 3 || role == "" || role == "reader":
		m.setRole(who, []string{"", "reader", "writer", "admin"}[m.random.IntN(4)])
	default:
		m.Run(who, m.fill(memberWrites[m.random.IntN(len(memberWrites))]))
	}
	// Some subscribers fall behind, and the others take turns at computing for the rest.
	for _, i := range m.random.Perm(len(m.viewers))[:len(m.viewers)*2/3] {
		m.viewers[i].check()
	}
}

func TestEngine_SharedLiveResultsMatchOwnSelect(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			b, members := sharedRoom(t, live.Options{RerunInterval: -1}, 5)
			m := &roomModel{bench: b, random: rand.New(rand.NewPCG(seed, 0)), members: members, roles: map[ident.UserID]string{}}
			for _, who := range members {
				m.roles[who.Caller] = "writer"
				m.subscribe(who)
			}
			for range 150 {
				m.step()
			}
		})
	}
}

func TestEngine_SharedLiveEvents(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{RerunInterval: -1}, 3)
	var viewers []*viewer
	for i, bound := range []string{"1", "1", "2"} {
		viewers = append(viewers, b.view(members[i], roomTimeline+bound, false))
		viewers[i].check()
	}
	b.Run(members[0], `INSERT INTO chat."room".posts (id, text) VALUES (5, 'hello')`)
	for _, v := range viewers {
		if v.check(); len(v.events) != 1 || v.events[0] != viewers[0].events[0] {
			t.Errorf("%s has events of its own: %v", v.who.Caller, v.events)
		}
	}
	for i := range 50 { // again, while all poll at once and the rows change
		var polls sync.WaitGroup
		for _, v := range viewers {
			polls.Go(v.drain)
		}
		b.Run(members[0], fmt.Sprintf(`REPLACE INTO chat."room".posts (id, text) VALUES (%d, '%d')`, i%4, i))
		polls.Wait()
	}
	for _, v := range viewers {
		v.check()
	}
}

func TestEngine_SharedLiveParameterIsNotOnlyABound(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{RerunInterval: -1}, 2)
	sql := strings.Replace(roomTimeline, "m.text", "m.id - $1 AS place", 1) + "$1"
	var viewers []*viewer
	for i, who := range members {
		sub, err := b.DB.Subscribe(t.Context(), who, engine.Subscription{SQL: sql, Params: []value.Value{value.NewBigInt(int64(i))}})
		if err != nil {
			t.Fatal(err)
		}
		viewers = append(viewers, &viewer{bench: b, who: who, sub: sub, sql: strings.ReplaceAll(sql, "$1", fmt.Sprint(i))})
		viewers[i].check()
	}
	b.Run(members[0], `INSERT INTO chat."room".posts (id) VALUES (5)`)
	for _, v := range viewers {
		v.check()
	}
}

func TestEngine_SharedLiveLimitEndsOneMember(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{RerunInterval: -1, ResultRows: 2}, 2)
	b.Run(members[0], `INSERT INTO chat."room".posts (id) VALUES (1), (2)`)
	wide, narrow := b.view(members[0], roomTimeline+"1", false), b.view(members[1], roomTimeline+"2", false)
	wide.check()
	narrow.check()
	b.Run(members[0], `INSERT INTO chat."room".posts (id) VALUES (3)`)
	wide.expectEnd(live.Failed)
	narrow.check()
}

func TestEngine_SharedLiveWindowFailsForOneMember(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{RerunInterval: -1}, 2)
	b.Run(members[0], `INSERT INTO chat."room".posts (id) VALUES (1), (2), (3), (4)`)
	const sql = `SELECT m.id, (SELECT tag FROM chat."room".tags t WHERE t.id = m.id) AS tag FROM chat."room".posts m ORDER BY m.id LIMIT 1`
	wide, narrow := b.view(members[0], sql, true), b.view(members[1], sql, true)
	narrow.check()
	if err := wide.sub.LoadOlder(3); err != nil {
		t.Fatal(err)
	}
	wide.drain()
	b.Run(members[0], `INSERT INTO chat."room".tags VALUES (3, 'one'), (3, 'too many')`)
	narrow.check()
	wide.expectEnd(live.Failed)
}

// A result that pauses after a whole run still has rows that were deleted before the user joined.
func TestEngine_SharedLiveResultIsFreshForNewMember(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{RerunInterval: time.Hour}, 2)
	b.Run(root, "ALTER GROUP 'room' DROP MEMBER 'member2'")
	b.Run(members[0], `INSERT INTO chat."room".posts (id, text) VALUES (1, 'secret')`)
	first := b.view(members[0], roomTimeline+"1", false)
	first.check()
	b.Run(members[0], `DELETE FROM chat."room".posts`)
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'member2'")
	b.view(members[1], roomTimeline+"1", false).check()
	first.check()
}

func TestEngine_ExplainSharedLive(t *testing.T) {
	t.Parallel()
	b, members := sharedRoom(t, live.Options{}, 1)
	for _, c := range []struct{ sql, want string }{
		{roomTimeline + "7", "even with different bounds on m.id"},
		{roomTimeline + "'7'", "even with different bounds on m.id"},
		{"SELECT * FROM chat.groups.posts", "shared yes, by all members"},
		{roomTimeline + "7 AND sender = CURRENT_USER()", "shared no, only by one user's devices, because it calls CURRENT_USER()"},
		{`SELECT id FROM chat."room".posts WHERE _deleted ORDER BY id`, "because it reads deleted rows"},
		{`SELECT title FROM chat."room".notes JOIN chat.topics USING (topic)`, "the SHARED table chat.topics"},
	} {
		if got := b.Rows(members[0], "EXPLAIN LIVE "+c.sql); !strings.Contains(got, c.want) {
			t.Errorf("%s lacks %q:\n%s", c.sql, c.want, got)
		}
	}
}
