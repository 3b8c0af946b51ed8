package exec_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/live"
)

type memoryFixture struct{ *enginetest.Fixture }

// newMemoryFixture gives Alice 100 rows of 10 KB.
func newMemoryFixture(t *testing.T, limits engine.MemoryLimits, statement int64) memoryFixture {
	t.Parallel()
	f := memoryFixture{enginetest.New(t, "", engine.Options{
		Storage: engine.Memory, RootPassword: "password of root", MemoryLimits: limits,
		SQL: engine.SQLOptions{MaxMemoryBytes: statement}, Live: live.Options{RerunInterval: -1},
	})}
	f.Chat()
	for i := range 100 {
		f.Run(enginetest.Alice, "INSERT INTO chat.messages VALUES (1, ?, ?)", i, fmt.Sprint(i)+strings.Repeat("x", 10_000))
	}
	return f
}

func (f memoryFixture) used() int64 { return f.DB.MemoryBudget().Stats().Used }

func (f memoryFixture) wantEmpty(after string) {
	f.T.Helper()
	if n := f.used(); n != 0 {
		f.T.Errorf("%d bytes are still charged after %.80s", n, after)
	}
}

func (f memoryFixture) wantRefusal(err error, code fault.Code, setting, what string) {
	f.T.Helper()
	if !fault.Is(err, code) || !strings.Contains(err.Error(), setting) {
		f.T.Errorf("%.100s: got %v, want %s that names %s", what, err, code, setting)
	}
}

func repeated(expr string, n int) string { return strings.Repeat(expr+", ", n-1) + expr }

const manyObjects = `CONCAT('[', REPEAT('{"a":1},', 50000), '1]')`

// Each of these holds more than 8 MiB in a sort with LIMIT or as parsed JSON.
var sortsAndDocuments = []string{
	"SELECT CONCAT(a.content, b.id) AS s FROM chat.messages a, chat.messages b ORDER BY s LIMIT 5000",
	"SELECT a.id FROM chat.messages a, chat.messages b ORDER BY CONCAT(a.content, b.id) LIMIT 5000",
	"SELECT JSON_LENGTH(" + manyObjects + ")",
	"SELECT JSON_DEPTH(" + manyObjects + ")",
	"SELECT JSON_KEYS(" + manyObjects + ")",
	"SELECT JSON_CONTAINS('[]', " + manyObjects + ")",
	"SELECT JSON_OVERLAPS('[]', " + manyObjects + ")",
	"SELECT JSON_SET(" + manyObjects + ", '$[0]', 1) IS NULL",
	"SELECT 1 MEMBER OF (" + manyObjects + ")",
	"SELECT CAST(" + manyObjects + " AS JSON) IS NULL",
	"SELECT id FROM chat.messages WHERE JSON_LENGTH(" + manyObjects + ") = 1",
	`SELECT JSON_EXTRACT(CONCAT('[', REPEAT('{"a":1},', 1000), b.id, ']'), '$') AS j FROM chat.messages a, chat.messages b ORDER BY j`,
}

func TestMemory_statementLimit(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{}, 8<<20)
	for _, sql := range sortsAndDocuments {
		_, err := f.DB.Query(t.Context(), enginetest.Alice, sql)
		f.wantRefusal(err, fault.ResultTooLarge, "limits.statement_memory", sql)
		f.wantEmpty(sql)
	}
	// Rows and documents that only pass through don't add up.
	f.Want(enginetest.Alice, "0", "SELECT a.id FROM chat.messages a, chat.messages b ORDER BY CONCAT(a.id, ' ', b.content) LIMIT 1")
	f.Want(enginetest.Alice, "100",
		`SELECT COUNT(*) FROM chat.messages WHERE JSON_LENGTH(CONCAT('[', REPEAT('{"a":1},', 1000), id, ']')) > 0`)
	// Validation does not build the document.
	f.Want(enginetest.Alice, "1", "SELECT JSON_VALID("+manyObjects+") + 0")
	// A subquery that ran many times has not earned the statement any credit.
	f.Fails(enginetest.Alice, fault.ResultTooLarge, `SELECT CONCAT(a.content, a.content, a.content, a.content, a.content,
		(SELECT COUNT(*) FROM (SELECT DISTINCT b.content FROM chat.messages b WHERE b.id > a.id - 1000) d)) AS s
		FROM chat.messages a, (SELECT 1 UNION SELECT 2) two ORDER BY s`)
}

