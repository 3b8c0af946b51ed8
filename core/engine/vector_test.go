package engine_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The tests store each embedding twice: in e, which has the index, and in plain, which has none.
// A query is written with {e}, and must have the same result for both columns.

type vectorBench struct {
	*bench
	r          *rand.Rand
	dimensions int
}

func vectorTable(dimensions int) string {
	return fmt.Sprintf("CREATE USER TABLE app.t (id INT PRIMARY KEY, tag INT, e EMBEDDING(%d), plain EMBEDDING(%[1]d), "+
		"INDEX by_tag (tag), VECTOR INDEX near (e))", dimensions)
}

func withVectors(b *bench, dimensions int) *vectorBench {
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, vectorTable(dimensions))
	return &vectorBench{b, rand.New(rand.NewPCG(1, 2)), dimensions}
}

func (b *vectorBench) embedding() string {
	parts := make([]string, b.dimensions)
	for i := range parts {
		parts[i] = strconv.Itoa(b.r.IntN(2001) - 700)
	}
	return "'[" + strings.Join(parts, ",") + "]'"
}

// insert returns a statement that inserts n rows with ids from first on.
func (b *vectorBench) insert(table string, first, n int) string {
	var rows []string
	for id := first; id < first+n; id++ {
		rows = append(rows, fmt.Sprintf("(%d, %d, %s, %[3]s)", id, id%3, b.embedding()))
	}
	return "REPLACE INTO " + table + " (id, tag, e, plain) VALUES " + strings.Join(rows, ", ")
}

func (b *vectorBench) nearest(table string) string {
	return "SELECT id, COSINE_DISTANCE({e}, " + b.embedding() + ") AS d FROM " + table + " ORDER BY d LIMIT 5"
}

func indexedSQL(sql string) string { return strings.ReplaceAll(sql, "{e}", "e") }
func plainSQL(sql string) string   { return strings.ReplaceAll(sql, "{e}", "plain") }

func (b *vectorBench) agree(id engine.Identity, sql string) {
	b.T.Helper()
	b.Want(id, b.Rows(id, plainSQL(sql)), indexedSQL(sql))
}

var nearestStep = regexp.MustCompile(`Nearest rows of \S+ by near.*\(rows=(\d+)`)

// candidates returns how many rows the index passes to the sort.
func (b *vectorBench) candidates(id engine.Identity, sql string) int {
	b.T.Helper()
	plan := b.Rows(id, "EXPLAIN ANALYZE "+indexedSQL(sql))
	m := nearestStep.FindStringSubmatch(plan)
	if m == nil {
		b.T.Fatalf("%s does not use the index:\n%s", sql, plan)
	}
	n, _ := strconv.Atoi(m[1])
	return n
}

// searches checks that a query has the right result, and reads few rows for it.
func (b *vectorBench) searches(id engine.Identity, sql string) {
	b.T.Helper()
	b.agree(id, sql)
	if n := b.candidates(id, sql); n == 0 || n > 60 {
		b.T.Errorf("%s sorts %d rows", sql, n)
	}
}

