package crash_test

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// The flow counts its writes, so that a repeated step shows, and lists each order's changes.
const forkSchema = `CREATE NAMESPACE a;
	CREATE TABLE a.orders (id INT PRIMARY KEY, tag INT);
	CREATE TABLE a.ledger (tag INT PRIMARY KEY, former INT, booked INT DEFAULT 1, sent INT DEFAULT 0);
	CREATE TABLE a.trail (id INT PRIMARY KEY, tags TEXT);
	CREATE TABLE a.notes (id INT PRIMARY KEY, body TEXT) WITH (HISTORY = '7d');
	CREATE TABLE a.customers (id BIGINT AUTO_INCREMENT PRIMARY KEY, tag INT);
	CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'u0'; ALTER GROUP 'room' ADD MEMBER 'u1';
	CREATE TOPIC a.work; ALTER TOPIC a.work ADD SOURCE a.orders ON INSERT, UPDATE WITH (payload = 'diff');
	CREATE FLOW a.ship ON INSERT, UPDATE OF a.orders DO (
		INSERT INTO a.ledger (tag, former) VALUES (NEW.tag, OLD.tag) ON DUPLICATE KEY UPDATE booked = booked + 1;
		HTTP POST '%s' BODY JSON_OBJECT('tag', NEW.tag, 'owner', EVENT.owner, 'run', RUN.id);
		INSERT INTO a.trail VALUES (NEW.id, NEW.tag) ON DUPLICATE KEY UPDATE tags = CONCAT(tags, ' ', NEW.tag);
		UPDATE a.ledger SET sent = sent + 1 WHERE tag = NEW.tag
	) WITH (retries = 100, backoff = '100ms')`

// TestFork kills a server with pending work. One side of the fork restarts it, and the other restores
// its backup on a new server with another number of shards. Both must come to the same end.
func TestFork(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		name          string
		first, last   string // kinds of backups, in the middle of the history and at its end
		before, after int    // shards
		interrupted   bool   // the new server is killed too
	}{
		{"full", "", "", 4, 1, false},
		{"incremental", "", "INCREMENTAL", 2, 7, false},
		{"continuous", "CONTINUOUS", "", 5, 3, false},
		{"interrupted", "", "INCREMENTAL", 3, 4, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFork(t, uint64(i))
			original := f.start(c.before)
			root := original.Root()
			testkit.Must(t, root, fmt.Sprintf(forkSchema, f.service.URL))
			f.write(original, 40)
			f.awaitRuns(root)
			f.takeCalls(false)
			f.write(original, 40)
			f.acknowledged = len(f.consume(root, 10))
			waitFor(t, root, "FLUSH TABLE a.notes")
			waitFor(t, root, "BACKUP DATABASE TO STORAGE safe "+c.first)
			f.write(original, 60)
			f.acknowledged += len(f.consume(root, 10))
			if c.first == "CONTINUOUS" {
				awaitShipment(t, root)
				f.awaitMerge()
				f.write(original, 10)
				awaitShipment(t, root)
			} else {
				waitFor(t, root, "BACKUP DATABASE TO STORAGE safe "+c.last)
			}
			original.Process(t).Kill()

			replacement := f.start(c.after)
			f.takeCalls(true)
			job := testkit.Must(t, replacement.Root(), "RESTORE DATABASE FROM STORAGE safe").Rows[0][0]
			if c.interrupted {
				for range f.r.IntN(300) { // somewhere in the restore
					testkit.Must(t, replacement.Root(), "SELECT 1")
				}
				replacement.CrashAndRestart(t)
			}
			testkit.Must(t, replacement.Root(), "WAIT FOR JOB $1", job)
			got := f.finish(replacement)
			original.CrashAndRestart(t)
			for what, want := range f.finish(original) {
				if len(want) == 0 {
					t.Errorf("the history has no %s to compare", what)
				} else if !slices.Equal(got[what], want) {
					t.Errorf("%s after a restore:\n%s\nafter a restart:\n%s", what,
						strings.Join(got[what], "\n"), strings.Join(want, "\n"))
				}
			}
		})
	}
}

