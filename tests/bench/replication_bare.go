package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/raft/rafttest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// userGroups is how many groups there are for users with the default settings.
const userGroups = 10

// entryBytes is what one insert takes in the Raft log.
const entryBytes = 300

// bareArg is the first argument of a child process that runs one node of the load bare.
const bareArg = "bare-node"

// bare measures the proposals of the Raft library alone, with as many processes, groups and
// clients as the load inserts has.
func (r *replicationBench) bare(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "kalamdb-bare-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	members := make(map[ident.NodeID]string)
	for i := range r.size {
		port, err := blackbox.FreePort()
		if err != nil {
			return err
		}
		members[ident.NodeID(i+1)] = "127.0.0.1:" + strconv.Itoa(port)
	}
	var all []*bareProcess
	defer func() {
		for _, p := range all {
			err = errors.Join(err, p.in.Close(), p.cmd.Wait())
		}
	}()
	for i := range r.size {
		n := rafttest.Bare{Node: ident.NodeID(i + 1), Members: members, For: r.duration,
			Dir: filepath.Join(dir, fmt.Sprintf("bare%d", i+1)), Secret: blackbox.ClusterSecret,
			Groups: userGroups + 2, Bytes: entryBytes}
		for c := i; c < clusterWriters; c += r.size {
			n.Clients = append(n.Clients, ident.ShardID(1+c%userGroups))
		}
		p, err := startBare(ctx, n)
		if err != nil {
			return err
		}
		all = append(all, p)
	}
	total := 0
	for _, step := range []func(*bareProcess) error{
		func(p *bareProcess) error { _, err := p.line(); return err },
		func(p *bareProcess) error { _, err := io.WriteString(p.in, "go\n"); return err },
		func(p *bareProcess) error {
			text, err := p.line()
			if err != nil {
				return err
			}
			n, err := strconv.Atoi(text)
			total += n
			return err
		},
	} {
		for _, p := range all {
			if err := step(p); err != nil {
				return err
			}
		}
	}
	return r.reportVariants(r.figure("bare", "Raft proposals of %d bytes", entryBytes),
		[]variant{{"", "per second", float64(total) / r.duration.Seconds()}})
}

// bareProcess is this program with bareArg.
type bareProcess struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func startBare(ctx context.Context, n rafttest.Bare) (*bareProcess, error) {
	spec, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &bareProcess{cmd: exec.CommandContext(ctx, self, bareArg, string(spec))}
	log, err := os.Create(n.Dir + ".log")
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own copy
	p.cmd.Stderr = log
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.out = bufio.NewReader(out)
	return p, p.cmd.Start()
}

func (p *bareProcess) line() (string, error) {
	text, err := p.out.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("a node of the library alone has ended: %w", err)
	}
	return strings.TrimSpace(text), nil
}

// runBareNode runs the child process that startBare starts.
func runBareNode(spec string, in io.Reader, out io.Writer) error {
	var n rafttest.Bare
	if err := json.Unmarshal([]byte(spec), &n); err != nil {
		return err
	}
	return n.Run(in, out)
}
