package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/logfile"
)

// logger is the log of the server, with what can change while it runs.
type logger struct {
	*slog.Logger
	level slog.LevelVar
	file  *logfile.File // nil for none
}

// newLogger returns the logger of the configuration, which is to be closed.
func newLogger(c *config.Config, stderr io.Writer) (*logger, error) {
	l := new(logger)
	if err := l.setLevel(c); err != nil {
		return nil, err
	}
	out := stderr
	if out == nil {
		out = io.Discard
	}
	if c.Logging.File != "" {
		var err error
		l.file, err = logfile.Open(c.Logging.File, int64(c.Logging.MaxSize), c.Logging.MaxFiles)
		if err != nil {
			return nil, fault.Wrap(fault.InvalidParameter, err,
				"can't write to logging.file %s: %v", c.Logging.File, err)
		}
		out = both{out, l.file}
	}
	opts := &slog.HandlerOptions{Level: &l.level}
	if c.Logging.Format == config.FormatJSON {
		l.Logger = slog.New(slog.NewJSONHandler(out, opts))
	} else {
		l.Logger = slog.New(slog.NewTextHandler(out, opts))
	}
	return l, nil
}

func (l *logger) setLevel(c *config.Config) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.Logging.Level)); err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "logging.level")
	}
	l.level.Set(level)
	return nil
}

func (l *logger) close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// both writes to two places; a failure of one does not keep a line from the
// other.
type both struct{ a, b io.Writer }

// Write implements io.Writer.
func (w both) Write(p []byte) (int, error) {
	_, errA := w.a.Write(p)
	_, errB := w.b.Write(p)
	return len(p), errors.Join(errA, errB)
}

// banner tells what runs, as the first lines of the log.
func (s *server) banner(opts Options, opened time.Duration) {
	size, err := s.db.Size()
	sizeText := readable(size)
	if err != nil {
		sizeText = "unknown: " + err.Error()
	}
	b := opts.Build
	s.log.Info("KalamDB", "version", b.Version, "branch", b.Branch, "revision", b.Revision,
		"go", b.Go, "pid", os.Getpid())
	s.log.Info("storage", "data_dir", s.db.Dir(), "engine", s.config.Storage.Engine,
		"size", sizeText, "durability", s.config.Storage.Durability,
		"shards", s.db.InitialShards(), "opened_in", opened.Round(time.Millisecond).String())
	if file := opts.Config.File; file != "" {
		s.log.Info("config", "file", file)
	}
	if file := s.db.Auth().RootPasswordFile(); file != "" {
		s.log.Info("root's password is stored in a file", "file", file)
	}
	if opts.Dev {
		s.log.Warn("development mode: clients on this host need no credentials, and run as root " +
			"unless they send X-USER-ID")
	}
	if s.config.Auth.TrustedUserHeader {
		s.log.Warn("auth.trusted_user_header is on: clients on this host can identify the user " +
			"with X-USER-ID, without credentials")
	}
	if s.node != nil {
		leader, _ := s.db.Leader(ident.SystemShard)
		s.log.Info("cluster", "id", s.db.ClusterID(), "node", s.node.self.ID,
			"nodes", len(s.node.nodes), "leader", leader, "raft", s.node.self.Raft,
			"api", s.node.listener.Addr().String())
	}
	for _, w := range opts.Config.Warnings {
		s.log.Warn(w)
	}
	scheme := "http"
	if s.https != nil {
		scheme = "https"
	}
	s.logPages(scheme, opts.Dev)
	if s.mysqlPort != nil {
		s.log.Info("accepting MySQL clients", "address", s.mysqlPort.Addr().String())
	}
	s.log.Info("listening", scheme, scheme+"://"+s.listener.Addr().String())
}

// browserAddress returns the host and port at which a browser reaches the server. Port 0 means
// the main port.
func (s *server) browserAddress(port int) string {
	address, ok := s.listener.Addr().(*net.TCPAddr)
	if !ok {
		return s.listener.Addr().String()
	}
	host := address.IP.String()
	if address.IP.IsUnspecified() {
		host = "localhost"
	}
	if domains := s.config.TLS.Auto; len(domains) > 0 { // there may be no certificate yet
		host = domains[0]
	}
	for _, c := range s.https.status() {
		if c.Domain != "" && !strings.Contains(c.Domain, "*") {
			host = c.Domain
			break
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(cmp.Or(port, address.Port)))
}

// readable returns a number of bytes for people.
func readable(n int64) string {
	const step = 1024
	if n < step {
		return fmt.Sprintf("%d B", n)
	}
	value, unit := float64(n)/step, 0
	for value >= step && unit < 3 {
		value, unit = value/step, unit+1
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGT"[unit])
}
