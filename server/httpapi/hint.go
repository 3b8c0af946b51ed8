package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
)

var headerNodeURL = http.CanonicalHeaderKey(wire.HeaderNodeURL)

// execute runs statements. In a cluster, it also sets the headers that name the node to which the
// client should send its next request for the same owner.
//
// After EXECUTE AS USER, that is this user's node. Otherwise a back end that names its users in SQL
// would send all of its requests to the leader of its own shard.
func (x *exchange) execute(
	ctx context.Context, id session.Identity, req engine.Request, sink engine.Sink,
) error {
	if x.LeaderFor == nil {
		return x.Engine.Execute(ctx, id, req, sink)
	}
	x.setHint(id)
	named := id // a copy, so that a single server's id stays on the stack
	return x.Engine.Execute(ctx, id, req, func(res *engine.Result) error {
		if res.AsUser != "" && res.AsUser != named.User() {
			named.As = res.AsUser
			x.setHint(named)
		}
		return sink(res)
	})
}

func (x *exchange) setHint(id session.Identity) {
	h := x.w.Header()
	delete(h, wire.HeaderNode)
	delete(h, headerNodeURL)
	node, url := x.LeaderFor(id)
	if node != 0 {
		h[wire.HeaderNode] = []string{strconv.Itoa(int(node))}
	}
	if url != "" {
		h[headerNodeURL] = []string{url}
	}
}
