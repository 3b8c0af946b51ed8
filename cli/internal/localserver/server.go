// Package localserver runs kalamdb-server as a child process, for a project or as a temporary copy.
//
// A server listens only on loopback, and has no peers or scheduled backups, whatever the project
// says. It does not receive the terminal's Ctrl-C, and stops when this process ends. Each Server
// owns one goroutine, which Close waits for.
package localserver

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

// ConfiguredPort as Options.Port selects the project's server.port.
const ConfiguredPort = -1

// timeout is how long a server may take to start, and to stop.
const timeout = time.Minute

// ErrNoServer is returned if the server's program is not installed.
var ErrNoServer = errors.New("cannot find kalamdb-server next to kalam or in PATH; install it")

// Options configure Start.
type Options struct {
	// Project is the folder with kalamdb.toml and .env, both optional. If it is empty, the KALAMDB_
	// variables of this process are ignored too.
	Project string
	DataDir string
	Port    int       // 0 picks a free one
	Log     io.Writer // if set, it gets the log at level info, one line per call
	Env     []string  // NAME=value; these override all other settings
}

// Server is a running server.
type Server struct {
	URL      string
	Password string         // of root
	Root     *client.Client // closed by Close

	cmd      *exec.Cmd
	stdin    io.Closer
	done     chan struct{}
	lastLine string // of the log; read it only after done is closed
}

// Start starts a server that keeps its data in o.DataDir. ctx limits only the start.
func Start(ctx context.Context, o Options) (*Server, error) { return start(ctx, o, "") }

// Temporary starts an empty server that keeps everything in memory and makes no outside call. It
// accepts the definitions that the project's settings allow; see Options.Project and Options.Env.
func Temporary(ctx context.Context, project string, env ...string) (*Server, error) {
	env = slices.Concat(env, temporarySettings)
	return start(ctx, Options{Project: project, Env: env}, rand.Text())
}

// start starts a server. If password is empty, the server keeps root's in its data directory.
func start(ctx context.Context, o Options, password string) (*Server, error) {
	cmd, err := o.command(password)
	if err != nil {
		return nil, err
	}
	s := &Server{cmd: cmd, done: make(chan struct{})}
	if s.stdin, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	log, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	listening := make(chan string, 1)
	go s.watch(log, cmp.Or(o.Log, io.Discard), listening)
	select {
	case s.URL = <-listening:
		err = s.connect(o.DataDir, password)
	case <-s.done:
		err = fmt.Errorf("%s did not start: %s", cmd.Path,
			cmp.Or(strings.TrimPrefix(s.lastLine, "kalamdb-server: "), cmd.ProcessState.String()))
	case <-time.After(timeout):
		err = fmt.Errorf("%s did not start within a minute", cmd.Path)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (o *Options) command(password string) (*exec.Cmd, error) {
	binary, err := Find()
	if err != nil {
		return nil, err
	}
	env, err := Environ(o.Project)
	if err != nil {
		return nil, err
	}
	dataDir, err := filepath.Abs(o.DataDir)
	if err != nil {
		return nil, err
	}
	if o.Port != ConfiguredPort {
		env = append(env, "KALAMDB_SERVER_PORT="+strconv.Itoa(o.Port))
	}
	cmd := exec.Command(binary)
	_, err = os.Stat(filepath.Join(o.Project, configFile))
	if o.Project != "" && !errors.Is(err, os.ErrNotExist) {
		cmd.Args = append(cmd.Args, "--config", configFile)
	}
	cmd.Dir, cmd.SysProcAttr = o.Project, ownProcessGroup()
	cmd.Env = slices.Concat(env, localSettings, o.Env, []string{
		"KALAMDB_STORAGE_DATA_DIR=" + dataDir, "KALAMDB_AUTH_ROOT_PASSWORD=" + password,
		"KALAMDB_LOGGING_LEVEL=info", // for listeningLine
		"KALAM_STOP_WITH_STDIN=1",
	})
	return cmd, nil
}

// Find returns the path of the kalamdb-server next to this program, or else in PATH.
func Find() (string, error) {
	name := "kalamdb-server"
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), name)
		if _, err := os.Stat(beside); err == nil {
			return beside, nil
		}
	}
	found, err := exec.LookPath(name)
	if err != nil {
		return "", ErrNoServer
	}
	return found, nil
}

// listeningLine matches what the server logs once it serves statements.
var listeningLine = regexp.MustCompile(`\blistening\W+http\W+http://\S+:(\d+)`)

// watch copies the log until the server exits, and sends its URL to listening.
func (s *Server) watch(log io.Reader, to io.Writer, listening chan<- string) {
	defer close(s.done)
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		s.lastLine = strings.TrimSpace(line)
		_, _ = io.WriteString(to, line) // the server must keep running without a log
		if match := listeningLine.FindStringSubmatch(line); match != nil && listening != nil {
			listening <- "http://127.0.0.1:" + match[1]
			listening = nil
		}
	}
	_ = s.cmd.Wait() // the log and cmd.ProcessState say why it exited
}

func (s *Server) connect(dataDir, password string) (err error) {
	if password == "" {
		saved, err := os.ReadFile(filepath.Join(dataDir, "root_password"))
		if err != nil {
			return fmt.Errorf("%w; if you changed root's password, start with a new data directory", err)
		}
		password = strings.TrimSpace(string(saved))
	}
	s.Password = password
	s.Root, err = client.New(client.Options{URL: s.URL, User: system.RootUser, Password: password})
	return err
}

// Done is closed when the server has exited.
func (s *Server) Done() <-chan struct{} { return s.done }

// Close stops the server and waits for it to exit.
func (s *Server) Close() (err error) {
	if s.Root != nil {
		err = s.Root.Close()
	}
	if s.cmd.Process.Signal(os.Interrupt) != nil { // as on Windows
		_ = s.stdin.Close() // it is closed already if the server has exited
	}
	select {
	case <-s.done:
	case <-time.After(timeout):
		err = errors.Join(err, s.cmd.Process.Kill())
		<-s.done
	}
	return err
}
