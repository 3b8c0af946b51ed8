package main_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestKalam_bench measures a server for a moment, and leaves nothing there.
func TestKalam_bench(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	out, errs, code := k.run("", "bench", "--time", "50ms", "--url", s.URL)
	if lines := strings.Split(strings.TrimSpace(out), "\n"); code != 0 || len(lines) != 7 {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
	testkit.WantRows(t, s.Root(), "SELECT name FROM system.namespaces WHERE name LIKE 'kalam_bench%'")
	k.env = append(k.env, "KALAM_URL="+s.URL)
	k.want(0, "2", "", "", "-c", "SELECT 1 + 1")
	k.want(2, "", "unknown flag: --no; see kalam bench --help", "", "bench", "--no")
	k.want(2, "", "--time must be greater than 0", "", "bench", "--time", "0s", "--url", s.URL)
}

// TestKalam_bench_interrupted ends a run after its first result, and finds nothing left behind.
func TestKalam_bench_interrupted(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for name, interrupt := range map[string]func(*exec.Cmd, io.Closer) error{
		"by Ctrl-C":        func(cmd *exec.Cmd, _ io.Closer) error { return cmd.Process.Signal(os.Interrupt) },
		"by a closed pipe": func(_ *exec.Cmd, out io.Closer) error { return out.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"),
				"bench", "--time", "100ms", "--url", s.URL)
			cmd.Env = []string{"HOME=" + t.TempDir(), "KALAM_PASSWORD=" + blackbox.RootPassword}
			out, err := cmd.StdoutPipe()
			if err == nil {
				err = cmd.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
			lines := bufio.NewScanner(out)
			for range 2 { // the heading, and the first result
				if !lines.Scan() {
					t.Error("no result was printed")
				}
			}
			if err := interrupt(cmd, out); err != nil {
				t.Error(err)
			}
			_ = cmd.Wait() // it was interrupted
			testkit.WantRows(t, s.Root(), "SELECT name FROM system.namespaces WHERE name LIKE 'kalam_bench%'")
		})
	}
}
