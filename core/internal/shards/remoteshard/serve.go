package remoteshard

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file has the side of the node that holds the shard.

// maxServedViews bounds the views that a node keeps open for others. Each user gets a fair share.
const maxServedViews = 1 << 16

// servedViews are the views that are open for other nodes.
type servedViews struct {
	mu   sync.Mutex
	byID map[string]*servedView
	held map[ident.UserID]int // the number of views of each user who has any
	left bool                 // no more are opened
}

type servedView struct {
	user  ident.UserID // "" for operators and the server itself
	shard ident.ShardID
	view  *store.View // nil until the shard has caught up
	end   context.CancelFunc
	// partitions are those of a bulk view when it was taken, sorted by name.
	partitions []store.Partition
}

func (sv *servedViews) add(id string, v *servedView) error {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if sv.left {
		return replica.ErrClosing
	}
	if !fair.Allows(sv.held[v.user], maxServedViews-len(sv.byID)) {
		return fault.New(fault.RateLimitExceeded, "a node already serves %d statements and "+
			"transactions of other nodes; run the statement again later", len(sv.byID))
	}
	if sv.byID == nil {
		sv.byID, sv.held = make(map[string]*servedView), make(map[ident.UserID]int)
	}
	if sv.byID[id] = v; v.user != "" {
		sv.held[v.user]++
	}
	return nil
}

func (sv *servedViews) setView(served *servedView, v *store.View) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	served.view = v
}

func (sv *servedViews) remove(id string) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	sv.removeLocked(id)
}

func (sv *servedViews) removeLocked(id string) {
	v := sv.byID[id]
	if v == nil {
		return
	}
	delete(sv.byID, id)
	if sv.held[v.user]--; sv.held[v.user] <= 0 {
		delete(sv.held, v.user)
	}
}

// retain returns a reference to an open view, or nil.
func (sv *servedViews) retain(id string) (*store.View, *servedView) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if served := sv.byID[id]; served != nil && served.view != nil {
		return served.view.Retain(), served
	}
	return nil, nil
}

// ShardLost ends the views of a shard that leaves this node or is replaced. Call it before the
// shard's partitions change, which the views would then no longer find.
func (s *Shards) ShardLost(shard ident.ShardID) {
	s.losses[shard].Add(1)
	s.served.mu.Lock()
	defer s.served.mu.Unlock()
	s.served.endLocked(func(of ident.ShardID) bool { return of == shard })
}

// Leave ends all views that are open for other nodes, and refuses new ones. An idle transaction
// there would otherwise hold up this node's shutdown.
func (s *Shards) Leave() {
	s.served.mu.Lock()
	defer s.served.mu.Unlock()
	s.served.left = true
	s.served.endLocked(func(ident.ShardID) bool { return true })
}

func (sv *servedViews) endLocked(ends func(ident.ShardID) bool) {
	for id, served := range sv.byID {
		if ends(served.shard) {
			served.end()
			sv.removeLocked(id)
		}
	}
}

type openRequest struct {
	Shard ident.ShardID `json:"shard"`
	// Seq must be applied before the view is taken.
	Seq clock.Seq `json:"seq,omitempty"`
	// User is whose share the view counts for, or "" for nobody's.
	User ident.UserID `json:"user,omitempty"`
	// Bulk keeps the partitions of the view readable after they are dropped.
	Bulk bool `json:"bulk,omitempty"`
}

type openResult struct {
	View    string    `json:"view"`
	Applied clock.Seq `json:"applied"`
	// State has what every statement reads first from the shard's own partition.
	State []stateEntry `json:"state"`
}

type stateEntry struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"` // nil if the key does not exist
}

