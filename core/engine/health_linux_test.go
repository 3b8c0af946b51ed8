package engine_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// breakLogs points the descriptors of the write-ahead logs in dir at /dev/null, which loses writes and fails syncs.
func breakLogs(t *testing.T, dir string) {
	t.Helper()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, link := range links {
		if name, _ := os.Readlink(link); strings.HasPrefix(name, dir+"/") && strings.HasSuffix(name, ".log") {
			fd, err := strconv.Atoi(filepath.Base(link))
			if err = errors.Join(err, syscall.Dup3(int(null.Fd()), fd, syscall.O_CLOEXEC)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestEngine_Health(t *testing.T) {
	t.Parallel()
	dir, failed := t.TempDir(), make(chan error, 1)
	db, err := engine.Open(dir, engine.Options{Failed: func(err error) { failed <- err }})
	if err != nil {
		t.Fatal(err)
	}
	query := func(sql string) (rows int, err error) {
		table, err := db.Query(t.Context(), engine.Identity{Caller: "root", Role: ident.RoleDBA}, sql)
		if err != nil {
			return 0, err
		}
		return len(table.Rows), nil
	}
	for _, sql := range []string{"CREATE NAMESPACE a", "CREATE SHARED TABLE a.t (id INT PRIMARY KEY)", "INSERT INTO a.t VALUES (1)"} {
		if _, err := query(sql); err != nil || db.Health() != nil {
			t.Fatal(err, db.Health())
		}
	}
	breakLogs(t, dir)
	if _, err := query("INSERT INTO a.t VALUES (2)"); !fault.Is(err, fault.StorageUnavailable) {
		t.Fatalf("a write whose sync fails: %v", err)
	}
	if err := <-failed; !errors.Is(err, syscall.EINVAL) {
		t.Errorf("the host got %v, want the error of the sync", err)
	}
	if alarms := db.Alarms(); db.Health() == nil || len(alarms) != 1 || alarms[0].Code != "STORE_FAILED" {
		t.Errorf("Health returns %v, and the alarms are %v", db.Health(), alarms)
	}
	if rows, err := query("SELECT id FROM a.t"); rows != 1 {
		t.Errorf("a read after the failure has %d rows: %v", rows, err)
	}
	if err := db.Close(); err == nil {
		t.Error("Close hides the failure")
	}
	if db, err = engine.Open(dir, engine.Options{}); err != nil {
		t.Fatal(err)
	}
	if rows, err := query("SELECT id FROM a.t"); rows != 1 || db.Health() != nil {
		t.Errorf("after opening again, %d rows: %v, %v", rows, err, db.Health())
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
}
