package raft

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// What the library is told.
var (
	HostConfig  = hostConfig
	GroupConfig = groupConfig
)

// AppendEntry writes an entry.
func AppendEntry(dst []byte, t apply.Ticket, list []*command.Command) []byte {
	e := entry{Ticket: t, commands: list}
	return e.append(dst)
}

// ParseEntry reads an entry.
func ParseEntry(b []byte) (apply.Ticket, []*command.Command, error) {
	e, err := parseEntry(b)
	if err != nil {
		return apply.Ticket{}, nil, err
	}
	return e.Ticket, e.commands, nil
}

// Sink takes what a snapshot has.
type Sink interface {
	Partition(keyspace.Name) error
	Pair(key, value []byte) error
}

type sinkOf struct{ Sink }

func (s sinkOf) partition(n keyspace.Name) error { return s.Partition(n) }
func (s sinkOf) pair(key, value []byte) error    { return s.Pair(key, value) }

// ReadSnapshot reads a snapshot.
func ReadSnapshot(r io.Reader, s ident.ShardID, to Sink) error {
	return readSnapshot(r, s, sinkOf{to})
}

// WriteSnapshot writes the snapshot of a shard with one partition.
func WriteSnapshot(w io.Writer, s ident.ShardID, name keyspace.Name, pairs map[string]string) error {
	out := &snapshotWriter{w: w}
	out.begin(s)
	out.frame(framePartition, []byte(name))
	for _, k := range slices.Sorted(maps.Keys(pairs)) {
		out.pair([]byte(k), []byte(pairs[k]))
	}
	out.flush()
	out.end()
	return out.err
}

// RenameHost makes a log in a folder the one of another machine.
var RenameHost = renameHost

// Vanish is Close without a word to the other nodes.
func (r *Log) Vanish() {
	for _, g := range r.allGroups() {
		g.held.Store(false) // it hands nothing over
	}
	_ = r.Close()
}

// WireMagic begins each connection between nodes.
const WireMagic = wireMagic

// Wire makes the transport between nodes.
func Wire(ctx context.Context, t TLS, l *slog.Logger) config.TransportFactory {
	return wireFactory{life: ctx, tls: t, log: l}
}

// ReadWire takes what came on a connection until something is wrong or it ends.
func ReadWire(b []byte) error {
	t := &transport{
		messages: func(raftpb.MessageBatch) {}, chunks: func(raftpb.Chunk) bool { return true },
	}
	return t.read(bytes.NewReader(b))
}

// Install puts a snapshot into the store as the library has it done.
func (r *Log) Install(s ident.ShardID, from io.Reader, stop <-chan struct{}) error {
	return stateMachine{r.group(s)}.RecoverFromSnapshot(from, stop)
}

// SyncFailed has the node fail, and makes durable what was applied as the library has it done.
func (r *Log) SyncFailed(s ident.ShardID, why error) error {
	r.fail(why)
	return stateMachine{r.group(s)}.Sync()
}

// BeginCut makes the log of a shard look as if it were being cut, until end is called.
func (r *Log) BeginCut(ctx context.Context, s ident.ShardID) (end func(), err error) {
	g := r.group(s)
	return func() { g.cutting.Store(false) }, g.beginCut(ctx)
}

// HoldsLease reports whether a barrier on a shard would send no message.
func (r *Log) HoldsLease(s ident.ShardID) bool {
	g := r.group(s)
	_, held := g.leases.readIndex(g.lastIndex)
	return held
}
