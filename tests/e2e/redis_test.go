package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// With Redis a server needs nothing that is on its own disk: secrets are there, too.
func TestRedis_theDiskIsLost_packages(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t, append(testkit.Redis(t).Env(), "KALAMDB_AUTH_JWT_SECRET=")...)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".t (id INT PRIMARY KEY, body TEXT)")
	testkit.Must(t, s.Root(), "INSERT INTO "+ns+".t VALUES (1, 'kept')")
	const password = "a-password-of-tests"
	testkit.Must(t, s.Root(), "CREATE USER 'alice' WITH PASSWORD '"+password+"' ROLE dba")
	resp, err := http.Post(s.URL+"/v1/api/auth/login", "application/json",
		strings.NewReader(`{"user": "alice", "password": "`+password+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var login struct {
		Token string `json:"access_token"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&login); err != nil || login.Token == "" {
		t.Fatalf("login: %d %v", resp.StatusCode, err)
	}
	alice := &blackbox.Client{URL: s.URL, Authorization: "Bearer " + login.Token}
	testkit.WantRows(t, alice, "SELECT body FROM "+ns+".t", []string{"kept"})
	p := s.Process(t)
	p.Kill()
	if err := os.RemoveAll(p.DataDir()); err != nil {
		t.Fatal(err)
	}
	if err := p.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	testkit.WantRows(t, alice, "SELECT body FROM "+ns+".t", []string{"kept"})
}

// Redis is killed while rows are written: what was acknowledged is there, and writes go on.
func TestRedis_isKilledUnderLoad_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	s := testkit.Start(t, r.Env()...)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+ns+".t (id BIGINT PRIMARY KEY)")
	const writers, rows = 8, 60
	var wg sync.WaitGroup
	for i := range writers {
		user := s.User(t, fmt.Sprintf("writer%d", i))
		wg.Go(func() {
			for id := 0; id < rows; {
				_, err := user.SQL(t.Context(), "INSERT INTO "+ns+".t VALUES ($1)", id)
				var e *blackbox.Error
				if errors.As(err, &e) && e.Code == "STORAGE_UNAVAILABLE" {
					continue // nothing was done
				}
				if err != nil {
					t.Errorf("row %d: %v", id, err)
					return
				}
				id++
			}
			testkit.WantRows(t, user, "SELECT COUNT(*) FROM "+ns+".t", []string{fmt.Sprint(rows)})
		})
	}
	for range 3 {
		r.Kill()
		if err := r.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
	s.CrashAndRestart(t)
	for i := range writers {
		testkit.WantRows(t, s.User(t, fmt.Sprintf("writer%d", i)), "SELECT COUNT(*) FROM "+ns+".t",
			[]string{fmt.Sprint(rows)})
	}
}

func TestRedis_isFull_packages(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t, append(testkit.Redis(t).Env(), "KALAMDB_STORAGE_REDIS_MAX_MEMORY=1MiB")...)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".t (id INT PRIMARY KEY, body TEXT)")
	insert := "INSERT INTO " + ns + ".t VALUES (%d, '" + strings.Repeat("x", 300_000) + "')"
	n := 0
	testkit.Eventually(t, "the store is full", func() bool {
		n++
		_, err := s.Root().SQL(t.Context(), fmt.Sprintf(insert, n))
		var e *blackbox.Error
		return errors.As(err, &e) && e.Code == "STORAGE_FULL"
	})
	testkit.Must(t, s.Root(), "DELETE FROM "+ns+".t WHERE id = 1")
	testkit.Must(t, s.Root(), "DROP TABLE "+ns+".t")
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".u (id INT PRIMARY KEY, body TEXT)")
	testkit.Eventually(t, "there is room again", func() bool {
		_, err := s.Root().SQL(t.Context(), "INSERT INTO "+ns+".u VALUES (1, 'short')")
		return err == nil
	})
}

// Rows stay in memory until their table has a storage outside the machine.
func TestRedis_flushesToStoragesOnly_packages(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t, append(testkit.Redis(t).Env(), "KALAMDB_FLUSH_ROWS=1",
		"KALAMDB_FLUSH_MIN_ROWS=1", "KALAMDB_FLUSH_KEEP_ROWS=0", "KALAMDB_FLUSH_CHECK_INTERVAL=20ms")...)
	ns := s.Namespace(t)
	const jobs = "SELECT COUNT(*) FROM system.jobs WHERE table_name = "
	archive := t.TempDir()
	testkit.Must(t, s.Root(), "CREATE STORAGE archive TYPE filesystem WITH (uri = '"+archive+"')")
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".stays (id INT PRIMARY KEY)")
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".goes (id INT PRIMARY KEY) "+
		"WITH (STORAGE = 'archive')")
	testkit.Must(t, s.Root(), "INSERT INTO "+ns+".stays VALUES (1), (2)")
	testkit.Must(t, s.Root(), "INSERT INTO "+ns+".goes VALUES (1), (2)")
	testkit.Eventually(t, "the rows of the other table are flushed", func() bool {
		return testkit.Must(t, s.Root(), jobs+"'goes' AND status = 'completed'").Strings()[0][0] != "0"
	})
	testkit.WantRows(t, s.Root(), jobs+"'stays'", []string{"0"})
	job := testkit.Must(t, s.Root(), "FLUSH TABLE "+ns+".stays").Strings()[0][0]
	ended := testkit.Must(t, s.Root(), "WAIT FOR JOB '"+job+"'").Strings()
	text := fmt.Sprint(ended)
	if !strings.Contains(text, "failed") || !strings.Contains(text, "CREATE STORAGE") {
		t.Errorf("the job of a flush without a storage: %s", text)
	}
}

// A stop does not wait for a Redis that is gone, though a write does. It says what may be lost.
func TestRedis_isGoneAtTheStop_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	s := testkit.Start(t, append(r.Env(), "KALAMDB_SERVER_SHUTDOWN_TIMEOUT=1s")...)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+".t (id INT PRIMARY KEY)")
	r.Kill()
	testkit.Eventually(t, "writes are refused", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // the first one waits
		defer cancel()
		_, err := s.Root().SQL(ctx, "INSERT INTO "+ns+".t VALUES (3)")
		var e *blackbox.Error
		return errors.As(err, &e) && e.Code == "STORAGE_UNAVAILABLE"
	})
	p := s.Process(t)
	var ended *exec.ExitError
	if err := p.Stop(); !errors.As(err, &ended) || !strings.Contains(p.Tail(1), "may be lost") {
		t.Errorf("%v: %s", err, p.Tail(1))
	}
}