func TestVectorIndex_queries(t *testing.T) {
	t.Parallel()
	b := withVectors(inMemory(t), 12)
	b.Run(alice, b.insert("app.t", 0, 1500))
	b.Run(bob, b.insert("app.t", 0, 300))
	b.Run(root, "CREATE VIEW app.v AS SELECT id, e, plain FROM app.t WHERE tag > 0")
	q := b.embedding()
	for _, sql := range []string{
		"SELECT id FROM app.t ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id, COSINE_DISTANCE({q}, {e}) d FROM app.t ORDER BY d LIMIT 5 OFFSET 7",
		"SELECT tag, {e} <=> {q} FROM app.t ORDER BY 2, tag DESC LIMIT 3",
		"SELECT id, L2_DISTANCE({e}, {q}) d FROM app.t ORDER BY d LIMIT 10",
		"SELECT id FROM app.t ORDER BY VEC_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM app.t WHERE id % 2 = 1 AND {e} IS NOT NULL ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM app.t WHERE id > 600 OR id < 100 ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM app.t WHERE tag = 1 ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM app.t WHERE id % 500 = 7 ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM app.v ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 10",
		"SELECT id FROM (SELECT id, COSINE_DISTANCE({e}, {q}) d FROM app.t) x ORDER BY d LIMIT 10",
		"SELECT id FROM app.t ORDER BY COSINE_DISTANCE({e}, (SELECT plain FROM app.t WHERE id = 9)) LIMIT 10",
		"SELECT a.id, n.id FROM app.t a, LATERAL (SELECT id FROM app.t ORDER BY COSINE_DISTANCE({e}, a.plain) LIMIT 2) n WHERE a.id < 4",
	} {
		b.searches(alice, strings.ReplaceAll(sql, "{q}", q))
	}
	b.searches(bob, b.nearest("app.t"))

	zero := "'[0" + strings.Repeat(",0", 11) + "]'"
	b.Run(alice, "UPDATE app.t SET e = NULL, plain = NULL WHERE id IN (900, 5)")
	b.Run(alice, "UPDATE app.t SET e = "+zero+", plain = "+zero+" WHERE id = 70")
	b.Run(alice, "UPDATE app.t SET e = "+q+", plain = "+q+" WHERE id % 100 = 1")
	b.Want(alice, "5\n70\n900\n1\n101", "SELECT id FROM app.t ORDER BY COSINE_DISTANCE(e, "+q+") LIMIT 5")
	for _, rest := range []string{
		"ORDER BY COSINE_DISTANCE({e}, " + zero + ") LIMIT 3", "ORDER BY L2_DISTANCE({e}, " + zero + ") LIMIT 5",
		"ORDER BY COSINE_DISTANCE({e}, NULL) LIMIT 3", "ORDER BY COSINE_DISTANCE({e}, {q}) DESC LIMIT 3",
		"ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 0", "ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 5000",
		"ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 1", "ORDER BY COSINE_DISTANCE({e}, plain) LIMIT 4",
		"WHERE 1 = 0 ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 3", "WHERE {e} IS NULL ORDER BY L2_DISTANCE({e}, {q}) LIMIT 3",
		"WHERE {e} IS NOT NULL ORDER BY COSINE_DISTANCE({e}, {q}), id DESC LIMIT 4",
	} {
		b.agree(alice, strings.ReplaceAll("SELECT id FROM app.t "+rest, "{q}", q))
	}
	b.Fails(alice, fault.ValueOutOfRange, "SELECT id FROM app.t ORDER BY COSINE_DISTANCE(e, ?) LIMIT 3", []float32{1, 2})
	b.Fails(root, fault.Unsupported, "CREATE STREAM TABLE app.s (id INT PRIMARY KEY, e EMBEDDING(2), VECTOR INDEX i (e)) WITH (TTL = '1h')")
	b.Run(root, "REVOKE SELECT ON app.t FROM user")
	b.Fails(alice, fault.PermissionDenied, indexedSQL(b.nearest("app.t")))
}

func TestVectorIndex_withMatch(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (body TEXT, e EMBEDDING(2), FULLTEXT INDEX words (body), VECTOR INDEX near (e), id INT PRIMARY KEY)")
	b.Run(alice, "INSERT INTO app.t VALUES ('cat', '[1, 0]', 1), ('dog', '[1, 1]', 2), ('dog', '[1, 0.5]', 3), ('cow', '[1, 0.1]', 4)")
	b.Want(alice, "3\n2", "SELECT id FROM app.t WHERE MATCH (body) AGAINST ('dog') ORDER BY e <=> '[1, 0]' LIMIT 3")
	b.Want(alice, "1\n4", "SELECT id FROM app.t WHERE MATCH (body) AGAINST ('dog') = 0 ORDER BY e <=> '[1, 0]' LIMIT 3")
}

func TestVectorIndex_model(t *testing.T) { testVectorIndexModel(t, true) }