func TestMemory_userLimit(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{User: 4 << 20}, 0)
	for _, sql := range append([]string{
		"SELECT a.id FROM chat.messages a, chat.messages b ORDER BY a.content, b.content",
		"SELECT DISTINCT a.content, b.id FROM chat.messages a, chat.messages b",
		"SELECT ROW_NUMBER() OVER (ORDER BY a.content) FROM chat.messages a, chat.messages b",
		"SELECT GROUP_CONCAT(a.content) FROM chat.messages a, chat.messages b",
		"SELECT a.id, b.id, MAX(a.id + 1), MAX(a.id + 2), MAX(a.id + 3) FROM chat.messages a, chat.messages b GROUP BY a.id, b.id",
		"SELECT REPEAT('x', 8000000)",
		"SELECT " + repeated("content", 500) + " FROM chat.messages",
		"SELECT LENGTH(s) FROM (SELECT CONCAT(" + repeated("UPPER(content)", 500) + ") AS s FROM chat.messages LIMIT 1) d",
		"SELECT id FROM chat.messages WHERE id IN (" + repeated("1", 20_000) + ") OR id < 0",
		"UPDATE chat.messages SET content = CONCAT(content, content, 'y')",
		"DELETE FROM chat.messages WHERE id < 20 RETURNING " + repeated("content", 20),
	}, sortsAndDocuments...) {
		_, err := f.DB.Query(t.Context(), enginetest.Alice, sql)
		f.wantRefusal(err, fault.RateLimitExceeded, "limits.user.memory", sql)
		f.wantEmpty(sql)
	}
	f.Want(enginetest.Alice, "100", "SELECT COUNT(*) FROM chat.messages WHERE content LIKE '%x'")
}

const sortedMessages = "SELECT * FROM chat.messages ORDER BY content"

func TestMemory_explainAnalyzeReleasesEverything(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{}, 0)
	f.Run(enginetest.Alice, "EXPLAIN ANALYZE "+sortedMessages)
	f.wantEmpty("EXPLAIN ANALYZE")
}

func TestMemory_statementsReleaseEverything(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{}, 0)
	f.Run(enginetest.Alice, sortedMessages)
	f.wantEmpty("a success")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := f.DB.Execute(ctx, enginetest.Alice, engine.Request{SQL: sortedMessages}, func(r *engine.Result) error {
		if _, err := r.Rows.Next(ctx); err != nil || f.used() < 1e6 {
			t.Errorf("a sort of 1 MB holds %d bytes: %v", f.used(), err)
		}
		cancel()
		_, err := r.Rows.Next(ctx)
		return err
	})
	if !fault.Is(err, fault.Cancelled) {
		t.Error(err)
	}
	f.wantEmpty("a cancellation")
}

func TestMemory_transactions(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{User: 6 << 20}, 0)
	const update = "BEGIN; UPDATE chat.messages SET content = CONCAT(content, 'y')"
	first, second := f.Client(enginetest.Alice), f.Client(enginetest.Alice)
	first.OK("", update)
	_, err := second.Send(update)
	f.wantRefusal(err, fault.RateLimitExceeded, "limits.user.memory", "a second transaction")
	second.OK("0", "SELECT COUNT(*) FROM chat.messages WHERE content LIKE '%y'; ROLLBACK")
	first.OK("", "COMMIT")
	f.wantEmpty("COMMIT")
	first.OK("", update+"; ROLLBACK")
	f.wantEmpty("ROLLBACK")
	first.OK("", update)
	first.Session.Close()
	f.wantEmpty("the end of the session")
}

func TestMemory_fullBudgetServesQuietUsersAndOperators(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{Total: 32 << 20}, 0)
	for id := 100; ; id++ {
		_, err := f.Client(enginetest.Alice).Send(fmt.Sprintf("BEGIN; INSERT INTO chat.messages VALUES (1, %d, REPEAT('x', 20000))", id))
		if err != nil || id == 1000 {
			f.wantRefusal(err, fault.RateLimitExceeded, "limits.memory", "many transactions")
			break
		}
	}
	f.Run(enginetest.Bob, "INSERT INTO chat.messages VALUES (1, 1, ?)", strings.Repeat("x", 40_000))
	f.Run(enginetest.Bob, sortedMessages)
	f.Run(enginetest.Root, "SHOW PROCESSLIST")
	f.Fails(enginetest.Root, fault.NotFound, "KILL QUERY '0-999999'")
}

