package route

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// detourFinder is a Wire that knows which nodes reach the leaders that this one can't.
type detourFinder interface {
	Detour(user, shared ident.ShardID) ident.NodeID
}

// runAroundBrokenLink is Here.Run, but first offers the request of a user or group to another node
// if this one is cut off from a leader that the request may need.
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