func TestVectorIndex_model_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testVectorIndexModel(t, false)
}

func testVectorIndexModel(t *testing.T, small bool) {
	t.Parallel()
	b := withVectors(open(t, t.TempDir(), engine.Options{Shards: 1}), 6)
	b.r = rand.New(rand.NewPCG(testkit.Seed(t), 0))
	const ids = 700
	b.Run(alice, b.insert("app.t", 0, ids))
	write := func(first int) string {
		id := first + b.r.IntN(ids)
		where := fmt.Sprintf(" WHERE id BETWEEN %d AND %d", id, id+b.r.IntN(20))
		switch b.r.IntN(8) {
		case 0:
			return "DELETE FROM app.t" + where
		case 1:
			return "UPDATE app.t SET tag = tag + 1" + where
		case 2: // ties
			return fmt.Sprintf("UPDATE app.t SET e = %s, plain = %[1]s%s", b.embedding(), where)
		case 3:
			special := []string{"NULL", "'[0,0,0,0,0,0]'"}[b.r.IntN(2)]
			return fmt.Sprintf("UPDATE app.t SET e = %s, plain = %[1]s WHERE id = %d", special, id)
		}
		return b.insert("app.t", id, 1+b.r.IntN(60))
	}
	send := func(c *enginetest.Client, sql string) string {
		t.Helper()
		rows, err := c.Send(sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return rows
	}
	direct, tx := b.Client(alice), b.Client(alice)
	send(tx, "BEGIN")
	steps := 300
	if small {
		steps = 60
	}
	for step := 0; step < steps && !t.Failed(); step++ {
		switch n := b.r.IntN(100); {
		case n < 55:
			send(direct, write(0))
		case n < 75:
			send(tx, write(0))
		case n < 80:
			b.Run(bob, write(0))
		case n < 90:
			send(tx, "ROLLBACK")
			send(tx, "BEGIN")
		case n < 93:
			b.RunJob("FLUSH TABLE app.t", "completed")
		case n < 95:
			send(direct, b.insert("app.t", 0, ids))
		default:
			send(direct, fmt.Sprintf("DELETE FROM app.t WHERE id %% 7 = %d", n%7))
		}
		for _, c := range []*enginetest.Client{direct, tx} {
			if b.r.IntN(3) == 0 {
				continue
			}
			filter := []string{"TRUE", "{e} IS NOT NULL", "id > 150", "id % 97 = 3", "tag > 0", "id < 40"}[b.r.IntN(6)]
			sql := fmt.Sprintf("SELECT id, tag, %s({e}, %s) d FROM app.t WHERE %s ORDER BY d{ties} LIMIT %d OFFSET %d",
				[]string{"COSINE_DISTANCE", "L2_DISTANCE"}[b.r.IntN(2)], b.embedding(), filter, 1+b.r.IntN(25), b.r.IntN(3))
			c.OK(send(c, plainSQL(strings.Replace(sql, "{ties}", ", id", 1))), indexedSQL(strings.Replace(sql, "{ties}", "", 1)))
		}
	}
}

func TestVectorIndex_concurrentWritesAndSearches(t *testing.T) {
	t.Parallel()
	b := withVectors(inMemory(t), 6)
	b.Run(alice, b.insert("app.t", 0, 400))
	var wg sync.WaitGroup
	for worker := range 4 {
		own := &vectorBench{b.bench, rand.New(rand.NewPCG(3, uint64(worker))), b.dimensions}
		c := b.Client(alice)
		wg.Go(func() {
			for range 40 {
				c.OK("", own.insert("app.t", 100*worker+own.r.IntN(80), 20))
				ids := "(SELECT GROUP_CONCAT(id ORDER BY id) FROM (" + own.nearest("app.t") + ") x)"
				c.OK("0", "SELECT STRCMP("+indexedSQL(ids)+", "+plainSQL(ids)+")")
			}
		})
	}
	wg.Wait()
}

func TestVectorIndex_followsTheTable(t *testing.T) {
	t.Parallel()
	b := withVectors(open(t, t.TempDir(), engine.Options{Shards: 1}), 8)
	refill := func() {
		t.Helper()
		b.Run(alice, b.insert("app.t", 0, 300))
		b.searches(alice, b.nearest("app.t"))
	}
	refill()
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	runJob := func(id engine.Identity, sql string) (firstColumn string) {
		t.Helper()
		started := b.Run(id, sql).Rows[0]
		if r := b.Run(root, "WAIT FOR JOB '"+started[len(started)-1].Str()+"'").Rows[0]; r[2].Str() != "completed" {
			t.Fatalf("%s: %v", sql, r)
		}
		return started[0].Str()
	}
	runJob(root, "BACKUP DATABASE TO STORAGE safe")
	query := b.nearest("app.t")
	saved := b.Rows(alice, plainSQL(query))
	refill()
	runJob(root, "RESTORE USER 'alice' FROM STORAGE safe")
	b.Want(alice, saved, indexedSQL(query))
	runJob(root, "RESTORE NAMESPACE app AS back FROM STORAGE safe")
	b.searches(alice, b.nearest("back.t"))

	export := runJob(alice, "EXPORT USER DATA")
	b.Run(alice, "DELETE FROM app.t")
	b.Want(alice, "", indexedSQL(query))
	runJob(alice, "IMPORT USER DATA FROM '"+export+"'")
	b.Want(alice, saved, indexedSQL(query))

	for _, sql := range []string{
		"ALTER TABLE app.t MODIFY id SMALLINT", "ALTER TABLE app.t ADD COLUMN note TEXT FIRST",
		"ALTER TABLE app.t DROP INDEX near", "CREATE VECTOR INDEX near ON app.t (e)", "TRUNCATE TABLE app.t",
	} {
		b.Run(root, sql)
		testkit.Eventually(t, "the index is ready", func() bool {
			return strings.Contains(sql, "DROP") != strings.Contains(b.Rows(alice, "EXPLAIN "+indexedSQL(query)), "Nearest")
		})
		b.agree(alice, query)
	}
	refill()

	// Nothing of an erased user stays in memory.
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long enough secret 7' ROLE user")
	carol := engine.Identity{Caller: "carol", Role: ident.RoleUser}
	before := b.DB.MemoryBudget().Stats().Used
	b.Run(carol, b.insert("app.t", 0, 1000))
	b.searches(carol, query)
	if used := b.DB.MemoryBudget().Stats().Used; used < before+1000*64 {
		t.Errorf("an array of 1,000 rows is charged %d bytes", used-before)
	}
	runJob(root, "ERASE USER 'carol'")
	testkit.Eventually(t, "the array is released", func() bool { return b.DB.MemoryBudget().Stats().Used <= before })

	b.Close()
	b.Open()
	b.searches(alice, query)
}

func TestVectorIndex_writesDoNotReloadTheArray(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	b := withVectors(open(t, t.TempDir(), engine.Options{Cold: cold.Options{CacheBytes: 1, FileBytes: 1},
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) }}), 32)
	b.Run(alice, b.insert("app.t", 0, 300))
	b.RunJob("FLUSH TABLE app.t", "completed")
	b.searches(alice, b.nearest("app.t"))

	down.Store(true) // a search that reads a cold row now fails
	for id := range 3 {
		q := b.embedding()
		b.Run(alice, "INSERT INTO app.t VALUES (1000, "+strconv.Itoa(id)+", "+q+", "+q+") ON DUPLICATE KEY UPDATE "+
			"tag = VALUES(tag), e = VALUES(e), plain = VALUES(plain)")
		sql := "SELECT tag FROM app.t ORDER BY COSINE_DISTANCE({e}, " + q + ") LIMIT 1"
		b.Want(alice, strconv.Itoa(id), indexedSQL(sql))
		b.Fails(alice, fault.StorageUnavailable, plainSQL(sql))
	}
}

