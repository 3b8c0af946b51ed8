package former

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/internal/forwarded"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// Headers between nodes.
const (
	headerOrigin = "X-Kalamdb-Origin" // Origin as JSON in base64
	headerUnrun  = forwarded.HeaderUnrun
)

// Origin is who sent a request to the first node, and from where.
type Origin struct {
	Identity session.Identity `json:"identity"`
	Remote   string           `json:"remote"` // the client's address
}

// Set puts the origin into the headers of a request to another node.
func (o Origin) Set(h http.Header) error {
	raw, err := json.Marshal(o)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode the caller's identity for another node")
	}
	h.Set(headerOrigin, base64.StdEncoding.EncodeToString(raw))
	return nil
}

// OriginOf returns where a request comes from that another node has sent on; ok is
// false for one of a client. Headers alone can't make it true.
func OriginOf(ctx context.Context) (o Origin, ok bool) {
	origin, ok := forwarded.OriginOf(ctx)
	return Origin(origin), ok
}

// Handler has api serve the requests that nodes send on, and sockets their live queries. Its
// listener lets in nodes only.
func Handler(api http.Handler, sockets *Sockets) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, err := fromNode(r)
		if err != nil {
			_ = reply.Error(w, err, reply.NoTook) // the other node has gone away
			return
		}
		if r.URL.Path == wire.PathWS {
			sockets.ServeHTTP(w, r)
			return
		}
		api.ServeHTTP(w, r)
	})
}

// fromNode returns a request that a node has sent on, as its handler is to see it.
func fromNode(r *http.Request) (*http.Request, error) {
	bad := fault.New(fault.MalformedRequest,
		"a request forwarded by another node has a missing or invalid origin")
	raw, err := base64.StdEncoding.DecodeString(r.Header.Get(headerOrigin))
	if err != nil || len(raw) == 0 {
		return nil, bad
	}
	var o Origin
	if err := json.Unmarshal(raw, &o); err != nil || o.Identity.Caller == "" {
		return nil, bad
	}
	r = r.WithContext(forwarded.WithOrigin(r.Context(), forwarded.Origin(o)))
	r.Header.Del(headerOrigin)
	return r, nil
}

// Unrun has the answer to a request of another node say that nothing was done, so
// that it asks elsewhere. For a request of a client it does nothing.
func Unrun(w http.ResponseWriter, r *http.Request) { forwarded.Unrun(w, r) }
