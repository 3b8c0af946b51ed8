package main_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// openTerminal returns both ends of a new pseudo-terminal of 80 columns.
func openTerminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { screen.Close() })
	fd := int(screen.Fd())
	must(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must(unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	must(err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	return screen, tty
}

// runAtTerminal runs kalam on a pseudo-terminal of 80 columns, types the input, and returns what the terminal shows.
func (k *kalam) runAtTerminal(input string, args ...string) string {
	k.t.Helper()
	must := func(err error) {
		k.t.Helper()
		if err != nil {
			k.t.Fatal(err)
		}
	}
	screen, tty := openTerminal(k.t)
	cmd := exec.CommandContext(k.t.Context(), testkit.Binary(k.t, "kalam"), args...)
	cmd.Env = append([]string{"HOME=" + k.home}, k.env...)
	var errs strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, &errs
	must(cmd.Start())
	must(tty.Close())
	_, err := screen.WriteString(input)
	must(err)
	shown, _ := io.ReadAll(screen) // fails with EIO once the process has exited
	if err := cmd.Wait(); err != nil || errs.Len() > 0 {
		k.t.Fatalf("kalam %q: %v\n%s\n%s", args, err, shown, &errs)
	}
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

func TestKalam_show_tables_fits_a_terminal(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t)
	testkit.Must(t, s.Root(), "CREATE NAMESPACE chat")
	testkit.Must(t, s.Root(), "CREATE USER TABLE chat.messages (id BIGINT PRIMARY KEY)")
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	for sql, want := range map[string]string{"SHOW TABLES": "│ messages │ USER ", "SHOW TABLES IN system": "│ tables "} {
		shown := k.runAtTerminal("", "-c", sql)
		if !strings.Contains(shown, want) || !strings.Contains(shown, "columns hidden") {
			t.Errorf("%s:\n%s", sql, shown)
		}
		for line := range strings.SplitSeq(shown, "\n") {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("%s: the line is too wide: %s", sql, line)
			}
		}
	}
	k.want(0, "│ schema_version │", "", "", "-c", "SHOW TABLES") // a pipe gets every column
	for _, format := range []string{"json", "csv"} {
		piped, _, _ := k.run("", "-c", "SHOW TABLES", "--format", format)
		if shown := k.runAtTerminal("", "-c", "SHOW TABLES", "--format", format); shown != piped {
			t.Errorf("%s: the terminal shows %q, but a pipe gets %q", format, shown, piped)
		}
	}
}

func TestKalam_file_from_a_terminal_shows_no_prompt(t *testing.T) {
	t.Parallel()
	k := newKalam(t, "KALAM_PASSWORD=secret", "KALAM_URL="+server(t).URL)
	const ctrlD = "\x04"
	if shown := k.runAtTerminal("SELECT 1;\n"+ctrlD, "-f", "-", "--format", "ndjson"); shown != "SELECT 1;\n{\"n\":1}\n" {
		t.Errorf("the terminal shows %q", shown)
	}
}

func TestKalam_prompts_for_piped_input_only_with_f(t *testing.T) {
	t.Parallel()
	s := server(t)
	for _, c := range []struct {
		args              []string
		terminal, prompts bool
	}{
		{[]string{"-f", "-"}, true, true},
		{[]string{"-f", "-"}, false, false},
		{[]string{"-c", "SELECT 1"}, true, false},
		{nil, true, false},
	} {
		screen, tty := openTerminal(t)
		ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, testkit.Binary(t, "kalam"), append(c.args, "--url", s.URL, "-u", "alice", "--format", "ndjson")...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("SELECT 1;\n"), tty, tty
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: c.terminal, Ctty: 1}
		if _, err := screen.WriteString("wonder\n"); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		tty.Close()
		shown, _ := io.ReadAll(screen) // fails with EIO once the process has exited
		err := cmd.Wait()
		want := "AUTH_REQUIRED"
		if c.prompts {
			want = `{"n":1}`
		}
		if (err == nil) != c.prompts || strings.Contains(string(shown), "password for alice") != c.prompts ||
			!strings.Contains(string(shown), want) {
			t.Errorf("%+v: %v\n%s", c, err, shown)
		}
	}
}
