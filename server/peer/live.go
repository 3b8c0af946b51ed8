package peer

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/url"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// PathLive is where a node lists its live queries: a JSON list of live.Info, of the
// owner in the parameter of that name, or of all.
const PathLive = "/v1/node/live"

// LiveQueries lists the live queries of a node. core/engine.Engine is one.
type LiveQueries interface {
	LiveQueries(owner ident.UserID) []live.Info
}

// WithLive serves the live queries, once queries returns some that are not nil, and
// leaves all else to next. Its listener lets in nodes only.
func WithLive(queries func() LiveQueries, next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+PathLive, func(w http.ResponseWriter, r *http.Request) {
		list := []live.Info{}
		if q := queries(); q != nil {
			list = q.LiveQueries(ident.UserID(r.URL.Query().Get("owner")))
		}
		_ = reply.JSON(w, http.StatusOK, list, reply.NoTook) // the other node has gone away
	})
	mux.Handle("/", next)
	return mux
}

// LiveQueries returns the live queries that are open at a node: those of an owner, or
// all for "".
func (c *Clients) LiveQueries(ctx context.Context, at cluster.Node, owner ident.UserID) (
	list []live.Info, err error,
) {
	address := "https://" + at.API + PathLive + "?owner=" + url.QueryEscape(string(owner))
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "list the live queries of node %d", at.ID)
	}
	res, err := c.to(at.ID).RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, fault.New(fault.ForwardFailed, "node %d responded with %s", at.ID, res.Status)
	}
	return list, json.NewDecoder(res.Body).Decode(&list)
}

// Connect returns a connection of its own to a node, which the caller closes.
func (c *Clients) Connect(ctx context.Context, to cluster.Node) (net.Conn, error) {
	return nodenet.DialTLS(ctx, c.network, to.API, c.credentials.Client(to.ID), dialTime)
}