// awaitShipment waits until the continuous backup has all that was written.
func awaitShipment(t *testing.T, root *blackbox.Client) {
	t.Helper()
	now := testkit.Must(t, root, "SELECT CAST(NOW(6) AS CHAR)").Strings()[0][0]
	testkit.Must(t, root, "CREATE NAMESPACE shipped; DROP NAMESPACE shipped") // an idle server ships nothing
	testkit.Eventually(t, "the shipment", func() bool {
		return testkit.Must(t, root, "SELECT 1 FROM system.backups WHERE reaches >= $1", now).RowCount > 0
	})
}

type fork struct {
	t       *testing.T
	r       *rand.Rand
	backups string
	service *httptest.Server

	requests             []forkRequest
	orders, acknowledged int // numbers of changes to a.orders

	mu    sync.Mutex
	up    bool
	calls map[string]bool // that the service has accepted
}

type forkRequest struct {
	caller    int
	sql, time string
	customer  int // the id that it was given, or 0
}

func newFork(t *testing.T, stream uint64) *fork {
	f := &fork{t: t, r: rand.New(rand.NewPCG(testkit.Seed(t), stream)), backups: t.TempDir()}
	f.takeCalls(true)
	f.service = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		f.mu.Lock()
		defer f.mu.Unlock()
		if !f.up || err != nil {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		f.calls[string(body)+" "+r.Header.Get("webhook-id")] = true
	}))
	t.Cleanup(f.service.Close)
	return f
}

// takeCalls returns the calls since its last use, and turns the service on or off.
func (f *fork) takeCalls(up bool) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	calls := slices.Sorted(maps.Keys(f.calls))
	f.up, f.calls = up, make(map[string]bool)
	return calls
}