func TestVectorIndex_groups(t *testing.T) {
	t.Parallel()
	b := withVectors(inMemory(t), 8)
	for _, g := range []string{"a", "b", "c"} {
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.Run(root, "ALTER GROUP '"+g+"' ADD MEMBER 'alice'")
		b.Run(alice, b.insert("app."+g+".t", 0, 300))
	}
	query := strings.Replace(b.nearest("app.groups.t"), "id", "_owner, id", 1)
	b.searches(alice, query)
	b.searches(alice, b.nearest("app.b.t"))
	b.agree(alice, strings.Replace(query, "ORDER", "WHERE _owner = 'b' AND id > 20 ORDER", 1))
	b.agree(root, b.nearest("app.*.t"))
	b.Run(root, "ALTER GROUP 'b' DROP MEMBER 'alice'")
	b.searches(alice, query)
	b.Want(bob, "", indexedSQL(query))
}

func TestVectorIndex_memory_system(t *testing.T) {
	t.Parallel()
	const share = 1 << 20
	b := withVectors(open(t, "", engine.Options{Storage: engine.Memory,
		MemoryLimits: engine.MemoryLimits{Total: 8 * share, User: share}}), 64)
	fill := func(id engine.Identity, from, to int) {
		for ; from < to; from += 25 {
			b.Run(id, b.insert("app.t", from, 25))
		}
	}
	used := func() int64 { return b.DB.MemoryBudget().Stats().Used }
	fill(bob, 0, 1000)
	b.searches(bob, b.nearest("app.t"))
	ofBob := used()
	fill(alice, 0, 5000)
	b.searches(alice, b.nearest("app.t"))
	if n := used() - ofBob; n < 5000*96 || n > share {
		t.Errorf("alice's array is charged %d bytes", n)
	}

	// Her array makes way for her statement, and bob's stays.
	b.Want(alice, "700000", "SELECT LENGTH(REPEAT('x', 700000))")
	if got := b.DB.MemoryBudget().Stats(); got.Used != ofBob || got.Refusals != 0 {
		t.Errorf("after a large statement: %+v, want %d bytes", got, ofBob)
	}

	fill(alice, 5000, 11000)
	query := b.nearest("app.t")
	b.agree(alice, query)
	if n := b.candidates(alice, query); n != 11000 || used() != ofBob {
		t.Errorf("with an array that does not fit: %d rows sorted, %d bytes used, want %d", n, used(), ofBob)
	}
}

