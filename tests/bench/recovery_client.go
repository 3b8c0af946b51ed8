package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	kalam "github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// recoveryArg makes this program the Go client of the part recovery.
const recoveryArg = "recovery-client"

// recoveryClient is a process that uses one of the clients with its default options. Its arguments
// are a URL, a token and the URLs of nodes. It reads commands, one on each line: it writes a number
// N and prints "wrote N", and after "watch" it prints "saw N" for each result of a live query. It
// adds no retries to those of the client.
type recoveryClient struct {
	name string // also of its user
	in   io.Writer
	out  *bufio.Scanner
	stop func()
	took time.Duration // in the last call of measure
}

func startRecoveryClient(ctx context.Context, name, python, url string, nodeURLs []string) (
	*recoveryClient, error,
) {
	root, rootErr := testkit.Root()
	self, selfErr := os.Executable()
	token := blackbox.Sign(blackbox.AccessClaims(name, time.Now()), blackbox.JWTSecret)
	args := slices.Concat(map[string][]string{
		"TypeScript": {"node", "tests/bench/recovery.mjs"},
		"Python":     {python, "tests/bench/recovery.py"},
		"Go":         {self, recoveryArg},
	}[name], []string{url, token}, nodeURLs)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr, cmd.Env = root, os.Stderr, append(os.Environ(), "PYTHONPATH=sdk/python/src")
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(rootErr, selfErr, inErr, outErr); err != nil {
		return nil, err
	}
	return &recoveryClient{name: name, in: in, out: bufio.NewScanner(out),
		stop: sync.OnceFunc(func() {
			_, _ = cmd.Process.Kill(), cmd.Wait() // measure reports an earlier exit
		})}, cmd.Start()
}

func (c *recoveryClient) measure(ctx context.Context, want string, commands []string) error {
	defer context.AfterFunc(ctx, c.stop)()
	began := time.Now()
	for _, command := range commands {
		if _, err := fmt.Fprintln(c.in, command); err != nil {
			return fmt.Errorf("the %s client: %w", c.name, err)
		}
	}
	for c.out.Scan() {
		if c.took = time.Since(began); c.out.Text() == want {
			return nil
		}
	}
	return fmt.Errorf("the %s client has not printed %q after %.0f s", c.name, want,
		time.Since(began).Seconds())
}

func runRecoveryClient(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	db, err := kalam.New(kalam.Options{URL: args[0], Token: args[1], NodeURLs: args[2:]})
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer db.Close()
	for lines := bufio.NewScanner(in); lines.Scan(); {
		if n, err := strconv.Atoi(lines.Text()); err == nil {
			if _, err := db.Exec(ctx, "REPLACE INTO outage.probes VALUES (1, $1)", n); err != nil {
				return err
			}
			fmt.Fprintln(out, "wrote", n)
			continue
		}
		view, err := db.Live(ctx, "SELECT id, n FROM outage.probes", kalam.LiveOptions{})
		if err != nil {
			return err
		}
		wg.Go(func() {
			for state, err := range view.States(ctx) {
				if err != nil {
					fmt.Fprintln(os.Stderr, "the Go client's live query ended:", err)
					return
				}
				fmt.Fprintln(out, "saw", state.Rows[0].Text(1))
			}
		})
	}
	return nil
}
