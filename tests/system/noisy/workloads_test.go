package noisy_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const schema = `CREATE NAMESPACE app;
	CREATE TABLE app.notes (id INT PRIMARY KEY, v TEXT);
	CREATE TABLE app.small (id INT PRIMARY KEY, v TEXT);
	CREATE TABLE app.wide (id INT PRIMARY KEY, v TEXT);
	CREATE TABLE app.scratch (id BIGINT PRIMARY KEY, v TEXT);
	CREATE TABLE app.events (id BIGINT AUTO_INCREMENT PRIMARY KEY, v TEXT);
	CREATE TABLE app.tasks (id BIGINT AUTO_INCREMENT PRIMARY KEY, v TEXT)`

// smallRows returns the 1,000 rows of app.small, for a VALUES clause.
func smallRows() string {
	var rows []string
	for i := range 1000 {
		rows = append(rows, fmt.Sprintf("(%d, 'row %d')", i, i))
	}
	return strings.Join(rows, ",")
}

// userData returns the statements that give a noisy user 1,000 small rows and 10 MB of wide ones.
func userData() []string {
	statements := []string{"INSERT INTO app.small VALUES " + smallRows()}
	for i := range 10 {
		statements = append(statements, fmt.Sprint("INSERT INTO app.wide SELECT id, REPEAT('x', 100000) FROM app.small WHERE id DIV 10 = ", i))
	}
	return statements
}

// workload is one way to be expensive.
type workload struct {
	name     string
	workers  int // for each user
	run      func(context.Context, *noisyUser) error
	pause    time.Duration // between two runs; if 0, only after a refusal
	expected []string      // codes of errors that the workload causes itself, and no limit
	// mayBeCut is set where the server may close the connection: it refuses a request before the
	// body has arrived, or the client does not read.
	mayBeCut bool
}

// phase is a time in which all noisy users run the same workloads, to exhaust one resource.
type phase struct {
	name      string
	workloads []workload
}

func phases() []phase {
	list := []phase{
		{"processor", processorWorkloads()}, {"memory", memoryWorkloads()}, {"results", resultWorkloads()},
		{"bodies", bodyWorkloads()}, {"writes", writeWorkloads()}, {"transactions", transactionWorkloads()},
		{"live", liveWorkloads()}, {"uploads", uploadWorkloads()}, {"exports", exportWorkloads()},
		{"flood", floodWorkloads()}, {"flows", flowWorkloads()}, {"runaway", runawayWorkloads()},
	}
	everything := phase{name: "everything"}
	for _, p := range list {
		for _, w := range p.workloads {
			w.workers = 1
			everything.workloads = append(everything.workloads, w)
		}
	}
	return append(list, everything)
}

func statement(name string, workers int, sql string) workload {
	body := encodeSQL(sql)
	return workload{name: name, workers: workers, run: func(ctx context.Context, u *noisyUser) error {
		_, err := u.do(ctx, sqlRequest(body))
		return err
	}}
}

func processorWorkloads() []workload {
	return []workload{
		statement("cross join", 8, "SELECT COUNT(*) FROM app.small a, app.small b, app.small c WHERE a.id + b.id <> c.id"),
		statement("subquery", 4, "SELECT SUM((SELECT COUNT(*) FROM app.wide w WHERE w.v LIKE CONCAT('%', s.v, '%'))) FROM app.small s"),
		statement("recursion", 4, "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 9000) "+
			"SELECT COUNT(*) FROM r, app.small"),
	}
}

func memoryWorkloads() []workload {
	return []workload{
		statement("sort with LIMIT", 2, "SELECT REPEAT(a.v, 8000) AS s, REPEAT(b.v, 8001) FROM app.small a, app.small b ORDER BY s LIMIT 10000"),
		statement("sort", 2, "SELECT a.id, b.id, CONCAT(a.v, b.v) AS s FROM app.small a, app.small b ORDER BY s"),
		statement("groups", 2, "SELECT COUNT(DISTINCT CONCAT(w.id, LEFT(w.v, 10000))), GROUP_CONCAT(w.v) "+
			"FROM app.wide w, app.small s GROUP BY s.id"),
		statement("window", 2, "SELECT MAX(n) FROM (SELECT ROW_NUMBER() OVER (ORDER BY CONCAT(a.v, b.v)) AS n FROM app.small a, app.small b) x"),
		statement("JSON", 2, `SELECT JSON_LENGTH(CONCAT('[', REPEAT('{"a":1},', 2000000), '1]'))`),
		statement("long strings", 2, "SELECT LENGTH(REVERSE(REPEAT(v, 150))), LENGTH(HEX(REPEAT(v, 70))) FROM app.wide"),
	}
}

