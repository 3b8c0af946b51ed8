package official_test

import (
	"bufio"
	"bytes"
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// envClient is the path of the client's program; make official sets it.
const envClient = "KALAM_OFFICIAL_CLIENT"

func TestRustClient(t *testing.T) {
	program := os.Getenv(envClient)
	if program == "" {
		t.Skip("skipped: the official Rust client; run make official, which needs cargo")
	}
	s := testkit.Start(t, "KALAMDB_LIVE_PUBLIC_CLIENTS=true")
	server := s.Process(t)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Workload)
	defer cancel()
	c := exec.CommandContext(ctx, program, s.URL, blackbox.RootPassword)
	var stderr bytes.Buffer
	c.Stderr = &stderr
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	restarted := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		t.Log(lines.Text())
		if lines.Text() != "restart" {
			continue
		}
		restarted = true
		if err := server.Stop(); err != nil {
			t.Errorf("stop the server: %v", err)
		}
		if err := server.Restart(ctx); err != nil {
			t.Errorf("start it again: %v", err)
		}
		if _, err := in.Write([]byte("\n")); err != nil {
			t.Errorf("tell the client: %v", err)
		}
	}
	if err := c.Wait(); err != nil {
		t.Fatalf("the client failed: %v\n%s", err, stderr.Bytes())
	}
	if !restarted {
		t.Error("the client did not ask for a restart")
	}
}