func (f *fork) start(shards int) *testkit.Server {
	s := testkit.Start(f.t, fmt.Sprint("KALAMDB_STORAGE_SHARDS=", shards), "KALAMDB_BACKUP_MERGE_INTERVAL=2s",
		"KALAMDB_BACKUP_KEY="+strings.Repeat("ab", 32), "KALAMDB_FLOWS_HOSTS="+f.service.Listener.Addr().String())
	testkit.Must(f.t, s.Root(), "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+f.backups+"')")
	return s
}

func (f *fork) awaitMerge() {
	testkit.Eventually(f.t, "a merge of shipments", func() bool {
		merges, err := filepath.Glob(filepath.Join(f.backups, "backups", "*-incremental-*"))
		return err == nil && len(merges) > 0
	})
}

// client returns a caller's client. The first two write in a group.
func (f *fork) client(s *testkit.Server, caller int) *blackbox.Client {
	c := s.User(f.t, fmt.Sprint("u", caller))
	if caller < 2 {
		c.Group = "room"
	}
	return c
}

// send sends request n, which has its number as its id and label.
func (f *fork) send(s *testkit.Server, n int) *blackbox.Result {
	r := f.requests[n]
	a, err := f.client(s, r.caller).Post(f.t.Context(), "/v1/api/sql", "application/json",
		strings.NewReader(fmt.Sprintf(`{"sql": %q, "request_id": "r%d", "label": "l%[2]d"}`, r.sql, n)))
	if err != nil || a.Error != nil {
		f.t.Fatalf("%s: %v, %+v", r.sql, err, a)
	}
	return &a.Results[0]
}

// write makes random changes. Half of them are orders.
func (f *fork) write(s *testkit.Server, count int) {
	for range count {
		n, id := len(f.requests), f.r.IntN(3)
		sql := []string{
			fmt.Sprintf("REPLACE INTO a.notes VALUES (%d, 'note %d')", id, n),
			fmt.Sprintf("REPLACE INTO a.notes VALUES (0, 'note %d'), (1, 'note %[1]d')", n),
			fmt.Sprintf("UPDATE a.notes SET body = CONCAT(body, ' and %d')", n),
			fmt.Sprintf("DELETE FROM a.notes WHERE id = %d", id),
			fmt.Sprintf("INSERT INTO a.customers (tag) VALUES (%d) RETURNING id; DELETE FROM a.customers", n),
		}[f.r.IntN(5)]
		if n%2 == 0 {
			sql = fmt.Sprintf("INSERT INTO a.orders VALUES (%d, %d) ON DUPLICATE KEY UPDATE tag = %[2]d", id, n)
			f.orders++
		}
		f.requests = append(f.requests, forkRequest{caller: f.r.IntN(owners), sql: sql})
		if result := f.send(s, n); len(result.Rows) > 0 {
			f.requests[n].customer = f.number(result)
		}
		f.requests[n].time = testkit.Must(f.t, s.Root(), "SELECT CAST(NOW(6) AS CHAR)").Strings()[0][0]
	}
}

func (f *fork) number(r *blackbox.Result) int {
	n, err := strconv.Atoi(r.Strings()[0][0])
	if err != nil {
		f.t.Fatal(err)
	}
	return n
}

func (f *fork) awaitRuns(root *blackbox.Client) {
	f.t.Helper()
	testkit.Eventually(f.t, "the runs to end", func() bool {
		return f.number(testkit.Must(f.t, root, "SELECT COUNT(*) FROM a.*.ledger WHERE sent > 0")) >= f.orders &&
			f.number(testkit.Must(f.t, root, "SELECT COUNT(*) FROM system.flow_runs WHERE ended_at IS NULL")) == 0
	})
}

// consume acknowledges some messages, and returns them sorted and without their offsets.
func (f *fork) consume(root *blackbox.Client, count int) (messages []string) {
	for len(messages) < count {
		rows := testkit.Must(f.t, root, "CONSUME FROM a.work GROUP 'workers' LIMIT $1 WAIT '30s'",
			count-len(messages)).Strings()
		if len(rows) == 0 {
			f.t.Fatalf("got %d messages, want %d", len(messages), count)
		}
		for _, row := range rows {
			messages = append(messages, fmt.Sprint(row[3:]))
		}
		testkit.Must(f.t, root, "ACK a.work GROUP 'workers' UPTO OFFSET "+rows[len(rows)-1][2])
	}
	slices.Sort(messages)
	return messages
}

// finish lets a side do its pending work, and returns all that its clients can observe.
func (f *fork) finish(s *testkit.Server) map[string][]string {
	f.t.Helper()
	root := s.Root()
	f.awaitRuns(root)
	seen := map[string][]string{"messages": f.consume(root, f.orders-f.acknowledged)}
	observe := func(what string, c *blackbox.Client, sql string) {
		seen[what] = append(seen[what], fmt.Sprint(sql, testkit.Must(f.t, c, sql).Strings()))
	}
	for n, r := range f.requests {
		again := f.send(s, n)
		seen["retries"] = append(seen["retries"], fmt.Sprint(n, again.RowCount, again.Strings()))
		observe("past rows", f.client(s, r.caller), "SELECT id, body FROM a.notes AS OF TIMESTAMP '"+r.time+"' ORDER BY id")
	}
	for _, table := range []string{"id, tag FROM a.*.orders", "tag, former, booked, sent FROM a.*.ledger",
		"id, tags FROM a.*.trail", "id, body FROM a.*.notes", "id, tag FROM a.*.customers"} {
		observe("rows", root, "SELECT _owner, "+table+" ORDER BY 1, 2")
	}
	for caller := range owners {
		observe("changes", f.client(s, caller), "SHOW CHANGES IN a.notes")
	}
	for n, r := range slices.Backward(f.requests) {
		c := f.client(s, r.caller)
		if r.customer != 0 && f.number(testkit.Must(f.t, c, "INSERT INTO a.customers (tag) VALUES (0) RETURNING id")) <= r.customer {
			f.t.Errorf("the id %d of a deleted customer can be given out again", r.customer)
		}
		if testkit.Must(f.t, c, fmt.Sprintf("SHOW CHANGES IN a.notes LABEL 'l%d'", n)).RowCount > 0 {
			testkit.Must(f.t, c, fmt.Sprintf("UNDO CHANGES LABEL 'l%d'", n))
			observe("undone labels", c, "SELECT id, body FROM a.notes ORDER BY id")
		}
	}
	testkit.WantRows(f.t, root, "SELECT COUNT(*) FROM a.*.notes", []string{"0"})
	observe("messages", root, "CONSUME FROM a.work GROUP 'workers'")
	seen["calls"] = f.takeCalls(true)
	return seen
}
