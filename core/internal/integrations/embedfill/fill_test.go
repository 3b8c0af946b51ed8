package embedfill_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

var (
	seed   = flag.Uint64("fill.seed", 1, "seed of the random test")
	rounds = flag.Int("fill.rounds", 8, "rounds of the random test")
	rows   = flag.Int("fill.rows", 300, "rows of the test of existing rows")
)

func TestFill_existingRowsInBatches(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{CallsPerHour: -1}})
	f.Run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob';"+
		"CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT, who TEXT, at TIMESTAMP(6) DEFAULT '2020-01-01' "+
		"ON UPDATE CURRENT_TIMESTAMP(6), FULLTEXT INDEX (body), INDEX (at)) AUTHOR 'who';"+
		"CREATE SHARED TABLE app.s (id INT PRIMARY KEY, body TEXT)")
	f.insertTexts(alice, "t", "old", *rows)
	f.Complete("FLUSH TABLE app.t")
	f.insertTexts(bob, "room.t", "old", 70)
	f.insertTexts(root, "s", "old", 70)
	for _, table := range []string{"t", "s"} {
		f.Run(root, "ALTER TABLE app."+table+" ADD e EMBEDDING(8) EMBED body USING mini")
	}
	f.awaitFilled(root, "*.t")
	f.awaitFilled(root, "s")
	f.wantSent("old", *rows+140)
	if n := len(f.provider.Requests()); n > (*rows+140)/30 {
		t.Errorf("%d requests for %d texts", n, *rows+140)
	}
	f.Want(bob, "bob 2020", "SELECT DISTINCT who, YEAR(at) FROM app.room.t")
	f.Sound("app.t")
}

func TestFill_editsClearOnlyStaleVectors(t *testing.T) {
	f := start(t, engine.Options{})
	f.Run(root, `CREATE TABLE app.tags (name VARCHAR(20) PRIMARY KEY);
		CREATE TABLE app.t (id INT PRIMARY KEY, tag VARCHAR(20), body TEXT AS (CONCAT('about ', tag)),
			e EMBEDDING(8) EMBED body USING mini,
			FOREIGN KEY (tag) REFERENCES app.tags (name) ON UPDATE CASCADE ENFORCED)`)
	f.Run(alice, "INSERT INTO app.tags VALUES ('cats'); INSERT INTO app.t (id, tag) VALUES (1, 'cats')")
	f.insertTexts(alice, "notes", "text", 9)
	f.awaitFilled(alice, "notes")
	f.awaitFilled(alice, "t")
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure {
		return &modeltest.Failure{Status: http.StatusServiceUnavailable}
	})
	f.Run(alice, `UPDATE app.notes SET n = 1, e = NULL WHERE id = 1;
		REPLACE INTO app.notes VALUES (2, 'text 2', 1, DEFAULT);
		UPDATE app.notes SET id = 30 WHERE id = 3;
		UPDATE app.notes SET body = 'Text 4' WHERE id = 4;
		UPDATE app.notes SET body = CONCAT(body, ' more') WHERE id = 5;
		REPLACE INTO app.notes (id, body) VALUES (6, 'replaced');
		INSERT INTO app.notes (id) VALUES (7) ON DUPLICATE KEY UPDATE body = 'upserted';
		UPDATE app.notes SET body = '' WHERE id = 8;
		UPDATE app.notes SET body = NULL WHERE id = 9;
		UPDATE app.tags SET name = 'dogs'`)
	f.Want(alice, "1\n2\n30", "SELECT id FROM app.notes WHERE e IS NOT NULL ORDER BY id")
	f.Want(alice, "about dogs 0", "SELECT MIN(body), COUNT(e) FROM app.t")
	f.awaitProblem("not available")
	f.provider.OnRequest(nil)
	f.awaitFilled(alice, "notes")
	f.awaitFilled(alice, "t")
	f.Want(alice, "7", "SELECT COUNT(e) FROM app.notes")
}

func TestFill_editDuringTheCall(t *testing.T) {
	f := start(t, engine.Options{MySQLExact: true})
	called, resume := make(chan struct{}), make(chan struct{})
	first := sync.OnceFunc(func() { close(called); <-resume })
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure { first(); return nil })
	f.insertTexts(alice, "notes", "text", 3)
	f.pass(time.Minute)
	<-called
	f.Run(alice, "UPDATE app.notes SET body = 'edited' WHERE id = 1; UPDATE app.notes SET n = 1 WHERE id = 2;"+
		"DELETE FROM app.notes WHERE id = 3")
	f.pass(time.Minute)
	close(resume)
	f.awaitFilled(alice, "notes")
	f.wantSent("text", 3)
	f.wantSent("edited", 1)
}

