package bucket_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/s3test"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

var (
	objects  = flag.Int("objects", 0, "number of backup objects in the bucket; 0 skips the test")
	duration = flag.Duration("duration", 15*time.Second, "how long to write")
)

const (
	delay      = 20 * time.Millisecond // of each request to the bucket
	maxLag     = 2 * time.Second
	maxListing = 3 * time.Second
	writeEvery = 100 * time.Millisecond
	files      = 150 // a full backup to a new path uploads each of them
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestSlowBucket(t *testing.T) {
	if *objects == 0 {
		t.Skip("this test measures times, so it runs alone: make s3")
	}
	b := start(t)
	b.fill()

	// From here on the server ships at its default interval.
	b.proxy.SetDelay(delay)
	b.restart("KALAMDB_BACKUP_MERGE_INTERVAL=24h")
	b.measureLag(func() { b.wait(2 * writeEvery) }) // returns when the series has resumed
	b.proxy.TakeCounts()
	idle := time.Now()
	b.wait(min(*duration/5, time.Minute))
	b.logRequests("idle", idle)

	b.restart(fmt.Sprint("KALAMDB_BACKUP_MERGE_INTERVAL=", min(*duration/3, 10*time.Minute)))
	b.checkListings()
	before := b.objects()

	b.proxy.TakeCounts()
	began := time.Now()
	worst := b.measureLag(func() {
		// Requests are counted in the first sixth, in which the server only ships.
		b.wait(*duration / 6)
		b.logRequests("shipping", began)
		busy := time.Now()
		b.checkListings()
		b.job("BACKUP DATABASE TO STORAGE s3")
		b.wait(time.Until(began.Add(*duration / 2)))
		b.job("BACKUP DATABASE TO STORAGE s3 PATH 'second'")
		b.checkListings()
		b.wait(time.Until(began.Add(*duration)))
		b.logRequests("shipping, merges, two full backups and listings", busy)
	})
	t.Logf("worst lag: %v in %v of writes", worst.Round(time.Millisecond), time.Since(began).Round(time.Second))
	if worst > maxLag {
		t.Errorf("the backup was %v behind; the limit is %v", worst, maxLag)
	}
	after := b.objects()
	t.Logf("backup objects: %d before, %d after", len(before), len(after))
	if !slices.ContainsFunc(before, func(name string) bool { return !slices.Contains(after, name) }) {
		t.Error("no object was deleted, so the lag was not measured during a merge")
	}

	b.checkRestore()
}

// bench is a server with a continuous backup to a slow bucket.
type bench struct {
	t      *testing.T
	s3     *s3test.Server
	proxy  *s3test.Proxy
	server *blackbox.Process
	client *blackbox.Client
	backup string // id of the continuous backup
	rows   int
}

func start(t *testing.T) *bench {
	b := &bench{t: t, s3: s3test.Start(t, t.TempDir())}
	b.proxy = b.s3.Proxy(t)
	var err error
	b.server, err = blackbox.Start(t.Context(), blackbox.Options{
		Binary: testkit.Binary(t, "kalamdb-server"), DataDir: filepath.Join(t.TempDir(), "data"),
		Env: []string{"KALAMDB_BACKUP_SHIP_INTERVAL=10ms", "KALAMDB_BACKUP_MERGE_INTERVAL=24h"},
	})
	b.check(err)
	t.Cleanup(func() {
		if b.server.Kill(); t.Failed() {
			t.Log(b.server.Tail(30))
		}
	})
	b.client = &blackbox.Client{URL: b.server.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
	b.sql("CREATE NAMESPACE app; CREATE TABLE app.t (id BIGINT PRIMARY KEY, body TEXT)")
	b.sql(fmt.Sprintf("CREATE STORAGE s3 TYPE s3 WITH (uri = '%s', credentials = '%s')",
		b.s3.URI("safe", b.proxy.Endpoint), b.s3.Credentials()))
	for i := range files {
		b.upload(fmt.Sprint("file-", i))
	}
	return b
}

func (b *bench) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) sql(text string) [][]string {
	b.t.Helper()
	result, err := b.client.SQL(b.t.Context(), text)
	if err != nil {
		b.t.Fatalf("%s: %v", text, err)
	}
	return result.Strings()
}

// job runs a statement, waits until its job has completed, and returns the first value of its result.
func (b *bench) job(text string) string {
	b.t.Helper()
	began, row := time.Now(), b.sql(text)[0]
	id := row[len(row)-1]
	var job []string
	testkit.Within(b.t, timelimit.Workload, text+" ends", func() bool {
		b.wait(50 * time.Millisecond)
		job = b.sql("SELECT finished_at, status, error FROM system.jobs WHERE job_id = '" + id + "'")[0]
		return job[0] != "NULL"
	})
	if job[1] != "completed" {
		b.t.Fatalf("%s: %s: %s", text, job[1], job[2])
	}
	b.t.Logf("%s: %v", text, time.Since(began).Round(time.Millisecond))
	return row[0]
}

// upload stores a file whose content is its name.
func (b *bench) upload(name string) {
	request, err := http.NewRequestWithContext(b.t.Context(), http.MethodPut, b.server.URL+"/v1/files/app/"+name, strings.NewReader(name))
	b.check(err)
	request.Header = b.client.Header()
	response, err := http.DefaultClient.Do(request)
	b.check(err)
	b.check(response.Body.Close())
	if response.StatusCode >= 300 {
		b.t.Fatalf("upload %s: %s", name, response.Status)
	}
}

// wait lets a part of the measurement pass.
func (b *bench) wait(d time.Duration) { <-time.After(d) }

func (b *bench) restart(env ...string) {
	b.check(b.server.Stop())
	b.server.SetEnv(env...)
	b.check(b.server.Restart(b.t.Context()))
}

// write inserts a row, and returns the moment of the change.
func (b *bench) write(ctx context.Context) (time.Time, error) {
	b.rows++
	return b.moment(ctx, fmt.Sprintf("INSERT INTO app.t VALUES (%d, 'a short message'); SELECT _updated FROM app.t WHERE id = %[1]d", b.rows))
}

func (b *bench) reaches(ctx context.Context) (time.Time, error) {
	return b.moment(ctx, "SELECT reaches FROM system.backups WHERE id = '"+b.backup+"'")
}

func (b *bench) moment(ctx context.Context, sql string) (time.Time, error) {
	result, err := b.client.SQL(ctx, sql)
	if err != nil {
		return time.Time{}, err
	}
	if len(result.Rows) != 1 {
		return time.Time{}, fmt.Errorf("%s: %d rows", sql, len(result.Rows))
	}
	return time.Parse(time.RFC3339Nano, result.Strings()[0][0])
}

// objects returns the names of the backup objects, without shared files.
func (b *bench) objects() (names []string) {
	b.check(filepath.WalkDir(b.s3.Folder, func(path string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was deleted during the walk
		}
		if strings.HasSuffix(path, ".backup") {
			names = append(names, path)
		}
		return err
	}))
	return names
}

