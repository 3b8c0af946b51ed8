package engine_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// hookedCalls runs a function after each call whose context has one under afterCall.
type hookedCalls struct{ remote.Wire }

type afterCall struct{}

// Call implements remote.Wire.
func (w hookedCalls) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	err := w.Wire.Call(context.WithValue(ctx, afterCall{}, nil), to, c, take)
	if hook, ok := ctx.Value(afterCall{}).(func()); ok && err == nil {
		hook()
	}
	return err
}

// testClusterFilesCommittedAfterAMove stores an export and a form's file, moves their shard, and only
// then commits them.
func testClusterFilesCommittedAfterAMove(t *testing.T) {
	ns := withPeople(t, 2, func(_ ident.NodeID, o *engine.Options) { o.Cluster.Calls = hookedCalls{o.Cluster.Calls} })
	ns.must(1, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, f FILE)")
	ctx, owner := t.Context(), person(1)
	stays := ns.leader(keyspace.ShardOf(owner.Caller, ns.shards))
	uploadText(t, ns.open[stays], owner, "a", "text")
	copies := func(node ident.NodeID, folder string) int { return len(storedObjects(t, ns.dirs[node], folder)) }
	leaves, joins := stays%3+1, (stays+1)%3+1
	if copies(joins, "/u1/") > 0 {
		leaves, joins = joins, leaves
	}

	file, err := ns.open[stays].Files().Attach(ctx, owner, &ddl.Table{Namespace: "app", Name: "notes"},
		"b", "", -1, strings.NewReader("attached"))
	noError(t, err)
	written, moved, exported := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	pause := sync.OnceFunc(func() {
		close(written)
		select {
		case <-moved:
		case <-ctx.Done():
		}
	})
	go func() {
		_, err := ns.engine(joins).Owners().Keep(context.WithValue(ctx, afterCall{}, func() {
			if copies(stays, "exports/") > 0 {
				pause()
			}
		}), root, owner.Caller)
		exported <- err
	}()
	select {
	case <-written:
	case err := <-exported:
		t.Fatalf("the export did not pause: %v", err)
	}
	ns.must(stays, root, fmt.Sprint("CLUSTER LEAVE ", leaves))
	ns.until(stays, root, fmt.Sprint("SELECT state FROM system.nodes WHERE node = ", leaves), "[gone ]")
	ns.stop(leaves)

	close(moved)
	noError(t, <-exported)
	if copies(joins, "exports/") != 1 {
		t.Error("the export is complete, but the new replica lacks it")
	}

	insert := engine.Request{SQL: "INSERT INTO app.notes VALUES (1, FILE('f'))", Attached: map[string]string{"f": "f"}}
	file.Release = nil // the file must outlive an attempt on a node that is not the leader
	testkit.Eventually(t, "the leader runs the statement", func() bool {
		e := ns.open[ns.leader(keyspace.ShardOf(owner.Caller, ns.shards))]
		e.Files().Exec.Attached = func(context.Context, session.Identity, string, session.Identity, *ddl.Table) (*exec.NewFile, error) {
			return file, nil
		}
		err = e.Execute(ctx, owner, insert, func(*engine.Result) error {
			if copies(joins, "/u1/") != 2 {
				t.Error("the statement is acknowledged, but the new replica lacks its file")
			}
			return nil
		})
		return !replica.IsElsewhere(err)
	})
	noError(t, err)
}

func testClusterRepeatedFormResends(t *testing.T) {
	ns := withPeople(t, 3, nil)
	ns.must(1, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, f FILE)")
	send := func() (err error) { // the sender is not the file's owner
		testkit.Eventually(t, "the leader runs the statement", func() bool {
			e := ns.open[ns.leader(keyspace.ShardOf(person(1).Caller, ns.shards))]
			file, failed := e.Owners().AttachFile(t.Context(), root, "a", "", strings.NewReader("text"))
			noError(t, failed)
			err = e.Execute(t.Context(), root, engine.Request{SQL: "INSERT INTO app.u1.notes VALUES (1, FILE('f'))",
				RequestID: "once", Attached: map[string]string{"f": file.ID}}, func(*engine.Result) error { return nil })
			return !replica.IsElsewhere(err)
		})
		return err
	}
	copies := func() (paths []string) {
		for _, dir := range ns.dirs {
			paths = append(paths, storedObjects(t, dir, "/u1/")...)
		}
		return paths
	}
	noError(t, send())
	for _, path := range copies()[1:] {
		noError(t, os.Remove(path))
	}
	noError(t, send())
	if got := copies(); len(got) < 2 {
		t.Fatalf("the repetition is acknowledged with the copies %v", got)
	}
	testkit.Eventually(t, "all nodes have the file", func() bool { return len(copies()) == 3 })
	flipBit(t, copies()...)
	if err := send(); !fault.Is(err, fault.StorageUnavailable) {
		t.Errorf("without an intact copy: %v", err)
	}
}
