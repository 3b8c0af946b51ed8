package engine_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
)

// storeOf04 has ways to store something that release 0.3 would restore incorrectly.
var storeOf04 = map[string]func(*testing.T, *nodes){
	"suspension": runAsRoot("ALTER USER 'ana' ACCOUNT LOCK"),
	"hash":       runAsRoot("CREATE USER 'moved' WITH PASSWORD HASH 'pbkdf2_sha1$2$salt$6mwBTcctb4zNHtkqzh1B8NjeiVc='"),
	"webhook":    runAsRoot("CREATE WEBHOOK w VERIFY github SECRET 's' CALL app.p"),
	"visitor":    runAsRoot("GRANT EXECUTE ON PROCEDURE app.p TO visitor"),
	"sql":        runAsRoot("CREATE PROCEDURE app.q() DO (SELECT IS_GUEST())"),
	"factor": func(t *testing.T, ns *nodes) {
		e := ns.engine(1)
		tokens, err := e.Auth().Login(t.Context(), "ana", "her password")
		requireOK(t, err)
		id, err := e.Auth().Verify(t.Context(), tokens.AccessToken)
		requireOK(t, err)
		secret, _, err := e.Signup().BeginTOTP(t.Context(), "", id, "her password", "", "app")
		requireOK(t, err)
		_, _, err = e.Signup().ConfirmTOTP(t.Context(), "", id, blackbox.TOTPCode(secret, time.Now()))
		requireOK(t, err)
	},
	"push": func(t *testing.T, ns *nodes) {
		store := ns.engine(1).Push()
		store.SetEndpointCheck(func(context.Context, string) error { return nil })
		key, err := store.PublicKey(t.Context())
		requireOK(t, err)
		d, err := new(pushtest.Service).NewDevice("https://push.example.com", key)
		requireOK(t, err)
		requireOK(t, store.Subscribe(t.Context(), enginetest.Root, d.Subscription))
	},
}

func runAsRoot(sql string) func(*testing.T, *nodes) {
	return func(_ *testing.T, ns *nodes) { ns.must(1, root, sql) }
}

// wantPackVersion checks the highest format version of the packs in a folder.
func wantPackVersion(t *testing.T, folder string, want byte) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(folder, "*.backup"))
	requireOK(t, err)
	var got byte
	for _, name := range names {
		pack, err := os.ReadFile(name)
		requireOK(t, err)
		got = max(got, pack[len("KALAMPAK")])
	}
	if got != want {
		t.Errorf("%s has version %d, want %d", folder, got, want)
	}
}

// backUpAround takes backups of all kinds before and after store, and checks their versions.
func backUpAround(t *testing.T, ns *nodes, folder, path string, store func(*testing.T, *nodes)) {
	backUp := "BACKUP DATABASE TO STORAGE safe PATH '" + path
	ns.must(1, root, "CLUSTER UPGRADE; "+createSafe(folder)+`; CREATE NAMESPACE app;
		CREATE PROCEDURE app.p(b JSON) DO (SELECT 1); CREATE USER 'ana' WITH PASSWORD 'her password'`)
	ns.complete(backUp + "-incremental'")
	ns.complete(backUp + "-continuous' CONTINUOUS")
	ns.must(1, root, "CREATE USER 'plain'")
	ns.complete(backUp + "-incremental' INCREMENTAL")
	wantPackVersion(t, filepath.Join(folder, path+"-incremental"), 2)

	store(t, ns)
	ns.complete(backUp + "-incremental' INCREMENTAL")
	ns.complete(backUp + "-full'")
	requireOK(t, ns.engine(1).Backups().Ship(t.Context()))
	for _, kind := range []string{"-full", "-incremental", "-continuous"} {
		wantPackVersion(t, filepath.Join(folder, path+kind), 3)
	}
}

func testClusterRestoreWaitsForUpgrade(t *testing.T) {
	target, reads := newNodes(t, 1), command.Release03
	target.adjust = func(_ ident.NodeID, o *engine.Options) { o.Cluster.Reads = reads }
	target.start(1, target.list, false)
	target.until(1, root, "SELECT state FROM system.nodes", "[member ]")
	target.stop(1)
	reads = command.MaxVersion()
	target.start(1, target.list, false)

	folder := t.TempDir()
	for name, store := range storeOf04 {
		source := newNodes(t, 1)
		if name == "factor" {
			source.start(1, source.list, false)
			source.until(1, root, "SELECT state FROM system.nodes", "[member ]")
		} else {
			e, err := enginetest.Open(source.dirs[1], engine.Options{Shards: source.shards})
			requireOK(t, err)
			source.open[1] = e
		}
		backUpAround(t, source, folder, name, store)
		source.stop(1)
	}
	target.must(1, root, createSafe(folder))
	for name := range storeOf04 {
		for _, kind := range []string{"-full", "-incremental", "-continuous"} {
			target.refuses("RESTORE DATABASE FROM STORAGE safe PATH '"+name+kind+"'", "CLUSTER UPGRADE")
		}
	}
	for _, name := range []string{"webhook", "visitor", "sql"} {
		target.refuses("RESTORE NAMESPACE app FROM STORAGE safe PATH '"+name+"-full'", "CLUSTER UPGRADE")
	}
	target.expect(root, "SELECT COUNT(*) FROM system.users", "[1 ]")
	target.complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe PATH 'factor-full'")
	target.must(1, root, "CLUSTER UPGRADE")
	target.complete("RESTORE DATABASE FROM STORAGE safe PATH 'factor-full'")
	target.expect(root, "SELECT COUNT(*) FROM system.users WHERE totp", "[1 ]")
}
