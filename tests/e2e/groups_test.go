package e2e_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// TestClient_allGroups has the Go client follow all groups of a user over lost connections, while
// the user joins and leaves some.
func TestClient_allGroups(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	root := n.server.Root()
	group := func(i int) string { return fmt.Sprintf("%s-%d", n.ns, i) }
	member := func(change string, i int) {
		testkit.Must(t, root, fmt.Sprintf("ALTER GROUP '%s' %s MEMBER 'alice'", group(i), change))
	}
	want := map[string]bool{}
	id := 0
	write := func(i int) {
		id++
		testkit.Must(t, root, fmt.Sprintf(`INSERT INTO %s."%s".t (id, grp, n) VALUES (%d, 0, 0)`,
			n.ns, group(i), id))
		want[fmt.Sprint(group(i), " ", id)] = true
	}
	for i := range 4 {
		testkit.Must(t, root, "CREATE GROUP '"+group(i)+"'")
		write(i)
		member("ADD", i)
	}
	v, err := n.client(nil).Live(ctx, "SELECT _owner, id FROM "+n.ns+".groups.t", client.LiveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	agree := func() {
		t.Helper()
		for {
			state, err := v.Next(ctx)
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]bool{}
			for _, r := range state.Rows {
				got[r.Text(0)+" "+r.Text(1)] = true
			}
			if len(got) == len(want) && !slices.ContainsFunc(slices.Collect(maps.Keys(want)), func(k string) bool {
				return !got[k]
			}) {
				return
			}
		}
	}
	agree()
	for round := range 5 {
		for i := range 4 {
			write(3 - i)
		}
		if round%2 == 0 {
			n.proxy.Cut()
		}
		write(round % 4)
		agree()
	}
	member("DROP", 2)
	for row := range want {
		if strings.HasPrefix(row, group(2)+" ") {
			delete(want, row)
		}
	}
	agree()
	write(0)
	agree()
}
