package route

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// detourFinder is a Wire that can route around a broken link. Detour returns a node
// that reaches both shards' leaders if this node can't, and otherwise 0.
type detourFinder interface {
	Detour(user, shared ident.ShardID) ident.NodeID
}

// runAroundBrokenLink is Here.Run, except that if this node can't reach a leader
// that a user's or group's request may need, it first offers the request once to a
// node that can.
func (r *Router) runAroundBrokenLink(
	ctx context.Context, id session.Identity, req *exec.Request, sink exec.Sink,
) error {
	startsHere := len(req.Attached) > 0 || req.Bind || req.OneStatement || req.SkipForeignKeys ||
		req.LongKeys
	finder, ok := r.opts.Wire.(detourFinder)
	if !ok || id.Acting() == "" && id.Group == "" || startsHere {
		return r.opts.Here.Run(ctx, id, *req, sink)
	}
	layout := r.layout()
	if node := finder.Detour(layout.Of(id.Owner()), layout.Shared()); node != 0 {
		fw := &forwarder{r: r, id: id, req: *req, sink: sink}
		if result, err := fw.tryAll(ctx, &replica.Elsewhere{Node: node}); result == finished {
			return err
		}
		*req = fw.req
	}
	return r.opts.Here.Run(ctx, id, *req, sink)
}