// runawayStatements returns statements that spend their time or memory where no row is read: in the
// planner, in a single function call, or in the rows that a sort keeps. The last one only reads rows.
func runawayStatements() []struct{ name, sql string } {
	join, ctes := "SELECT COUNT(*) FROM app.small t0", "WITH c0 AS (SELECT 1 AS x)"
	for i := 1; i < 14; i++ {
		join += fmt.Sprintf(" JOIN app.small t%d ON t%[1]d.id = t%d.id", i, i-1)
	}
	for i := 1; i <= 21; i++ {
		ctes += fmt.Sprintf(", c%d AS (SELECT a.x FROM c%d a JOIN c%[2]d b ON a.x = b.x)", i, i-1)
	}
	return []struct{ name, sql string }{
		{"join of 14 tables", join},
		{"chained CTEs", ctes + " SELECT x FROM c21"},
		{"long LIKE", "SELECT REPEAT('a', 1000000) LIKE CONCAT('%', REPEAT('a_', 10000), 'b%')"},
		{"long REGEXP_LIKE", "SELECT REGEXP_LIKE(REPEAT('ab', 2000000), CONCAT(REPEAT('(a|b)?', 500), 'c'))"},
		{"wide rows in a sort", "SELECT REPEAT(a.v, 8000) AS s, REPEAT(a.v, 8001), REPEAT(a.v, 8002), REPEAT(a.v, 8003) " +
			"FROM app.small a, app.small b ORDER BY s LIMIT 10000"},
		{"large JSON document", `SELECT JSON_LENGTH(CONCAT('[', REPEAT('{"a":1},', 2000000), '1]'))`},
		{"endless join", "SELECT COUNT(*) FROM app.small a, app.small b, app.small c, app.small d WHERE a.id + b.id <> c.id + d.id"},
	}
}

func runawayWorkloads() (list []workload) {
	for _, s := range runawayStatements() {
		list = append(list, statement(s.name, 1, s.sql))
	}
	return list
}

func resultWorkloads() []workload {
	body := encodeSQL("SELECT v FROM app.wide WHERE id < 70") // fits a user's share, but not the buffers of a socket
	return []workload{
		statement("huge result", 1, "SELECT w.v FROM app.wide w, app.small s"),
		statement("large result", 2, "SELECT v FROM app.wide WHERE id < 20"),
		{name: "unread result", workers: 8, mayBeCut: true, run: func(ctx context.Context, u *noisyUser) error {
			r := sqlRequest(body)
			r.stall = 8 * time.Second
			_, err := u.do(ctx, r)
			return err
		}},
	}
}

func bodyWorkloads() []workload {
	send := func(name string, body []byte) workload {
		return workload{name: name, workers: 2, mayBeCut: true, run: func(ctx context.Context, u *noisyUser) error {
			_, err := u.do(ctx, sqlRequest(body))
			return err
		}}
	}
	long := []byte(`{"sql": "SELECT LENGTH($1)", "params": ["` + strings.Repeat("x", 15<<20) + `"]}`)
	return []workload{
		send("long parameter", long),
		send("large array", []byte(`{"sql": "SELECT JSON_LENGTH($1)", "params": [[`+strings.Repeat("[],", 300_000)+`1]]}`)),
		send("long statement", encodeSQL("SELECT COUNT(*) FROM app.small WHERE id IN ("+strings.Repeat("1,", 45_000)+"1)")),
		{name: "unfinished body", workers: 8, mayBeCut: true, run: func(ctx context.Context, u *noisyUser) error {
			r := sqlRequest(nil)
			r.body = io.MultiReader(bytes.NewReader(long[:1000_000]), stalledReader{ctx})
			_, err := u.do(ctx, r)
			return err
		}},
	}
}