func TestFill_removedTextsAreNotSentAgain(t *testing.T) {
	for _, removal := range []string{
		"ERASE USER 'alice'", "DROP USER 'alice'", "DELETE FROM app.alice.notes",
		"UPDATE app.alice.notes SET body = 'edited'", "TRUNCATE app.notes",
	} {
		t.Run(removal, func(t *testing.T) {
			f := start(t, engine.Options{})
			f.Run(root, "CREATE USER 'alice' WITH PASSWORD 'a password'")
			called, resume := make(chan struct{}), make(chan struct{})
			first := sync.OnceFunc(func() { close(called); <-resume })
			f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
				if !strings.HasPrefix(r.Texts[0], "private") {
					return nil
				}
				first()
				return &modeltest.Failure{Status: http.StatusInternalServerError}
			})
			f.insertTexts(alice, "notes", "private", 4)
			<-called
			sent := f.sent("private")
			f.Run(root, removal)
			close(resume)
			f.insertTexts(bob, "notes", "later", 1)
			f.awaitFilled(bob, "notes")
			f.wantSent("private", sent)
			f.await("the queue to be empty", func() bool {
				return f.Rows(root, "SELECT value FROM system.stats WHERE name = 'embeddings_pending'") == "0"
			})
		})
	}
}

func TestFill_streamWithPausesIsEmbeddedOnce(t *testing.T) {
	f := start(t, engine.Options{})
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (0, '')")
	for i := 1; i <= 3; i++ {
		f.Run(alice, "UPDATE app.notes SET body = CONCAT(body, $1) WHERE id = 0", "piece ")
		// Once a later row is filled, the filler has seen the pause.
		f.Run(alice, "INSERT INTO app.notes (id, body) VALUES ($1, 'other')", i)
		f.pass(1100 * time.Millisecond)
		testkit.Eventually(t, "the later row", func() bool { return f.unfilled(alice, "notes") <= 1 })
	}
	f.awaitFilled(alice, "notes")
	f.wantSent("piece", 1)
}

func TestFill_badTextsBlockNothing(t *testing.T) {
	f := start(t, engine.Options{})
	f.failOn(map[string]int{"text 3": http.StatusBadRequest, "text 7": http.StatusInternalServerError})
	f.insertTexts(alice, "notes", "text", 9)
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (10, $1)", strings.Repeat("long ", 7000))
	f.await("the good texts", func() bool { return f.unfilled(alice, "notes") == 3 })
	f.awaitProblem("column e of table app.notes")
	f.failOn(map[string]int{"text 3": http.StatusBadRequest})
	f.await("the text that failed for a while", func() bool { return f.unfilled(alice, "notes") == 2 })
	f.wantSent("long", 0)

	// After a restart, the stored cursor saves a scan, which would send the refused text again.
	for id := 11; id <= 12; id++ {
		f.pass(2 * time.Minute)
		f.Run(alice, "INSERT INTO app.notes (id, body) VALUES ($1, 'later')", id)
		f.await("a later text", func() bool { return f.unfilled(alice, "notes") == 2 })
	}
	sent := f.sent("text 3")
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (13, 'just before the restart')")
	f.Close()
	f.Open()
	f.await("the last text", func() bool { return f.unfilled(alice, "notes") == 2 })
	f.wantSent("text 3", sent)
}

func TestFill_modelThatRefusesEverythingLosesNothing(t *testing.T) {
	f := start(t, engine.Options{})
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure {
		return &modeltest.Failure{Status: http.StatusBadRequest, Message: "no credit"}
	})
	f.insertTexts(alice, "notes", "text", 20)
	f.awaitProblem("no credit")
	f.provider.OnRequest(nil)
	f.awaitFilled(alice, "notes")
	f.await("the problem to go", func() bool { return !strings.Contains(f.Rows(root, "SHOW MODELS"), "no credit") })
}

func TestFill_leavesHalfOfTheCalls(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{CallsPerHour: 10}})
	f.Run(root, "GRANT EXECUTE ON MODEL mini TO user")
	f.insertTexts(alice, "notes", "text", 9)
	f.insertTexts(root, "notes", "text", 30) // a dba has no limit
	f.pass(time.Minute)
	testkit.Eventually(t, "half of the calls", func() bool { return f.unfilled(alice, "notes") <= 4 })
	f.insertTexts(bob, "notes", "text", 2)
	f.pass(time.Minute)
	testkit.Eventually(t, "other owners", func() bool { return f.unfilled(root, "*.notes") <= 4 })
	f.Want(alice, "5", "SELECT COUNT(e) FROM app.notes")
	for i := range 5 {
		f.Run(alice, "SELECT EMBED('mini', $1)", fmt.Sprint("question ", i))
	}
	f.Fails(alice, fault.RateLimitExceeded, "SELECT EMBED('mini', 'one more')")
	f.pass(time.Hour)
	f.awaitFilled(alice, "notes")
}

func TestFill_groupPaysForRowsOfABackEnd(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{CallsPerHour: 4}})
	f.Run(root, "GRANT EXECUTE ON MODEL mini TO user; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob'")
	f.insertTexts(root, "room.notes", "text", 3)
	f.pass(time.Minute)
	testkit.Eventually(t, "half of the calls", func() bool { return f.unfilled(bob, "room.notes") <= 1 })
	f.Want(bob, "2", "SELECT COUNT(e) FROM app.room.notes")
	f.Run(bob, "SELECT EMBED('mini', 'a'), EMBED('mini', 'b'), EMBED('mini', 'c'), EMBED('mini', 'd')")
}

