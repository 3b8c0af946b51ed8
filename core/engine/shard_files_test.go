package engine_test

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func appFile(name string) files.Sent {
	return files.Sent{Ref: files.Ref{Namespace: "app", Path: name}, Type: "text/plain"}
}

func uploadText(t *testing.T, e *engine.Engine, id engine.Identity, name, text string) {
	t.Helper()
	_, err := e.Files().Put(t.Context(), id, appFile(name), -1, strings.NewReader(text))
	noError(t, err)
}

func wantDownload(t *testing.T, e *engine.Engine, id engine.Identity, name, want string) {
	t.Helper()
	_, r, err := e.Files().Open(t.Context(), id, appFile(name).Ref)
	noError(t, err)
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Errorf("file %s of %s is %q, %v; want %q", name, id.Caller, got, err, want)
	}
}

// storedObjects returns the segments and uploads below dir whose relative path contains text.
func storedObjects(t *testing.T, dir, text string) (paths []string) {
	t.Helper()
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); (ext == ".file" || ext == ".parquet") && strings.Contains(path, text) {
			paths = append(paths, filepath.Join(dir, path))
		}
		if os.IsNotExist(err) {
			return nil
		}
		return err
	}))
	return paths
}

func flipBit(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		b, err := os.ReadFile(path)
		noError(t, err)
		b[len(b)/2] ^= 1
		noError(t, os.WriteFile(path, b, 0o600))
	}
}

// wantScrub runs a scrub, and checks that its row in system.jobs contains all of want.
func wantScrub(t *testing.T, query func(sql string) string, want ...string) {
	t.Helper()
	const ended = " FROM system.jobs WHERE kind = 'scrub' AND finished_at IS NOT NULL"
	before := query("SELECT COUNT(*)" + ended)
	query("RUN FLOW system.scrub_files")
	testkit.Eventually(t, "the scrub ends", func() bool {
		return query("SELECT COUNT(*)"+ended) != before
	})
	got := query("SELECT status, message, error" + ended + " ORDER BY job_id DESC LIMIT 1")
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Fatalf("the scrub ended as %q, want %q", got, text)
		}
	}
}

func TestEngine_Scrub(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	query := func(sql string) string { return b.Rows(root, sql) }
	const lost = "SELECT value FROM system.stats WHERE name = 'cold_files_lost'"
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, v TEXT)")
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	write := func(id engine.Identity) {
		b.Run(id, "INSERT INTO app.t VALUES (1, 'one')")
		b.RunJob("FLUSH TABLE app.t", "completed")
		uploadText(t, b.DB, id, "a", "of "+string(id.Caller))
	}
	complete := func(kind, sql string) {
		b.Run(root, sql)
		testkit.Eventually(t, sql, func() bool {
			return query("SELECT status FROM system.jobs WHERE kind = '"+kind+"'") == "completed"
		})
	}
	saved, unsaved := person(1), person(2)
	write(saved)
	complete("backup", "BACKUP DATABASE TO STORAGE safe")
	write(unsaved)
	wantScrub(t, query, "completed 4 files checked, 0 repaired")

	flipBit(t, storedObjects(t, dir, "")...)
	wantScrub(t, query, "failed", "2 from backups, 2 lost", "of app.t (user 'u2'), app.user_files (user 'u2');")
	b.Want(saved, "one", "SELECT v FROM app.t")
	wantDownload(t, b.DB, saved, "a", "of u1")
	b.Want(root, "2", lost)
	b.Close()
	b.Open()
	testkit.Eventually(t, "the restarted server counts the lost files", func() bool { return query(lost) == "2" })

	uploadText(t, b.DB, unsaved, "a", "of u2") // must not be dropped as a duplicate
	wantDownload(t, b.DB, unsaved, "a", "of u2")
	if missing, err := b.DB.FillCold(t.Context()); missing != 1 || !fault.Is(err, fault.Corruption) {
		t.Errorf("after the upload, %d files are missing: %v", missing, err)
	}

	complete("erase", "ERASE USER 'u2'")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.jobs WHERE error LIKE '%u2%'")
	for _, path := range storedObjects(t, dir, "") {
		noError(t, os.Remove(path))
	}
	wantScrub(t, query, "completed 2 files checked", "2 from backups, 0 lost")
	b.Want(root, "0", lost)
}