// testClusterVectorIndex searches on every node, with groups that are on other nodes too.
func testClusterVectorIndex(t *testing.T, ns *nodes) {
	b := &vectorBench{r: rand.New(rand.NewPCG(4, 5)), dimensions: 8}
	ns.must(1, root, "CREATE NAMESPACE app")
	ns.must(1, root, wordsAndVectorTable(8))
	tables := []string{"app.t"}
	for _, g := range []string{"a", "b", "c", "d"} {
		ns.must(1, root, "CREATE GROUP '"+g+"'")
		ns.must(1, root, "ALTER GROUP '"+g+"' ADD MEMBER 'alice'")
		tables = append(tables, "app."+g+".t")
	}
	for round := range 2 {
		for _, table := range tables {
			ns.must(1, alice, b.insertWithWords(table, 50*round, 100))
		}
		for node := ident.NodeID(1); node <= 3; node++ {
			hybrid := "SELECT _owner, id, HYBRID_SCORE(MATCH (body) AGAINST ('w1 w2'), {e} <=> " + b.embedding() +
				") h FROM app.groups.t ORDER BY h DESC, _owner, id LIMIT 5"
			for _, sql := range []string{b.nearest("app.t"), b.nearest("app.groups.t"), hybrid,
				strings.NewReplacer("_owner, ", "", "groups.", "").Replace(hybrid)} {
				if got, want := ns.must(node, alice, indexedSQL(sql)), ns.must(node, alice, plainSQL(sql)); got != want || got == "" {
					t.Errorf("node %d, %s: %s, want %s", node, sql, got, want)
				}
			}
		}
	}
}