// subscribe opens a live query and polls it until it is idle.
func (f memoryFixture) subscribe(sql string) (*live.Subscription, error) {
	s, err := f.DB.Subscribe(f.T.Context(), enginetest.Alice, engine.Subscription{SQL: sql, Options: live.SubscribeOptions{BatchSize: 1}})
	if err != nil {
		return nil, err
	}
	return s, f.drain(s)
}

func (f memoryFixture) drain(s *live.Subscription) error {
	for {
		msgs, more, err := s.Poll(f.T.Context(), 100)
		for _, m := range msgs {
			if end, ok := m.(live.Ended); ok {
				return end.Err
			}
		}
		if err != nil || !more {
			return err
		}
	}
}

func TestMemory_liveQueries(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{UserLive: 8 << 20}, 0)
	for _, format := range []string{
		"SELECT DISTINCT id, CONCAT(content, '%d') AS c FROM chat.messages",
		"SELECT * FROM chat.messages WHERE id > -%d ORDER BY id LIMIT 100",
		"SELECT content, COUNT(*) FROM chat.messages WHERE id > -%d GROUP BY content",
		"SELECT id FROM chat.messages WHERE id > -%d AND content <> '" + strings.Repeat("y", 300_000) + "'",
	} {
		var open []*live.Subscription
		var err error
		for err == nil && len(open) < 20 {
			var s *live.Subscription
			if s, err = f.subscribe(fmt.Sprintf(format, len(open)+1)); err == nil {
				open = append(open, s)
			}
		}
		f.wantRefusal(err, fault.SubscriptionLimit, "limits.user.live_memory", format)
		if len(open) < 2 || len(open) > 8 {
			t.Errorf("%.80s: %d queries of 1 MB fit into 8 MiB", format, len(open))
		}
		for _, s := range open {
			s.Close(live.Unsubscribed)
		}
		f.wantEmpty(format)
	}
	if _, err := f.subscribe(sortedMessages + " LIMIT 100"); err != nil || f.used() == 0 {
		t.Fatal(err, f.used())
	}
	f.Close()
	f.wantEmpty("the shutdown")
}

func TestMemory_namedArguments(t *testing.T) {
	// Not in parallel with other tests, since it counts the allocations of the process.
	f := memoryFixture{enginetest.New(t, "", engine.Options{Storage: engine.Memory, MemoryLimits: engine.MemoryLimits{User: 16 << 20}})}
	f.Chat()
	f.Run(enginetest.Root, "CREATE PROCEDURE chat.p(j JSON, n INT, e EMBEDDING(2)) DO (SELECT n); GRANT EXECUTE ON PROCEDURE chat.p TO user")
	call := func(members string) error {
		_, err := f.DB.Query(t.Context(), enginetest.Alice, "CALL chat.p USING ($1)", "{"+members+"}")
		return err
	}
	list := "[" + strings.Repeat("1,", 500_000) + "1]"
	for members, want := range map[string]fault.Code{
		`"j":` + list + `,"n":1,"e":[1,2]`:   "",
		`"j":null,"n":` + list + `,"e":null`: fault.TypeMismatch,
		`"j":null,"n":1,"e":` + list:         fault.TypeMismatch,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := call(members)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; fault.CodeOf(err) != want || allocated > 30<<20 {
			t.Errorf("%.20s allocates %d MiB, and gives %v", members, allocated>>20, err)
		}
	}
	err := call(`"j":[` + strings.Repeat(`{"a":1},`, 200_000) + `1],"n":1,"e":null`)
	f.wantRefusal(err, fault.RateLimitExceeded, "limits.user.memory", "200,000 keys")
	f.wantEmpty("the calls")
}

func TestMemory_liveExtremes(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{UserLive: 512 << 10}, 0)
	const sql = "SELECT id, MAX(content) FROM chat.messages GROUP BY id"
	_, err := f.subscribe(sql)
	f.wantRefusal(err, fault.SubscriptionLimit, "limits.user.live_memory", sql)
	f.wantEmpty(sql)
}

func TestMemory_stalledSubscribersPayForTheirVersions(t *testing.T) {
	f := newMemoryFixture(t, engine.MemoryLimits{UserLive: 16 << 20}, 0)
	var err error
	for i := 0; err == nil && i < 20; i++ { // each stops after its first batch
		f.Run(enginetest.Alice, "UPDATE chat.messages SET content = CONCAT('y', content)")
		_, err = f.subscribe("SELECT * FROM chat.messages ORDER BY id LIMIT 100")
	}
	f.wantRefusal(err, fault.SubscriptionLimit, "limits.user.live_memory", "20 versions of 1 MB")
}