// testClusterFilesFollowTheirShard replaces the only node, and then reads everything without it.
func testClusterFilesFollowTheirShard(t *testing.T) {
	ns, ctx := startNodes(t, 1), t.Context()
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[5 ]")
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, v TEXT)")
	ns.must(1, alice, "INSERT INTO app.t VALUES (1, 'one')")
	ns.ends(1, ns.job(1, "FLUSH TABLE app.t"), "completed")
	old := ns.open[1]
	const many = 300 // more than one page of the walk
	for i := range many {
		uploadText(t, old, alice, fmt.Sprint(i), fmt.Sprint("text ", i))
	}
	uploadText(t, old, alice, "empty", "")
	export, err := old.Owners().Keep(ctx, root, alice.Caller)
	noError(t, err)
	upload, err := old.Files().Begin(ctx, alice, appFile("resumed"), 6)
	noError(t, err)
	for i, piece := range []string{"ab", "cd"} {
		_, err = old.Files().Append(ctx, alice, upload.ID, int64(2*i), strings.NewReader(piece))
		noError(t, err)
	}
	uploadText(t, old, person(1), "lost", "lost")
	noError(t, os.Remove(storedObjects(t, ns.dirs[1], "/u1/")[0]))

	second := ns.address(2)
	ns.must(1, root, "CLUSTER REPLACE 1 WITH '2="+second.Raft+"/2'")
	noError(t, ns.tryStart(2, []cluster.Node{ns.list[0], second}, true))
	ns.until(2, root, "SELECT state FROM system.nodes WHERE node = 1", "[gone ]")
	ns.stop(1)

	next := ns.open[2]
	if got := ns.must(2, alice, "SELECT v FROM app.t"); got != "[one ]" {
		t.Errorf("the cold row is %s", got)
	}
	for i := range many {
		wantDownload(t, next, alice, fmt.Sprint(i), fmt.Sprint("text ", i))
	}
	_, err = next.Files().Append(ctx, alice, upload.ID, 4, strings.NewReader("ef"))
	noError(t, err)
	noError(t, next.Files().Finish(ctx, alice, upload.ID))
	wantDownload(t, next, alice, "resumed", "abcdef")
	export, err = next.Owners().Find(root, export.ID)
	noError(t, err)
	_, err = io.ReadAll(next.Files().Read(ctx, *export.Archive))
	noError(t, err)
	ns.until(2, root, "SELECT missing_files, lost_files, lost_from FROM system.shards WHERE lost_files > 0",
		"[1 1 app.user_files (user 'u1') ]")
}

// testClusterLingeringUpload ends a request after another node has received the same bytes again.
func testClusterLingeringUpload(t *testing.T, ns *nodes) {
	ns.addPeople()
	ctx, id, second := t.Context(), person(0), ns.open[2].Files()
	for _, finished := range []bool{false, true} {
		name := fmt.Sprint("finished ", finished)
		upload, err := second.Begin(ctx, id, appFile(name), int64(len(name)))
		noError(t, err)
		body, sender := io.Pipe()
		late := make(chan error)
		go func() {
			_, err := ns.open[1].Files().Append(ctx, id, upload.ID, 0, body)
			body.Close()
			late <- err
		}()
		_, err = io.WriteString(sender, name[:3])
		noError(t, err)
		_, err = second.Append(ctx, id, upload.ID, 0, strings.NewReader(name))
		if noError(t, err); finished {
			noError(t, second.Finish(ctx, id, upload.ID))
		}
		if sender.Close(); !fault.Is(<-late, fault.InUse) {
			t.Errorf("%s: the late request was not refused", name)
		}
		noError(t, second.Finish(ctx, id, upload.ID))
		for node, e := range ns.open {
			wantDownload(t, e, id, name, name)
			for _, path := range storedObjects(t, ns.dirs[node], upload.ID) {
				if content, err := os.ReadFile(path); err == nil && string(content) != name {
					t.Errorf("node %d has kept the piece %q", node, content)
				}
			}
		}
	}
}

// strand moves the objects of all nodes to one, as moves before release 0.4 could leave them.
func (ns *nodes) strand(on ident.NodeID) {
	for id, dir := range ns.dirs {
		for _, path := range storedObjects(ns.t, dir, "") {
			if to := ns.dirs[on] + strings.TrimPrefix(path, dir); id != on {
				noError(ns.t, os.MkdirAll(filepath.Dir(to), 0o700))
				noError(ns.t, os.Rename(path, to))
			}
		}
	}
}