// stalledReader is the end of a request body that never arrives.
type stalledReader struct{ ctx context.Context }

func (r stalledReader) Read([]byte) (int, error) {
	wait(r.ctx, 5*time.Second)
	return 0, io.ErrUnexpectedEOF
}

func writeWorkloads() []workload {
	conflicts := []string{"TRANSACTION_CONFLICT"}
	churn := func(name, insert string) workload {
		return workload{name: name, workers: 2, expected: conflicts, run: func(ctx context.Context, u *noisyUser) error {
			first := u.next() * 1_000_000
			if err := u.sql(ctx, insert, first); err != nil {
				return err
			}
			return u.sql(ctx, "DELETE FROM app.scratch WHERE id >= %d AND id < %d", first, first+1_000_000)
		}}
	}
	copies := func(n int) string {
		return fmt.Sprintf("INSERT INTO app.scratch SELECT %%d + a.id * 1000 + b.id, b.v "+
			"FROM (SELECT id FROM app.small ORDER BY id LIMIT %d) a, app.small b", n)
	}
	rewrite := statement("rewrite rows", 2, "UPDATE app.wide SET v = CONCAT(SUBSTRING(v, 37), UUID())")
	rewrite.expected = conflicts
	return []workload{
		rewrite,
		churn("many rows", copies(90)),
		churn("some rows", copies(9)),
		churn("large rows", "INSERT INTO app.scratch SELECT %d + id, v FROM app.wide"),
		churn("some large rows", "INSERT INTO app.scratch SELECT %d + id, v FROM app.wide WHERE id < 15"),
	}
}

func transactionWorkloads() []workload {
	return []workload{{name: "open transaction", workers: 16, run: func(ctx context.Context, u *noisyUser) error {
		return u.withSocket(ctx, func(s *blackbox.Socket) error {
			for i := 0; ; i++ {
				sql := "BEGIN"
				if i > 0 {
					sql = fmt.Sprintf("INSERT INTO app.scratch SELECT -%d - id, v FROM app.wide WHERE id < 10", u.next()*1000)
				}
				if err := s.Send(map[string]any{"type": "query", "id": fmt.Sprint(i), "sql": sql}); err != nil {
					return err
				}
				if _, err := await(ctx, s, "result"); err != nil {
					wait(ctx, 2*time.Second) // keeps whatever the transaction still holds
					return err
				}
				wait(ctx, 300*time.Millisecond)
			}
		})
	}}}
}

func liveWorkloads() []workload {
	// Subscribes until it is refused, and then keeps the live queries open without reading.
	hoard := func(name, sql string) workload {
		return workload{name: name, workers: 1, mayBeCut: true, run: func(ctx context.Context, u *noisyUser) error {
			return u.withSocket(ctx, func(s *blackbox.Socket) error {
				for {
					id := u.next()
					if err := s.Send(subscribe(fmt.Sprint(id), fmt.Sprintf(sql, id))); err != nil {
						return err
					}
					if _, err := await(ctx, s, "initial_data_batch"); err != nil {
						u.record(ctx, workload{name: name, mayBeCut: true}, err)
						wait(ctx, 10*time.Second)
						return nil
					}
					wait(ctx, 100*time.Millisecond)
				}
			})
		}}
	}
	change := statement("change under live queries", 1, "UPDATE app.small SET v = UUID() WHERE id = 1; "+
		"UPDATE app.wide SET v = CONCAT(SUBSTRING(v, 37), UUID()) WHERE id = 1")
	change.pause, change.expected = 100*time.Millisecond, []string{"TRANSACTION_CONFLICT"}
	return []workload{
		change,
		hoard("large live result", "SELECT DISTINCT id, CONCAT(v, '%d') AS v FROM app.wide WHERE id < 10"),
		hoard("large live window", "SELECT id, v FROM app.wide WHERE id < 1000 + %d ORDER BY v LIMIT 10"),
		hoard("slow live query", "SELECT COUNT(*) + %d FROM app.small a, app.small b WHERE a.id < 100 AND a.v <> b.v"),
		hoard("unread live query", "SELECT * FROM app.wide WHERE id = 1 OR id = -%d"),
	}
}

