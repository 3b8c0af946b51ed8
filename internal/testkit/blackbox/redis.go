package blackbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Redis is a Redis server of its own, in a new folder, that is reached by a socket in it. Its
// methods are for one goroutine.
type Redis struct {
	Dir  string // its folder, which Close removes
	URL  string // as storage.redis.url wants it
	args []string
	cmd  *exec.Cmd
}

// RedisProgram is what StartRedis runs.
const RedisProgram = "redis-server"

// StartRedis starts a Redis that syncs each write, and waits until it takes connections. args
// are further settings, as "--name", "value".
func StartRedis(ctx context.Context, args ...string) (*Redis, error) {
	dir, err := os.MkdirTemp("", "redis") // short: the path of a socket has 107 bytes at most
	if err != nil {
		return nil, err
	}
	r := &Redis{Dir: dir, URL: "unix://" + dir + "/s", args: args}
	if err := r.Restart(ctx); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Env returns the variables of a KalamDB server that keeps its data there.
func (r *Redis) Env() []string {
	return []string{"KALAMDB_STORAGE_ENGINE=redis", "KALAMDB_STORAGE_REDIS_URL=" + r.URL,
		"KALAMDB_STORAGE_REDIS_LEASE=1s"} // a killed server is started again soon
}

// Restart starts the server again with what it had, and with args as its settings if there are
// any.
//
// REQUIRES: it is not running.
func (r *Redis) Restart(ctx context.Context, args ...string) error {
	if len(args) > 0 {
		r.args = args
	}
	log, err := os.OpenFile(filepath.Join(r.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own copy
	r.cmd = exec.Command(RedisProgram, append([]string{"--port", "0", "--unixsocket", r.Dir + "/s",
		"--dir", r.Dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always",
		"--maxmemory-policy", "noeviction"}, r.args...)...)
	r.cmd.Stdout, r.cmd.Stderr = log, log
	if err := r.cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", RedisProgram, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Patience)
	defer cancel()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		c, err := net.Dial("unix", r.Dir+"/s")
		if err == nil {
			return c.Close()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			r.Kill()
			return fmt.Errorf("%s does not answer: %w", RedisProgram, err)
		}
	}
}

// Kill ends the server with SIGKILL, as a crash would, and waits for its end.
func (r *Redis) Kill() {
	if r.cmd == nil || r.cmd.Process == nil {
		return
	}
	_ = r.cmd.Process.Kill() // an error means that it has ended
	_ = r.cmd.Wait()         // as it was told to
	r.cmd = nil
}

// Close ends the server and removes its folder.
func (r *Redis) Close() error {
	r.Kill()
	return os.RemoveAll(r.Dir)
}
