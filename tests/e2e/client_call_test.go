package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// createLiveProcedure returns a call that shows some rows of the table t.
func (n *network) createLiveProcedure() string {
	testkit.Must(n.t, n.server.Root(), "CREATE PROCEDURE "+n.ns+".latest(wanted INT) DO "+
		"(SELECT id, text FROM t WHERE grp = wanted ORDER BY id DESC LIMIT 5)")
	testkit.Must(n.t, n.server.Root(), "GRANT EXECUTE ON PROCEDURE "+n.ns+".latest TO user")
	return "CALL " + n.ns + ".latest(1)"
}

func TestClient_liveCallOverBrokenSockets(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	c := n.client(nil)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	v, err := c.Live(ctx, n.createLiveProcedure(), client.LiveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	for i := range 60 {
		if err := n.write(ctx, c, i); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
		if i%10 == 0 {
			n.sameAs(v)
			n.proxy.Cut()
		}
	}
	n.sameAs(v)
	testkit.Must(t, n.server.Root(), "REVOKE EXECUTE ON PROCEDURE "+n.ns+".latest FROM user")
	for err == nil {
		_, err = v.Next(ctx)
	}
	if !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("after REVOKE: %v", err)
	}
}

func TestShell_subscribesToCall(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	token := blackbox.Sign(blackbox.AccessClaims("alice", time.Now()), blackbox.JWTSecret)
	cmd := exec.CommandContext(ctx, testkit.Binary(t, "kalam"), "--url", n.proxy.URL,
		"--token", token, "--format", "ndjson", "-c", `\subscribe `+n.createLiveProcedure())
	cmd.Env = []string{"HOME=" + t.TempDir()}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}()
	lines := json.NewDecoder(out)
	expect := func(kind string, rows int) {
		t.Helper()
		var e struct {
			Event string
			Rows  []json.RawMessage
		}
		if err := lines.Decode(&e); err != nil || e.Event != kind || len(e.Rows) != rows {
			t.Fatalf("got %s with %d rows (%v), want %s with %d", e.Event, len(e.Rows), err, kind, rows)
		}
	}
	insert := func(id int) {
		testkit.Must(t, n.direct, fmt.Sprintf("INSERT INTO %s.t VALUES (%d, 1, 0, 'a')", n.ns, id))
	}
	expect("snapshot", 0)
	insert(1)
	expect("insert", 1)
	n.proxy.Refuse(true)
	n.proxy.Cut()
	insert(2)
	n.proxy.Refuse(false)
	expect("resync", 0)
	expect("snapshot", 2)
	insert(3)
	expect("insert", 1)
}