func uploadWorkloads() []workload {
	random := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	content := func(n int64) io.Reader { return bytes.NewReader(random[n%100_000:]) }
	return []workload{
		{name: "file", workers: 4, mayBeCut: true, run: func(ctx context.Context, u *noisyUser) error {
			n := u.next()
			path := fmt.Sprint("/v1/files/app/file", n)
			if _, err := u.do(ctx, request{method: http.MethodPut, path: path, body: content(n)}); err != nil {
				return err
			}
			_, err := u.do(ctx, request{method: http.MethodDelete, path: path})
			return err
		}},
		{name: "unfinished upload", workers: 2, mayBeCut: true, pause: time.Second, run: func(ctx context.Context, u *noisyUser) error {
			n := u.next()
			path := base64.StdEncoding.EncodeToString(fmt.Append(nil, "app/upload", n))
			created, err := u.do(ctx, request{method: http.MethodPost, path: "/v1/uploads", header: http.Header{
				"Tus-Resumable": {"1.0.0"}, "Upload-Length": {fmt.Sprint(len(random) + 1)}, "Upload-Metadata": {"path " + path},
			}})
			if err != nil {
				return err
			}
			location, err := url.Parse(created.Get("Location"))
			if err != nil {
				return err
			}
			_, err = u.do(ctx, request{method: http.MethodPatch, path: location.Path, body: content(n), header: http.Header{
				"Tus-Resumable": {"1.0.0"}, "Upload-Offset": {"0"}, "Content-Type": {"application/offset+octet-stream"},
			}})
			return err
		}},
		{name: "archive", workers: 2, mayBeCut: true, pause: time.Second, run: func(ctx context.Context, u *noisyUser) error {
			_, err := u.do(ctx, request{method: http.MethodPost, path: "/v1/api/exports", body: content(u.next()),
				header: http.Header{"Content-Type": {"application/zip"}}})
			return err
		}},
	}
}

func exportWorkloads() []workload {
	return []workload{statement("export", 4, "EXPORT USER DATA"), statement("usage", 2, "SHOW USAGE")}
}

func floodWorkloads() []workload {
	flood := statement("small request", 2, "SELECT v FROM app.small WHERE id = 1")
	flood.pause = 5 * time.Millisecond
	return []workload{flood, {name: "sockets", workers: 2, pause: 50 * time.Millisecond, run: func(ctx context.Context, u *noisyUser) error {
		return u.withSocket(ctx, func(s *blackbox.Socket) error {
			if err := s.Send(subscribe("1", "SELECT * FROM app.small")); err != nil {
				return err
			}
			_, err := await(ctx, s, "initial_data_batch")
			return err
		})
	}}}
}

func flowWorkloads() []workload {
	// Creates another flow of the kind, up to ten for each user, and triggers all of them.
	flow := func(name, table, steps string) workload {
		return workload{name: name, workers: 1, pause: time.Second, run: func(ctx context.Context, u *noisyUser) error {
			id := fmt.Sprintf("%s_%s_%d", u.name, strings.ReplaceAll(name, " ", "_"), u.next()%10)
			return u.sql(ctx, "CREATE OR REPLACE FLOW app.%s ON INSERT OF app.%s DO (%s) WITH (owner_concurrency = 16, retries = 20); "+
				"INSERT INTO app.%[2]s (v) SELECT v FROM app.wide ORDER BY id LIMIT 3", id, table, steps)
		}}
	}
	return []workload{
		flow("multiplying flow", "events", "INSERT INTO app.events (v) SELECT v FROM app.small WHERE id < 100"),
		flow("slow flow", "tasks", "SELECT COUNT(*) FROM app.small a, app.small b, app.small c WHERE a.id + b.id <> c.id"),
		flow("waiting flow", "tasks", "STEP s SELECT REPEAT(v, 5) AS v FROM app.wide LIMIT 1; WAIT '1h'; SELECT LENGTH(STEP.s.v), NEW.v"),
	}
}
