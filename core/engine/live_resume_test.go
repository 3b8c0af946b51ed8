package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

const (
	postsTimeline = `SELECT id, who, body, state, (SELECT COUNT(*) FROM chat."room".posts r WHERE r.thread = p.id) AS replies
		FROM chat."room".posts p WHERE thread IS NULL ORDER BY id`
	postsWindow = `SELECT id, who, body FROM chat."room".posts ORDER BY id DESC LIMIT 5`
)

func postsBench(t *testing.T, dir string) *bench {
	o := engine.Options{Live: live.Options{RerunInterval: -1}}
	if dir == "" {
		o.Storage = engine.Memory
	}
	b := open(t, dir, o)
	b.Run(root, `CREATE NAMESPACE chat;
		CREATE TABLE chat.posts (id INT PRIMARY KEY, who TEXT, body TEXT, thread INT, state ENUM('new', 'done') DEFAULT 'new')
			WITH (AUTHOR = 'who');
		CREATE INDEX by_thread ON chat.posts (thread);
		CREATE SHARED TABLE chat.titles (id INT PRIMARY KEY, title TEXT) WITH (ACCESS = 'public');
		CREATE VIEW chat.some AS SELECT id FROM chat.posts WHERE id < 2;
		CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47'; CREATE USER 'bob' WITH PASSWORD 'plum-Kettle-47';
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'; ALTER GROUP 'room' ADD MEMBER 'bob'`)
	b.Run(bob, `INSERT INTO chat."room".posts (id, body) VALUES (1, 'a'), (2, 'b')`)
	b.Run(alice, "INSERT INTO chat.posts (id) VALUES (1), (2)")
	return b
}

func TestEngine_resumesWithTheDifference(t *testing.T) {
	t.Parallel()
	dir, r := t.TempDir(), rand.New(rand.NewPCG(testkit.Seed(t), 1))
	b := postsBench(t, dir)
	var viewers []*viewer
	for _, sql := range []string{postsTimeline, postsTimeline + " DESC"} {
		v := b.view(alice, sql, true)
		v.check()
		viewers = append(viewers, v)
	}
	writes := []string{
		`REPLACE INTO chat."room".posts (id, body) VALUES (%d, 'x')`,
		`REPLACE INTO chat."room".posts (id, body, thread) VALUES (%d, 'y', 2)`,
		`UPDATE chat."room".posts SET body = CONCAT(body, 'é') WHERE id = %d`,
		`UPDATE chat."room".posts SET thread = NULL, state = 'done' WHERE id = %d`,
		`DELETE FROM chat."room".posts WHERE id = %d`,
	}
	for step := range 200 {
		b.Run(bob, fmt.Sprintf(writes[r.IntN(len(writes))], r.IntN(14)))
		if step%50 == 20 {
			b.Complete("FLUSH TABLE chat.posts")
		}
		if step == 100 {
			if err := b.DB.Close(); err != nil {
				t.Fatal(err)
			}
			b = open(t, dir, engine.Options{Live: live.Options{RerunInterval: -1}})
		}
		for _, v := range viewers {
			if v.bench = b; r.IntN(6) == 0 {
				v.reconnect()
				if v.check(); v.resyncs != nil {
					t.Fatalf("step %d: %s got the resyncs %v", step, v.sql, v.resyncs)
				}
			}
		}
	}
}

func TestEngine_resyncsIfThePastIsUncertain(t *testing.T) {
	t.Parallel()
	const insert = `INSERT INTO chat."room".posts (id) VALUES (3)`
	for name, c := range map[string]struct {
		query, change, job string
		policy             live.Policy
	}{
		"conflated erasure":   {query: `SELECT id, who FROM chat."room".posts`, job: "ERASE USER 'bob'", policy: live.Conflate},
		"erasure":             {query: postsTimeline, job: "ERASE USER 'bob'"},
		"erasure in a window": {query: postsWindow, job: "ERASE USER 'bob'"},
		"erasure in rows":     {query: `SELECT id, who FROM chat."room".posts`, job: "ERASE USER 'bob'"},
		"reused id":           {query: postsTimeline, change: "DROP USER 'bob'; CREATE USER 'bob' WITH PASSWORD 'plum-Kettle-47'"},
		"later join": {query: postsTimeline,
			change: "ALTER GROUP 'room' DROP MEMBER 'alice'; " + insert + "; ALTER GROUP 'room' ADD MEMBER 'alice'"},
		"new column": {query: postsTimeline, change: "ALTER TABLE chat.posts ADD COLUMN n INT; " + insert},
		"shared table": {query: `SELECT p.id, title FROM chat."room".posts p LEFT JOIN chat.titles t ON t.id = p.id ORDER BY p.id`,
			change: "INSERT INTO chat.titles VALUES (1, 'one'); " + insert},
		"view": {query: "SELECT id FROM chat.some ORDER BY id",
			change: "CREATE OR REPLACE VIEW chat.some AS SELECT id FROM chat.posts"},
	} {
		t.Run(name, func(t *testing.T) {
			b := postsBench(t, "")
			v := b.view(alice, c.query, strings.Contains(c.query, "ORDER BY"))
			v.check()
			v.sub.Close(live.Unsubscribed)
			if c.job != "" {
				b.Complete(c.job)
			} else {
				b.Run(root, c.change)
			}
			v.options.Policy = c.policy
			v.reconnect()
			if v.check(); len(v.resyncs) != 1 {
				t.Errorf("got the resyncs %v, want one", v.resyncs)
			}
		})
	}
}

func TestEngine_appendsInComputedResults(t *testing.T) {
	t.Parallel()
	b := postsBench(t, "")
	for sql, ordered := range map[string]bool{
		postsTimeline: true,
		`SELECT id, MAX(body) AS body FROM chat."room".posts GROUP BY id`: false,
		`SELECT id, body, _deleted FROM chat."room".posts ORDER BY id`:    true,
	} {
		b.Run(bob, `UPDATE chat."room".posts SET body = 'a' WHERE id = 1`)
		v := b.view(alice, sql, ordered)
		v.check()
		for i, set := range []string{"'ab', state = 'new'", "CONCAT(body, 'c')", "'other'"} {
			v.events = nil
			b.Run(bob, `UPDATE chat."room".posts SET body = `+set+` WHERE id = 1`)
			if v.check(); len(v.events) != 1 || (v.events[0].Append != nil) != (i == 1) {
				t.Errorf("%s: body = %s was delivered as %s", sql, set, v.told())
			}
		}
	}
}

func TestEngine_openResultsLoseAnErasedAuthor(t *testing.T) {
	t.Parallel()
	b := postsBench(t, "")
	viewers := []*viewer{
		b.view(alice, postsTimeline, true),
		b.view(alice, postsWindow, true),
		b.view(alice, `SELECT who, COUNT(*) FROM chat."room".posts GROUP BY who`, false),
		b.view(alice, `SELECT MAX(id) FROM chat."room".posts WHERE who = 'bob'`, false),
	}
	for _, v := range viewers {
		v.check()
	}
	b.Complete("ERASE USER 'bob'") // nobody polls until the history has been rewritten
	for _, v := range viewers {
		v.check()
	}
}
