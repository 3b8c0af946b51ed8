package upgrade_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestRelease_singleServer(t *testing.T) {
	t.Parallel()
	if command.Version(upgrade.Release06) != command.MaxVersion() {
		t.Fatal("CLUSTER UPGRADE does not raise the barrier to the newest release")
	}
	logs := t.TempDir()
	log, err := os.Create(filepath.Join(logs, "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	f := enginetest.New(t, t.TempDir(), engine.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	require := func() error { return upgrade.Release06.Require(t.Context(), f.DB.Owners().Tables, "novelties") }
	if err := require(); err != nil {
		t.Errorf("a new database: %v", err)
	}
	for _, old := range []command.Version{upgrade.Minimum, command.Release04, command.First} {
		f.Close()
		if err := enginetest.SetBarrier(f.Dir, old); err != nil {
			t.Fatal(err)
		}
		f.Open()
		if got, err := apply.StoredBarrier(f.DB.Owners().DB); err != nil || got != upgrade.Minimum {
			t.Errorf("a start raises the barrier from %d to %d: %v", old, got, err)
		}
		if warned := len(enginetest.FilesContaining(t, logs, "can no longer open")) > 0; warned != (old < upgrade.Minimum) {
			t.Errorf("from barrier %d: warned is %t", old, warned)
		}
		if err := require(); !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "novelties") {
			t.Errorf("before CLUSTER UPGRADE: %v", err)
		}
		for _, want := range []int{1, 0} {
			if got := f.Run(enginetest.Root, "CLUSTER UPGRADE").Warnings; len(got) != want {
				t.Errorf("got the warnings %q, want %d", got, want)
			}
		}
		if err := require(); err != nil {
			t.Errorf("after CLUSTER UPGRADE: %v", err)
		}
	}
}

func TestRelease_newSyntax(t *testing.T) {
	t.Parallel()
	const (
		create  = "CREATE PROCEDURE n.p(a INT DEFAULT 7) DO (SELECT a)"
		restore = "RESTORE NAMESPACE n AS back FROM STORAGE safe"
	)
	root := enginetest.Root
	f := enginetest.New(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	f.Run(root, "CREATE NAMESPACE n; CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	f.Run(root, create)
	runJob := func(sql string) string {
		row := f.Run(root, sql).Rows[0]
		return f.Rows(root, enginetest.WaitFor(row[len(row)-1].Str()))
	}
	runJob("BACKUP NAMESPACE n TO STORAGE safe")
	f.Run(root, "DROP PROCEDURE n.p; CREATE NAMESPACE m")
	flow := map[string]any{"id": 1, "namespace": "m", "name": "f", "stream_interval": time.Second}
	if err := f.DB.Owners().Tables.Put(t.Context(), catalog.KeptFlows, "m.f", flow, 0); err != nil {
		t.Fatal(err)
	}
	runJob("BACKUP NAMESPACE m TO STORAGE safe")
	f.Run(root, "CREATE NAMESPACE p")
	flow = map[string]any{"id": 2, "namespace": "p", "name": "f",
		"steps": []any{map[string]any{"Push": map[string]any{"User": "SELECT 'a'", "Body": "'b'"}}}}
	if err := f.DB.Owners().Tables.Put(t.Context(), catalog.KeptFlows, "p.f", flow, 0); err != nil {
		t.Fatal(err)
	}
	runJob("BACKUP NAMESPACE p TO STORAGE safe")
	f.Close()
	if err := enginetest.SetBarrier(f.Dir, upgrade.Minimum); err != nil {
		t.Fatal(err)
	}
	f.Open()
	for _, got := range []string{
		fmt.Sprint(f.Fails(root, fault.Unsupported, create)),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "CREATE FLOW n.f ON RUN (a INT DEFAULT 7) DO (SELECT 1)")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "CREATE FLOW n.f ON RUN DO (SELECT 1) WITH (stream_interval = '1s')")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "ALTER FLOW n.f SET (stream_interval = '1s')")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "CREATE FLOW n.f ON RUN DO (GENERATE USING m MESSAGES (SELECT 1) "+
			"INTO t.a PARTS p WITH REASONING WHERE id = 1)")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "CREATE FLOW n.f ON RUN DO (PUSH TO USER SELECT 'a' BODY 'b')")),
		runJob(restore),
		runJob("RESTORE NAMESPACE m AS other FROM STORAGE safe"),
		runJob("RESTORE NAMESPACE p AS another FROM STORAGE safe"),
	} {
		if !strings.Contains(got, "CLUSTER UPGRADE") {
			t.Errorf("before the upgrade: %s", got)
		}
	}
	const pending = "SELECT value FROM system.stats WHERE name = 'upgrade_pending'"
	f.Want(root, "1", pending)
	f.Run(root, "CLUSTER UPGRADE")
	f.Want(root, "0", pending)
	runJob(restore)
	f.Want(root, "7", "CALL back.p()")
}
