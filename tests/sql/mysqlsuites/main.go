// Command mysqlsuites runs another project's test suite against KalamDB with mysql.exact, and
// compares the results with those of MySQL 8.4. None of that project's files is committed.
//
//	make django-suite
//	make django-suite ONLY="schema lookup.tests.LookupTests"
//
// A suite is a subfolder NAME. The Makefile here installs what it needs as a Python environment in
// .cache/mysqlsuites/NAME. Its run.py takes the labels of ONLY as arguments, and finds an account
// with all rights in DB_HOST, DB_PORT, DB_USER and DB_PASSWORD. For each test, it writes a line
// with the outcome (pass, fail or skip), the name and a message, separated by tabs, to the file
// that RESULTS names. It exits with 0 unless the run is incomplete.
//
// The suite's known.txt lists the tests that pass only on MySQL. Each group of names follows a
// comment with its cause.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

var (
	binary = flag.String("bin", "bin/kalamdb-server", "the server's program")
	cache  = flag.String("cache", ".cache", "the folder that keeps MySQL's results")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := errors.New("name a suite, such as django")
	if flag.NArg() > 0 {
		err = suite(flag.Arg(0)).check(ctx, flag.Args()[1:])
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// A suite is the name of a subfolder. Its paths are relative to the repository's root.
type suite string

func (s suite) folder() string {
	return filepath.Join("tests", "sql", "mysqlsuites", string(s))
}

func (s suite) installation() string { return filepath.Join(".cache", "mysqlsuites", string(s)) }

// output is the path of a file that is kept for whoever looks into a failure.
func (s suite) output(suffix string) string {
	return filepath.Join("bin", "test-results", string(s)+"-"+suffix)
}

func (s suite) check(ctx context.Context, labels []string) error {
	known, err := os.ReadFile(filepath.Join(s.folder(), knownFile))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.output("")), 0o755); err != nil {
		return err
	}
	control, err := s.onMySQL(ctx)
	if err != nil {
		return err
	}
	ours, err := s.onKalamDB(ctx, labels)
	if err != nil {
		return err
	}
	return compare(os.Stdout, parseResults(control), parseResults(ours), string(known),
		len(labels) > 0)
}

func (s suite) onKalamDB(ctx context.Context, labels []string) (results string, err error) {
	port, err := blackbox.FreePort()
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "mysqlsuites")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	p, err := blackbox.Start(ctx, blackbox.Options{
		Binary:  *binary,
		DataDir: filepath.Join(dir, "data"),
		LogFile: s.output("server.log"),
		Env: []string{"KALAMDB_MYSQL_ENABLED=true", "KALAMDB_MYSQL_EXACT=true",
			"KALAMDB_MYSQL_PORT=" + strconv.Itoa(port)},
	})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	return s.run(ctx, "kalamdb", port, blackbox.RootUser, labels)
}

// run runs the suite against the server at port, and returns the lines of its results.
func (s suite) run(
	ctx context.Context, server string, port int, user string, labels []string,
) (string, error) {
	python, err1 := filepath.Abs(filepath.Join(s.installation(), "bin", "python"))
	results, err2 := filepath.Abs(s.output(server + ".tsv"))
	if err := errors.Join(err1, err2, os.RemoveAll(results)); err != nil {
		return "", err
	}
	log, err := os.Create(s.output(server + ".log"))
	if err != nil {
		return "", err
	}
	defer log.Close()
	fmt.Printf("running %s against %s; see %s\n", s, server, log.Name())
	cmd := exec.CommandContext(ctx, python, append([]string{"run.py"}, labels...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.folder(), log, log
	cmd.Env = append(os.Environ(), "DB_HOST=127.0.0.1", "DB_PORT="+strconv.Itoa(port),
		"DB_USER="+user, "DB_PASSWORD="+blackbox.RootPassword, "RESULTS="+results)
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s did not finish: %w; see %s", s, err, log.Name())
	}
	text, err := os.ReadFile(results)
	return string(text), err
}
