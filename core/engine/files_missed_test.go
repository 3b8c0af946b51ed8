package engine_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// testClusterFilesMissedByALiveNode fails one transfer to a node that does not restart afterwards.
func testClusterFilesMissedByALiveNode(t *testing.T) {
	ns := withPeople(t, 3, nil)
	uploadText(t, ns.open[1], alice, "a", "first")
	folder := filepath.Dir(storedObjects(t, ns.dirs[3], "/alice/")[0])
	obstacle := filepath.Join(filepath.Dir(folder), "u1")
	noError(t, os.WriteFile(obstacle, nil, 0o600))
	uploadText(t, ns.open[1], person(1), "a", "second")
	noError(t, os.Remove(obstacle))
	testkit.Eventually(t, "node 3 fetches the file", func() bool {
		return len(storedObjects(t, ns.dirs[3], "/u1/")) == 1
	})
}

// testClusterGroupExportOnEveryNode includes a node that does not hold the group's shard.
func testClusterGroupExportOnEveryNode(t *testing.T) {
	ns, ctx := withPeople(t, 2, nil), t.Context()
	ns.must(1, root, "CREATE GROUP 'room'")
	room := ident.GroupID("room").Owner()
	export, err := ns.open[1].Owners().Keep(ctx, root, room)
	noError(t, err)
	ofOutsider, err := ns.open[1].Owners().Keep(ctx, alice, room)
	noError(t, err)
	inRoom := root
	inRoom.Group = "room"
	for id, e := range ns.open {
		ns.until(id, root, "SELECT COUNT(*) FROM system.exports WHERE status = 'completed'", "[2 ]")
		_, err := e.Owners().Exported(ctx, root, export.ID)
		noError(t, err)
		_, err = e.Owners().UsageFor(ctx, inRoom)
		noError(t, err)
		if _, err := e.Owners().Exported(ctx, alice, ofOutsider.ID); !fault.Is(err, fault.GroupNotFound) {
			t.Errorf("on node %d, a user outside the group gets %v", id, err)
		}
	}
}

func TestEngine_UploadWithALostPiece(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE app")
	for i, damage := range []func(string){
		func(path string) { noError(t, os.Remove(path)) },
		func(path string) { flipBit(t, path) },
	} {
		id, f := person(i), b.DB.Files()
		upload, err := f.Begin(ctx, id, appFile("a"), 4)
		noError(t, err)
		_, err = f.Append(ctx, id, upload.ID, 0, strings.NewReader("ab"))
		noError(t, err)
		damage(storedObjects(t, dir, "/"+string(id.Caller)+"/")[0])
		uploadText(t, b.DB, id, "a", "earlier")
		_, err = f.Append(ctx, id, upload.ID, 2, strings.NewReader("cd"))
		noError(t, err)
		if err := f.Finish(ctx, id, upload.ID); !fault.Is(err, fault.FileNotFound) {
			t.Fatalf("finishing the upload: %v", err)
		}
		if err := f.Finish(ctx, id, upload.ID); !fault.Is(err, fault.FileNotFound) { // as HEAD does
			t.Errorf("a client that resumes would take the upload for complete: %v", err)
		}
		wantDownload(t, b.DB, id, "a", "earlier")
	}
}