// fill writes until the server has shipped enough objects. It merges a long series before
// backup.merge_interval has passed, so the objects belong to several continuous backups.
func (b *bench) fill() {
	const perSeries = 1700
	began, series := time.Now(), (*objects+perSeries-1)/perSeries
	for n := 1; n <= series; n++ {
		b.backup = b.job("BACKUP DATABASE TO STORAGE s3 CONTINUOUS")
		for have, want := len(b.objects()), *objects*n/series; have < want; {
			for range min(100, want-have) {
				_, err := b.write(b.t.Context())
				b.check(err)
				b.wait(10 * time.Millisecond)
			}
			had := have
			testkit.Eventually(b.t, "the bucket has more objects", func() bool {
				have = len(b.objects())
				return have != had
			})
			if have < had {
				b.t.Fatalf("the server merged %d objects too early; lower perSeries", had-have)
			}
		}
	}
	b.t.Logf("%d backup objects were written in %v", len(b.objects()), time.Since(began).Round(time.Second))
}

func (b *bench) checkListings() {
	for _, text := range []string{"SHOW BACKUPS", "SHOW BACKUPS IN STORAGE s3"} {
		count, began := len(b.objects()), time.Now()
		rows := b.sql(text)
		took := time.Since(began).Round(time.Millisecond)
		b.t.Logf("%s: %v with %d objects", text, took, count)
		if len(rows) == 0 || took > maxListing {
			b.t.Errorf("%s returned %d rows in %v; the limit is %v", text, len(rows), took, maxListing)
		}
	}
}

// measureLag writes steadily while during runs. It returns the longest time for which an
// acknowledged write was not in the backup, rounded up to the time between two writes.
func (b *bench) measureLag(during func()) (worst time.Duration) {
	ctx, stop := b.t.Context(), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(writeEvery)
		defer tick.Stop()
		var pending []time.Time // writes that are not shipped yet
		for stopped := false; !stopped || len(pending) > 0 && worst < timelimit.Patience; <-tick.C {
			var err error
			select {
			case <-stop:
				stopped = true
			default:
				var written time.Time
				written, err = b.write(ctx)
				pending = append(pending, written)
			}
			reaches, failed := b.reaches(ctx)
			if err = errors.Join(err, failed); err != nil {
				b.t.Error(err)
				return
			}
			if len(pending) > 0 {
				worst = max(worst, time.Since(pending[0]))
			}
			pending = slices.DeleteFunc(pending, func(t time.Time) bool { return !t.After(reaches) })
		}
	})
	defer wg.Wait()
	defer close(stop)
	during()
	return worst
}

func (b *bench) logRequests(activity string, since time.Time) {
	counts, minutes := b.proxy.TakeCounts(), time.Since(since).Minutes()
	rates := []string{}
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		rates = append(rates, fmt.Sprintf("%s %.1f", kind, float64(counts[kind])/minutes))
	}
	b.t.Logf("requests per minute (%s): %v", activity, rates)
}

// checkRestore shows that the backup has what the column reaches has promised.
func (b *bench) checkRestore() {
	b.job("RESTORE NAMESPACE app AS restored FROM STORAGE s3")
	if got := b.sql("SELECT COUNT(*) FROM restored.t")[0][0]; got != fmt.Sprint(b.rows) {
		b.t.Errorf("the restored table has %s rows, want %d", got, b.rows)
	}
}