func TestFill_fullQuotaCostsNoSecondCall(t *testing.T) {
	f := start(t, engine.Options{UserLimits: limit.Limits{Bytes: 20_000}})
	f.createModel("large", 384)
	f.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT, e EMBEDDING(384) EMBED body USING large);"+
		"CREATE TABLE app.ballast (id INT PRIMARY KEY, body TEXT)")
	f.Run(alice, "INSERT INTO app.ballast VALUES (1, REPEAT('x', 15000))")
	f.insertTexts(alice, "t", "text", 8)
	f.awaitProblem("column e of table app.t")
	f.Run(alice, "DELETE FROM app.ballast")
	f.awaitFilled(alice, "t")
	f.wantSent("text", 8)
}

func TestFill_randomOperations(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{CallsPerHour: -1}})
	f.Run(root, "CREATE VECTOR INDEX by_e ON app.notes (e); CREATE FULLTEXT INDEX words ON app.notes (body)")
	r := rand.New(rand.NewPCG(*seed, 0))
	users := []engine.Identity{alice, bob}
	texts := []map[int]string{{}, {}}
	for range *rounds {
		// Work until the filler has called the model, so that writes meet its batches.
		for n, calls := 0, len(f.provider.Requests()); n < 40 || len(f.provider.Requests()) == calls; n++ {
			u, id, word := r.IntN(2), r.IntN(40), fmt.Sprint(" w", r.IntN(1000))
			_, exists := texts[u][id]
			switch op := r.IntN(10); {
			case op < 4 || !exists:
				f.Run(users[u], "REPLACE INTO app.notes (id, body) VALUES ($1, $2)", id, word)
				texts[u][id] = word
			case op < 7:
				f.Run(users[u], "UPDATE app.notes SET body = CONCAT(body, $1) WHERE id = $2", word, id)
				texts[u][id] += word
			case op < 9:
				f.Run(users[u], "UPDATE app.notes SET n = $1 WHERE id = $2", n, id)
			default:
				f.Run(users[u], "DELETE FROM app.notes WHERE id = $1", id)
				delete(texts[u], id)
			}
			f.pass(time.Duration(r.IntN(2000)) * time.Millisecond)
			f.unfilled(users[u], "notes")
		}
		switch r.IntN(4) {
		case 0:
			f.Complete("FLUSH TABLE app.notes")
		case 1:
			f.Close()
			f.Open()
		case 2:
			f.provider.Fail(modeltest.Failure{Status: []int{0, 429, 500}[r.IntN(3)]}, modeltest.Failure{Status: 503})
		case 3:
			f.Run(root, "ALTER MODEL mini SET (options = $1)", fmt.Sprintf(`{"user": "u%d"}`, r.Int()))
		}
	}
	for u, user := range users {
		f.awaitFilled(user, "notes")
		f.Want(user, fmt.Sprint(len(texts[u])), "SELECT COUNT(e) FROM app.notes")
		for id, text := range texts[u] {
			f.Want(user, text, "SELECT body FROM app.notes WHERE id = $1", id)
		}
	}
	f.Sound("app.notes")
}

func TestFill_resumesAfterTheCap(t *testing.T) {
	f := start(t, engine.Options{})
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 2)") // one text
	f.insertTexts(alice, "notes", "text", 150)
	f.insertTexts(bob, "notes", "text", 30)
	f.awaitProblem("daily_tokens")
	sent := f.sent("text")
	f.pass(24 * time.Hour)
	f.await("the next day's batch", func() bool { return f.sent("text") > sent })
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 100000)")
	f.awaitFilled(alice, "notes")
	f.awaitFilled(bob, "notes")
	f.wantSent("text", 180)
	f.Want(root, "alice bob 360", "SELECT MIN(user_id), MAX(user_id), SUM(input_tokens) FROM system.model_usage")
}

// The rows that wait for one payer have more long keys than the filler holds.
func TestFill_longKeysAreSkippedNotLost(t *testing.T) {
	f := start(t, engine.Options{Limits: exec.Limits{KeyBytes: 2 << 20}})
	f.Run(root, "CREATE SHARED TABLE app.wide (id TEXT PRIMARY KEY, body TEXT, e EMBEDDING(8) EMBED body USING mini)")
	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure {
		<-held
		return nil
	})
	f.Run(root, "INSERT INTO app.wide (id, body) WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 "+
		"FROM s WHERE i < 12) SELECT CONCAT(i, REPEAT('k', IF(i < 12, 1048576, 1))), IF(i < 12, 'long', 'short') FROM s")
	f.await("the first batch", func() bool { return f.sent("short") == 1 })
	f.wantSent("long", 8)
	release()
	f.await("the skipped rows", func() bool {
		f.pass(time.Minute)
		return f.unfilled(root, "wide") == 0
	})
}