// testClusterFilesOfAShortCluster has the only copies on a node that does not hold all shards.
func testClusterFilesOfAShortCluster(t *testing.T) {
	ns, ctx, shared := withPeople(t, 2, nil), t.Context(), t.TempDir()
	ns.must(1, root, "CREATE STORAGE mount TYPE filesystem WITH (uri = '"+shared+"')")
	ns.must(1, root, "CREATE TABLE app.m (id INT PRIMARY KEY) WITH (STORAGE = 'mount')")
	ns.must(1, alice, "INSERT INTO app.m VALUES (1)")
	for i := range people {
		uploadText(t, ns.open[1], person(i), "a", fmt.Sprint(i))
	}
	ns.ends(1, ns.job(1, "FLUSH TABLE app.t"), "completed")
	ns.ends(1, ns.job(1, "FLUSH TABLE app.m"), "completed")
	sweep := func() {
		for _, e := range ns.open {
			noError(t, e.SweepOwn(ctx, time.Now().Add(time.Hour)))
			noError(t, e.DeleteSurplusFiles(ctx))
		}
	}
	ns.strand(3)
	sweep()
	for id, e := range ns.open {
		if missing, err := e.FillCold(ctx); missing != 0 || err != nil {
			t.Fatalf("node %d lacks %d files: %v", id, missing, err)
		}
	}
	flipBit(t, storedObjects(t, ns.dirs[1], "")...)
	sweep() // must keep node 3's copies
	flipBit(t, storedObjects(t, ns.dirs[2], "")...)
	wantScrub(t, func(sql string) string { return ns.must(1, root, sql) }, "completed", " 0 lost")
	sweep()
	uploads := 0
	for _, dir := range ns.dirs {
		uploads += len(storedObjects(t, dir, ".file"))
	}
	if inShared := len(storedObjects(t, shared, "")); uploads != 2*people || inShared == 0 {
		t.Errorf("%d copies of uploads and %d segments in the shared folder are left", uploads, inShared)
	}

	ns.strand(3)
	ns.must(1, root, "CLUSTER LEAVE 3")
	ns.until(1, root, "SELECT state FROM system.nodes WHERE node = 3", "[gone ]")
	ns.stop(3)
	ns.wantAll("SELECT COUNT(*), SUM(n), MAX(v) FROM app.t", "[5 10 d ]")
	for i := range people {
		wantDownload(t, ns.open[2], person(i), "a", fmt.Sprint(i))
	}
}

// testClusterFilesOnADeadNode waits for a dead node that has the only copy, but not for ever.
func testClusterFilesOnADeadNode(t *testing.T) {
	now, move := enginetest.Clock(time.Now())
	ns := withPeople(t, 3, func(_ ident.NodeID, o *engine.Options) { o.Now = now })
	uploadText(t, ns.open[1], alice, "a", "text")
	ns.stop(3)
	ns.strand(3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE leader IN (1, 2)", "[5 ]")
	ns.must(1, root, "CLUSTER LEAVE 3")
	for id, e := range ns.open {
		if missing, err := e.FillCold(t.Context()); missing != 1 || !fault.Is(err, fault.StorageUnavailable) {
			t.Fatalf("node %d lacks %d files: %v", id, missing, err)
		}
	}
	move(time.Minute)
	ns.until(1, root, "SELECT state, missing_files FROM system.nodes ORDER BY node", "[member 1  member 1  leaving  ]")
	move(time.Hour)
	ns.until(1, root, "SELECT state FROM system.nodes WHERE node = 3", "[gone ]")
	ns.until(1, root, "SELECT lost_from FROM system.shards WHERE lost_files > 0", "[app.user_files (user 'alice') ]")
}

func testClusterFilesOfANewNamespace(t *testing.T) {
	ns := withPeople(t, 3, nil)
	leader := ns.leader(ident.SystemShard)
	other := leader%3 + 1
	for i := range 20 {
		name := ident.NamespaceID(fmt.Sprint("new", i))
		ns.must(leader, root, "CREATE NAMESPACE "+string(name))
		if i%2 == 0 {
			ns.must(other, alice, "SELECT path FROM "+string(name)+".user_files")
			continue
		}
		sent := files.Sent{Ref: files.Ref{Namespace: name, Path: "a"}}
		_, err := ns.engine(other).Files().Put(t.Context(), alice, sent, -1, strings.NewReader("text"))
		noError(t, err)
	}
}
