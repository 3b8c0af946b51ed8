package remote

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// Poll asks all nodes what each has to tell of itself. A is what they are told and R what they
// answer, which both go as JSON. It needs no leader: it is for those who look why there is none.
type Poll[A, R any] struct {
	nodes *Nodes
	name  string
	tell  func(A) []R
}

// pollTime is how long other nodes may take to answer a Poll.
const pollTime = time.Second

// NewPoll makes a Poll under a name that all nodes know it by. tell is called on each node, is not
// to block, and may be called by several goroutines at once. REQUIRES: as of New.
func NewPoll[A, R any](n *Nodes, name string, tell func(A) []R) *Poll[A, R] {
	n.Handle(name, func(_ context.Context, c *Call, send func(*Step) error) error {
		var args A
		if err := json.Unmarshal(c.Args, &args); err != nil {
			return fault.New(fault.MalformedRequest, "cannot decode the arguments of %s: %v",
				name, err)
		}
		raw, err := json.Marshal(tell(args))
		if err != nil {
			return fault.Wrap(fault.Internal, err, "encode the result of %s", name)
		}
		return send(&Step{Value: raw, Done: true})
	})
	return &Poll[A, R]{n, name, tell}
}

// All returns what this node tells, and then what the others do. A node that is away, slow or of a
// release that does not know the Poll is left out.
func (p *Poll[A, R]) All(ctx context.Context, args A) []R {
	all, o := p.tell(args), &p.nodes.opts
	if o.Wire == nil {
		return all
	}
	raw, err := json.Marshal(args)
	if err != nil {
		o.Logger.Error("failed to encode a request for the other nodes",
			"function", p.name, "error", err)
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range o.Candidates(ident.SystemShard) {
		if n.ID == o.Log.Node() {
			continue
		}
		wg.Go(func() {
			var list []R
			err := o.Wire.Call(ctx, n, &Call{Func: p.name, Args: raw}, func(s *Step) error {
				if s.Error != nil {
					return detail.Decode(s.Error)
				}
				return json.Unmarshal(s.Value, &list)
			})
			if err != nil {
				o.Logger.Debug("failed to query a node; omitting its results",
					"function", p.name, "node", n.ID, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, list...)
		})
	}
	wg.Wait()
	return all
}