// serveOpen keeps a view of a shard open until the caller ends the call.
func (s *Shards) serveOpen(
	ctx context.Context, req openRequest, _ []byte, respond func(openResult, []byte) error,
) error {
	part, err := s.opts.Machine.Partition(req.Shard)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	res := openResult{View: rand.Text()}
	served := &servedView{user: req.User, shard: req.Shard, end: cancel}
	if err := s.served.add(res.View, served); err != nil {
		return err
	}
	defer s.served.remove(res.View)
	if err = s.opts.Log.Barrier(ctx, req.Shard); err == nil && req.Seq > 0 {
		err = s.opts.Log.Await(ctx, req.Shard, req.Seq)
	}
	if ctx.Err() != nil {
		return replica.NotHere(req.Shard) // unless the caller has gone, the shard or the node has
	}
	if err != nil {
		return err
	}
	v := s.opts.DB.View()
	defer v.Release()
	defer s.served.setView(served, nil)
	if req.Bulk {
		served.partitions = s.partitionsOf(req.Shard)
	}
	if !s.opts.Log.Holds(req.Shard) {
		return replica.NotHere(req.Shard)
	}
	s.served.setView(served, v)
	if res.Applied, err = apply.AppliedSeq(v, part); err != nil {
		return err
	}
	for _, key := range apply.LookKeys() {
		value, _, err := v.Get(part, key)
		if err != nil {
			return err
		}
		res.State = append(res.State, stateEntry{key, value})
	}
	if err := respond(res, nil); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// partitionRef names a partition in an open view.
type partitionRef struct {
	View      string        `json:"view"`
	Partition keyspace.Name `json:"partition"`
}

// read calls f with a partition in an open view, unless it has never had rows. It is the caller's
// view that checks the owners.
func (s *Shards) read(ref partitionRef, f func(*store.View, store.Partition) error) error {
	v, served := s.served.retain(ref.View)
	if v == nil {
		return replica.NotHere(0)
	}
	defer v.Release()
	if i, found := slices.BinarySearchFunc(served.partitions, ref.Partition,
		func(p store.Partition, name keyspace.Name) int { return cmp.Compare(p.Name, name) }); found {
		return f(v, served.partitions[i].Unguarded())
	}
	part, exists := v.Partition(ref.Partition)
	again, _ := s.served.retain(ref.View) // the shard may have left before the lookup
	if again == nil {
		return replica.NotHere(served.shard)
	}
	again.Release()
	switch {
	case exists:
		return f(v, part.Unguarded())
	case strings.HasPrefix(string(ref.Partition), string(keyspace.System(""))):
		return nil // the partition of a system table is created with its first row
	}
	return fault.New(fault.TransactionConflict,
		"a table was dropped or truncated while the statement ran; run it again")
}

type readRequest struct {
	partitionRef
	Lo      []byte `json:"lo"`
	Hi      []byte `json:"hi"` // nil for the end of the partition
	Reverse bool   `json:"reverse,omitempty"`
	// Bytes is the size from which the page ends.
	Bytes int `json:"bytes"`
}

type readResult struct {
	More bool `json:"more,omitempty"` // the page ends before the range does
}

func (s *Shards) serveRead(
	_ context.Context, req readRequest, _ []byte, respond func(readResult, []byte) error,
) error {
	var res readResult
	var data []byte
	err := s.read(req.partitionRef, func(v *store.View, part store.Partition) error {
		if req.Hi != nil && string(req.Hi) == string(req.Lo)+"\x00" { // a lookup is faster
			value, found, err := v.Get(part, req.Lo)
			if found {
				data = appendField(appendField(data, req.Lo), value)
			}
			return err
		}
		it := v.Scan(part, store.Range{Lo: req.Lo, Hi: req.Hi, Reverse: req.Reverse})
		for !res.More && it.Next() {
			data = appendField(appendField(data, it.Key()), it.Value())
			res.More = len(data) >= min(req.Bytes, maxPageBytes)
		}
		return it.Close()
	})
	if err != nil {
		return err
	}
	return respond(res, data)
}

func appendField(dst, field []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

var errFields = fault.New(fault.Internal, "a message from another node is truncated")

// splitFields returns what appendField has appended, as parts of data.
func splitFields(data []byte) (fields [][]byte, err error) {
	for len(data) > 0 {
		n, size := binary.Uvarint(data)
		if size <= 0 || n > uint64(len(data)-size) {
			return nil, errFields
		}
		end := size + int(n)
		fields, data = append(fields, data[size:end:end]), data[end:]
	}
	return fields, nil
}
