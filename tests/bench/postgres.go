package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// postgresPeers starts a PostgreSQL with its default settings, which sync each commit.
func (b *bench) postgresPeers(ctx context.Context) ([]peer, func() error, error) {
	pg, err := startPostgres(ctx)
	if errors.Is(err, errNoPostgres) {
		fmt.Fprintln(b.notes, "skipped: postgres: not installed")
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	return []peer{{"postgres_", "through pgx, PostgreSQL with its default settings", pg.pid(),
		pg.client}}, pg.close, pg.fill(ctx)
}

var errNoPostgres = errors.New("no PostgreSQL is installed")

// cluster is a PostgreSQL server in a temporary folder.
type cluster struct {
	dir string
	cmd *exec.Cmd
	url string
}

func startPostgres(ctx context.Context, settings ...string) (*cluster, error) {
	bin, err := postgresBin()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "kalamdb-bench-pg-")
	if err != nil {
		return nil, err
	}
	pg := &cluster{dir: dir}
	if err := pg.start(ctx, bin, settings); err != nil {
		return nil, errors.Join(err, pg.close())
	}
	return pg, nil
}

// postgresBin finds the folder of the server's programs: Debian keeps them out
// of the PATH. POSTGRES_BIN chooses another installation.
func postgresBin() (string, error) {
	if dir := os.Getenv("POSTGRES_BIN"); dir != "" {
		return filepath.Abs(dir)
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if err == nil && len(found) > 0 {
		return filepath.Dir(found[len(found)-1]), nil
	}
	if p, err := exec.LookPath("postgres"); err == nil {
		return filepath.Dir(p), nil
	}
	return "", errNoPostgres
}

func (pg *cluster) start(ctx context.Context, bin string, settings []string) error {
	as, err := pg.owner()
	if err != nil {
		return err
	}
	data := filepath.Join(pg.dir, "data")
	initdb := exec.CommandContext(ctx, filepath.Join(bin, "initdb"), "-D", data, "-U", "bench",
		"-A", "trust", "-E", "UTF8", "--no-instructions")
	initdb.SysProcAttr, initdb.Dir = as, pg.dir
	if out, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	port, err := blackbox.FreePort()
	if err != nil {
		return err
	}
	pg.cmd = exec.Command(filepath.Join(bin, "postgres"), "-D", data, "-k", pg.dir,
		"-p", strconv.Itoa(port), "-c", "listen_addresses=127.0.0.1", "-c", "logging_collector=off")
	pg.cmd.Args = append(pg.cmd.Args, settings...)
	pg.cmd.SysProcAttr, pg.cmd.Dir = as, pg.dir
	if err := pg.cmd.Start(); err != nil {
		return err
	}
	pg.url = fmt.Sprintf("postgres://bench@127.0.0.1:%d/postgres", port)
	return pg.ready(ctx)
}

// owner makes the folder belong to the user postgres when this process is
// root, as which PostgreSQL refuses to run.
func (pg *cluster) owner() (*syscall.SysProcAttr, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, err
	}
	uid, err := strconv.Atoi(u.Uid)
	if err != nil {
		return nil, err
	}
	gid, err := strconv.Atoi(u.Gid)
	if err != nil {
		return nil, err
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}},
		os.Chown(pg.dir, uid, gid)
}

func (pg *cluster) pid() int { return pg.cmd.Process.Pid }

func (pg *cluster) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		c, err := pgx.Connect(ctx, pg.url)
		if err == nil {
			return c.Close(ctx)
		}
		if retry.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("PostgreSQL does not start: %w", err)
		}
	}
}

// stop ends the server by its fast shutdown.
func (pg *cluster) stop() error {
	if pg.cmd == nil || pg.cmd.Process == nil {
		return nil
	}
	cmd := pg.cmd
	pg.cmd = nil
	return errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())
}

func (pg *cluster) close() error {
	_ = pg.stop() // how it ended is of no interest any more
	return os.RemoveAll(pg.dir)
}

func (pg *cluster) fill(ctx context.Context) error {
	c, err := pgx.Connect(ctx, pg.url)
	if err != nil {
		return err
	}
	defer c.Close(context.WithoutCancel(ctx))
	if _, err := c.Exec(ctx, strings.Join(sharedTables(), "; ")); err != nil {
		return err
	}
	err = fillMessages(true, func(_, values string) error {
		_, err := c.Exec(ctx, "INSERT INTO bench.messages VALUES "+values)
		return err
	})
	if err == nil {
		_, err = c.Exec(ctx, "VACUUM ANALYZE bench.messages")
	}
	return err
}

func (pg *cluster) client(ctx context.Context, r *request, user string) (client, error) {
	c, err := pgx.Connect(ctx, pg.url)
	if err != nil {
		return client{}, err
	}
	disconnect := func() {
		// Nothing was written that a failure to say goodbye could lose.
		_ = c.Close(context.WithoutCancel(ctx))
	}
	sql := r.shared
	for n := 1; strings.Contains(sql, "?"); n++ {
		sql = strings.Replace(sql, "?", "$"+strconv.Itoa(n), 1)
	}
	return client{close: disconnect, step: func(int) error {
		params := r.params()
		if r.user != "" {
			params = append([]any{user}, params...)
		}
		rows, err := c.Query(ctx, sql, params...)
		if err != nil {
			return err
		}
		defer rows.Close()
		return r.scan(rows)
	}}, nil
}
