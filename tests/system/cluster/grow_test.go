package cluster_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/s3test"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_GrowsAndShrinks takes a single server to three, six and four nodes under writes and
// kills, and deletes each retired disk at once. The first three nodes are gone or down when
// the reading begins.
// Everything that was acknowledged must then be readable through every node.
func TestCluster_GrowsAndShrinks(t *testing.T) {
	t.Parallel()
	t.Run("on a folder", func(t *testing.T) { growAndShrink(t, nil) })
	t.Run("on S3", func(t *testing.T) { growAndShrink(t, s3test.Start(t, t.TempDir())) })
}

// growth is a cluster of which only some nodes are members.
type growth struct {
	*cluster.Cluster
	t       *testing.T
	members []int
}

func growAndShrink(t *testing.T, s3 *s3test.Server) {
	g := &growth{Cluster: cluster.New(t, 6), t: t, members: []int{1}}
	g.configure(1)
	if err := g.Node(1).Launch(t, testkit.Binary(t, g.Program)); err != nil {
		t.Fatal(err)
	}
	storage := "local"
	if s3 != nil {
		storage = "s3"
		testkit.Must(t, g.Root(1), fmt.Sprintf("CREATE STORAGE s3 TYPE s3 WITH (uri = '%s', credentials = '%s')",
			s3.URI("db", ""), s3.Credentials()))
	}
	load := newFileLoad(t, g.Cluster, storage)
	load.round(1)
	if err := g.Node(1).Stop(); err != nil {
		t.Fatal(err)
	}
	g.configure(1, 1)
	g.Restart(1)
	g.settle()

	stop := load.start()
	defer stop()
	g.join(2, 3)
	g.crash(2)
	g.settle()
	load.round(3)

	g.join(4, 5, 6)
	g.crash(1)
	g.settle()
	load.round(5)

	g.retire(1, 4)
	g.retire(2, 2)
	g.settle()
	load.round(3)
	stop()

	// No download has copied a file so far. Node 3 has just acknowledged uploads.
	g.Node(3).Kill()
	load.verify(4, 5, 6)
	g.Restart(3)
	g.settle()
	load.verify(3)
	testkit.Must(t, g.Root(3), "RUN FLOW system.scrub_files")
	g.await("SELECT status FROM system.jobs WHERE kind = 'scrub'", "completed")
	g.await("SELECT SUM(missing_files) FROM system.shards", "0")
}

// configure writes a node's configuration. Without peers it is that of a single server.
func (g *growth) configure(id int, peers ...int) {
	lines := []string{fmt.Sprint("server.port = ", g.Node(id).Port), `storage.data_dir = "data"`, "storage.shards = 3"}
	if len(peers) > 0 {
		var list []string
		for _, peer := range peers {
			list = append(list, fmt.Sprintf("%q", g.Node(peer).Address()))
		}
		lines = append(lines, fmt.Sprint("cluster.node = ", id), fmt.Sprint("cluster.join = ", id != 1),
			"cluster.nodes = ["+strings.Join(list, ", ")+"]", fmt.Sprintf("cluster.secret = %q", cluster.Secret))
	}
	g.Node(id).Configure(g.t, lines...)
}

// eventually calls try until it succeeds. Leaders move all the time in this test.
func eventually(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Logf("%s: %v", what, err)
		}
	}()
	testkit.Within(t, timelimit.Workload, what, func() bool {
		err = try(t.Context())
		return err == nil
	})
}

// await repeats a statement on the newest member until it returns want, or for "" succeeds.
func (g *growth) await(sql, want string) {
	g.t.Helper()
	eventually(g.t, sql, func(ctx context.Context) error {
		got, err := g.Root(slices.Max(g.members)).SQL(ctx, sql)
		if err != nil && strings.Contains(err.Error(), "ALREADY_EXISTS") {
			return nil // an earlier attempt took effect
		}
		if err == nil && want != "" && fmt.Sprint(got.Strings()) != "[["+want+"]]" {
			err = fmt.Errorf("got %v, want %s", got.Strings(), want)
		}
		return err
	})
}

func (g *growth) join(ids ...int) {
	binary, started := testkit.Binary(g.t, g.Program), make(chan error, len(ids))
	for _, id := range ids {
		g.await("CLUSTER JOIN '"+g.Node(id).Address()+"'", "")
		g.configure(id, 1, id)
	}
	for _, id := range ids {
		go func() { started <- g.Node(id).Launch(g.t, binary) }()
	}
	for range ids {
		if err := <-started; err != nil {
			g.t.Error(err)
		}
	}
	if g.t.Failed() {
		g.t.FailNow()
	}
	g.members = append(g.members, ids...)
}

func (g *growth) crash(id int) {
	g.Node(id).Kill()
	g.Restart(id)
}

// retire removes a node and deletes its disk as soon as it is gone. Meanwhile a node crashes; if
// that is the leaving one, it stays down.
func (g *growth) retire(id, crashes int) {
	g.await(fmt.Sprint("CLUSTER LEAVE ", id), "")
	if g.Node(crashes).Kill(); crashes != id {
		g.Restart(crashes)
	}
	g.await(fmt.Sprint("SELECT state FROM system.nodes WHERE node = ", id), "gone")
	g.Node(id).Kill()
	if err := os.RemoveAll(g.Node(id).DataDir()); err != nil {
		g.t.Fatal(err)
	}
	g.members = slices.DeleteFunc(g.members, func(n int) bool { return n == id })
}

func (g *growth) settle() {
	g.t.Helper()
	for _, id := range g.members {
		eventually(g.t, fmt.Sprint("node ", id, " has settled"), func(ctx context.Context) error {
			return g.Root(id).CheckSettled(ctx, id)
		})
	}
}
