package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// followGroups has a user follow all groups, whose shards are all over the cluster, while the
// user joins and leaves some at another node and the node of the connection dies.
func followGroups(t *testing.T, c *cluster.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	c.Settle()
	testkit.Must(t, c.Root(2), "CREATE NAMESPACE rooms; CREATE USER TABLE rooms.t (id BIGINT PRIMARY KEY)")
	const groups = 12
	want := make(map[string]bool)
	id := 0
	write := func(group int) {
		id++
		sql := fmt.Sprintf(`INSERT INTO rooms."room%d".t VALUES (%d)`, group, id)
		at := []*blackbox.Client{c.Root(2), c.Root(3)}
		cluster.Write(ctx, t, at, fmt.Sprint("rooms-", id), sql)
		want[fmt.Sprintf("room%d %d", group, id)] = true
	}
	join := func(group int) {
		testkit.Must(t, c.Root(3), fmt.Sprintf("ALTER GROUP 'room%d' ADD MEMBER 'alice'", group))
	}
	for g := range groups {
		testkit.Must(t, c.Root(2), fmt.Sprintf("CREATE GROUP 'room%d'", g))
		if g%2 == 0 {
			join(g)
			write(g)
		}
	}
	f := &inbox{rows: make(map[string]bool), seen: make(map[string]bool)}
	f.connect(ctx, t, c.User(1, "alice"))
	f.until(ctx, t, want)
	for g := range groups {
		if g%2 == 1 {
			join(g)
		}
		write(g)
	}
	f.until(ctx, t, want)

	// Who was removed is told nothing that is written then, also by a node that hears of both late.
	var secret []string
	leave := func(group int) {
		sql := fmt.Sprintf("ALTER GROUP 'room%d' DROP MEMBER 'alice'", group)
		cluster.Write(ctx, t, []*blackbox.Client{c.Root(2), c.Root(3)}, fmt.Sprint("leave-", group), sql)
		write(group)
		secret = append(secret, fmt.Sprintf("room%d %d", group, id))
		maps.DeleteFunc(want, func(row string, _ bool) bool {
			return strings.HasPrefix(row, fmt.Sprintf("room%d ", group))
		})
	}
	leave(3)
	write(4)
	f.until(ctx, t, want)
	if err := c.Node(1).Pause(); err != nil {
		t.Fatal(err)
	}
	leave(5)
	write(4)
	if err := c.Node(1).Resume(); err != nil {
		t.Fatal(err)
	}
	f.until(ctx, t, want)
	for cursor := f.cursor; f.cursor == cursor; { // which follows what it is behind
		f.read(ctx, t, want)
	}

	c.Node(1).Kill()
	for g := range groups {
		if g != 3 && g != 5 {
			write(g)
		}
	}
	f.connect(ctx, t, c.User(2, "alice"))
	f.until(ctx, t, want)
	if f.resyncs > 0 {
		t.Errorf("the cursor was not enough at another node")
	}
	for _, row := range secret {
		if f.seen[row] {
			t.Errorf("who was removed was told of %s", row)
		}
	}
	c.Restart(1)
}

// inbox is a live query over all groups, as a client has it.
type inbox struct {
	socket  *blackbox.Socket
	cursor  string
	rows    map[string]bool // group and key
	seen    map[string]bool // those that were told at any time
	resyncs int
}

func (f *inbox) connect(ctx context.Context, t *testing.T, c *blackbox.Client) {
	t.Helper()
	var err error
	if f.socket, err = blackbox.Dial(ctx, c.URL, c.Header()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.socket.Close() })
	options := map[string]any{}
	if f.cursor != "" {
		options["cursor"] = f.cursor
	}
	err = f.socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": "f", "sql": "SELECT _owner, id FROM rooms.groups.t", "options": options,
	}})
	if err != nil {
		t.Fatal(err)
	}
}

// until takes messages until the rows are those that are wanted.
func (f *inbox) until(ctx context.Context, t *testing.T, want map[string]bool) {
	t.Helper()
	for !maps.Equal(f.rows, want) {
		f.read(ctx, t, want)
	}
}

// read takes one message.
func (f *inbox) read(ctx context.Context, t *testing.T, want map[string]bool) {
	t.Helper()
	m, err := f.socket.Read(ctx)
	if err != nil {
		t.Fatalf("%v; there are %q\nnot %q", err, slices.Sorted(maps.Keys(f.rows)),
			slices.Sorted(maps.Keys(want)))
	}
	switch m.Type {
	case "error", "unsubscribed":
		t.Fatalf("%s", m.Raw)
	case "resync":
		f.rows, f.resyncs = make(map[string]bool), f.resyncs+1
	case "progress":
		f.cursor = m.Cursor
	case "initial_data_batch":
		f.cursor = m.BatchControl.Cursor
	}
	for _, r := range m.Rows {
		row := fmt.Sprint(r["_owner"], " ", r["id"])
		f.rows[row], f.seen[row] = true, true
	}
	for _, r := range m.OldValues { // none but of a group that was left
		maps.DeleteFunc(f.rows, func(row string, _ bool) bool {
			return strings.HasPrefix(row, fmt.Sprint(r["_owner"], " "))
		})
	}
}
