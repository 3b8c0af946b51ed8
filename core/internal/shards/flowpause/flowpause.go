// Package flowpause holds back the flows and topics of a cluster while a backup opens its views.
//
// The shards are read some milliseconds apart. In between, a step could write to a shard that was
// already read, and its run be stored as done in one that was not. A restore would then lack the
// write, and never repeat it. With the pause, everything that flows and topics have written to any
// view began before the first view was opened, so all that it depends on is in the views too.
package flowpause

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// longest ends a pause whose backup has died.
const longest = 5 * time.Second

// Pauses has the pauses of one node. It is safe for concurrent use. A nil Pauses never pauses.
type Pauses struct {
	log  replica.Log
	call *remote.Func[request, uint64] // emits the leader's term

	mu   sync.Mutex
	byID map[string]chan struct{} // closed at the end of the pause
}

type request struct {
	ID  string `json:"id"`
	End bool   `json:"end,omitempty"`
}

// New returns the Pauses of a node that answers no calls yet.
func New(nodes *remote.Nodes, log replica.Log) *Pauses {
	p := &Pauses{log: log, byID: make(map[string]chan struct{})}
	p.call = remote.New(nodes, "pause flows",
		func(_ context.Context, s ident.ShardID, r request, emit func(uint64) error) error {
			if r.End {
				p.end(r.ID)
			} else {
				p.begin(r.ID)
			}
			leader, term := log.Leader(s)
			if leader != log.Node() {
				return replica.NotLeading(s)
			}
			return emit(term)
		})
	return p
}

func (p *Pauses) begin(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID[id] == nil {
		p.byID[id] = make(chan struct{})
		time.AfterFunc(longest, func() { p.end(id) })
	}
}

func (p *Pauses) end(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ended := p.byID[id]; ended != nil {
		close(ended)
		delete(p.byID, id)
	}
}

// Wait returns when the present pauses have ended. Later ones don't concern work that has begun, so
// overlapping backups can't starve it.
func (p *Pauses) Wait(ctx context.Context) error {
	if p == nil {
		return nil
	}
	var present []chan struct{}
	p.mu.Lock()
	for _, ended := range p.byID {
		present = append(present, ended)
	}
	p.mu.Unlock()
	for _, ended := range present {
		select {
		case <-ended:
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
	return nil
}

// CheckLeader fails unless this node still leads a shard in a term. A pause reaches only the
// present leaders, so a deposed one must not start a step, which no lease would refuse.
func (p *Pauses) CheckLeader(ctx context.Context, s ident.ShardID, term uint64) error {
	if p == nil {
		return nil
	}
	if err := p.log.Barrier(ctx, s); err != nil {
		return err
	}
	if leader, now := p.log.Leader(s); leader != p.log.Node() || now != term {
		return replica.NotLeading(s)
	}
	return nil
}

// During calls read while the leaders of the shards are paused. held is false if the pause has
// expired, or a shard has got another leader.
func (p *Pauses) During(ctx context.Context, shards []ident.ShardID, read func() error) (
	held bool, err error,
) {
	if p == nil {
		return true, read()
	}
	id, began := rand.Text(), time.Now()
	before, err := p.call.List(ctx, shards, request{ID: id})
	if err == nil {
		err = read()
	}
	inTime := time.Since(began) < longest*9/10 // the nodes' clocks may run at different rates
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), longest)
	defer cancel()
	after, unconfirmed := p.call.List(ctx, shards, request{ID: id, End: true})
	return inTime && unconfirmed == nil && maps.EqualFunc(before, after, slices.Equal), err
}
