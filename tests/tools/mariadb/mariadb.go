// Package mariadb starts MariaDB or MySQL in a temporary folder, for tests and benchmarks.
package mariadb

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// ErrMissing is returned where MariaDB is not installed.
var ErrMissing = errors.New("no MariaDB is installed")

// ErrNoMySQL is returned if MySQL is not installed.
var ErrNoMySQL = errors.New("MySQL is not installed; set KALAM_MYSQLD to the path of mysqld")

// Server is a running server. Its owner closes it.
type Server struct {
	dir, socket string
	cmd         *exec.Cmd
	log         *os.File
}

// Start starts a server that listens on a socket only. common are options of the server and of what
// makes its folder, more of the server alone.
func Start(ctx context.Context, common, more []string) (*Server, error) {
	server, install := find("mariadbd"), find("mariadb-install-db")
	if server == "" || install == "" {
		return nil, ErrMissing
	}
	return launch(ctx, server, []string{install, "--skip-test-db",
		"--auth-root-authentication-method=normal"}, common, append(more, "--skip-grant-tables"))
}

// StartMySQL is like [Start] for MySQL. It runs the program that the environment variable
// KALAM_MYSQLD names, or else mysqld from the PATH unless that is MariaDB under its old name.
func StartMySQL(ctx context.Context, common, more []string) (*Server, error) {
	server := os.Getenv("KALAM_MYSQLD")
	if server == "" {
		if server = find("mysqld"); server == "" {
			return nil, ErrNoMySQL
		}
		version, err := exec.CommandContext(ctx, server, "--version").Output()
		if err != nil {
			return nil, fmt.Errorf("%s --version: %w", server, err)
		}
		if bytes.Contains(version, []byte("MariaDB")) {
			return nil, ErrNoMySQL
		}
	}
	return launch(ctx, server, []string{server, "--initialize-insecure"}, common,
		append(more, "--mysqlx=0"))
}

// ListenOn returns the options with which a server also accepts TCP connections from this host.
func ListenOn(port int) []string {
	return []string{"--skip-networking=0", "--bind-address=127.0.0.1", "--port=" + strconv.Itoa(port)}
}

// launch creates a data directory with the command install, and starts server on it.
func launch(ctx context.Context, server string, install, common, more []string) (*Server, error) {
	dir, err := os.MkdirTemp("", "maria") // longer names may be too long for a socket
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, socket: filepath.Join(dir, "socket")}
	if err := s.start(ctx, server, install, common, more); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// find returns the path of a program, "" for none. Distributions keep servers out of the PATH.
func find(name string) string {
	for _, at := range []string{name, "/usr/sbin/" + name, "/usr/local/sbin/" + name} {
		if path, err := exec.LookPath(at); err == nil {
			return path
		}
	}
	return ""
}

func (s *Server) start(ctx context.Context, server string, install, common, more []string) error {
	me, err := user.Current()
	if err != nil {
		return err
	}
	if s.log, err = os.Create(filepath.Join(s.dir, "log")); err != nil {
		return err
	}
	common = append([]string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"),
		"--tmpdir=" + s.dir, "--user=" + me.Username}, common...)
	arguments := slices.Concat(common, install[1:])
	out, err := exec.CommandContext(ctx, install[0], arguments...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", install[0], err, out)
	}
	s.cmd = exec.Command(server,
		slices.Concat(common, []string{"--socket=" + s.socket, "--skip-networking"}, more)...)
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		return err
	}
	db, err := s.Open("")
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(ctx, timelimit.Patience)
	defer cancel()
	for db.PingContext(ctx) != nil {
		select {
		case <-ctx.Done():
			said, err := os.ReadFile(s.log.Name())
			return errors.Join(fmt.Errorf("%s does not start: %s", server, said), err)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// Open connects to the server. options are those of the driver: "?charset=utf8mb4".
func (s *Server) Open(options string) (*sql.DB, error) {
	return sql.Open("mysql", "root@unix("+s.socket+")/"+options)
}

// PID is the server's process.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Close ends the server and removes its folder.
func (s *Server) Close() (err error) {
	if s.cmd != nil {
		err = errors.Join(s.cmd.Process.Signal(syscall.SIGTERM), s.cmd.Wait())
	}
	if s.log != nil {
		err = errors.Join(err, s.log.Close())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// ErrorNumber returns the server's number for err, or 0 if err did not come from the server.
func ErrorNumber(err error) int {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return int(e.Number)
	}
	return 0
}
