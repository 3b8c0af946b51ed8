package client

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/connpool"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

const (
	maxHints = 10_000
	// hintPause is how long the hints to a node are ignored after a request to it has failed.
	hintPause = 30 * time.Second
)

var headerNodeURL = http.CanonicalHeaderKey(wire.HeaderNodeURL)

// endpoint is an address with its connections.
type endpoint struct {
	url  string
	http *http.Client
	pool *connpool.Pool // nil if all requests need net/http
}

// hint names the node for an owner's statements. The zero value names none.
type hint struct {
	node   string    // its number
	url    string    // as the server sent it
	direct *endpoint // nil unless the application has allowed url
}

// hintCache remembers the latest hint for each owner. A user and a group with the same id are on
// the same shard, so they share an entry. The client's own user is "".
type hintCache struct {
	allowed map[string]*endpoint // by normalized URL; not changed after New
	listed  []*endpoint          // the same, in the application's order

	mu          sync.RWMutex
	byOwner     map[string]hint
	pausedUntil map[string]time.Time // by node
	// home replaces Options.URL if that is a listed node, and is nil otherwise.
	home *endpoint
}

func parseNodeURLs(texts []string, server *url.URL) (urls []*url.URL, err error) {
	for _, text := range texts {
		u, ok := mux.ParseNodeURL(text)
		switch {
		case !ok:
			return nil, fault.New(fault.InvalidParameter, "NodeURLs has an invalid URL; use ones "+
				"such as https://db1.example.com, without credentials or a query")
		case server.Scheme == "https" && u.Scheme != "https":
			return nil, fault.New(fault.InvalidParameter,
				"%s in NodeURLs would get credentials without TLS; use https, as in URL", u)
		}
		urls = append(urls, u)
	}
	return urls, nil
}

// allow lets hints lead to the URLs. transport is nil if the application has supplied client.
func (h *hintCache) allow(urls []*url.URL, client *http.Client, transport *http.Transport) {
	if len(urls) == 0 {
		return
	}
	noRedirects := *client
	noRedirects.CheckRedirect = func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}
	h.allowed = make(map[string]*endpoint)
	for _, u := range urls {
		e := &endpoint{url: u.String(), http: &noRedirects}
		if h.allowed[e.url] != nil {
			continue
		}
		h.listed = append(h.listed, e)
		if h.allowed[e.url] = e; transport != nil {
			e.pool = connpool.Acquire(u, transport)
		}
	}
}

func (h *hintCache) releasePools() {
	for _, e := range h.allowed {
		if e.pool != nil {
			e.pool.Release()
		}
	}
}

// ownerOf returns the key for the hints of a request.
func (c *Client) ownerOf(r *Request) string {
	return cmp.Or(r.Group, c.opts.Group, r.As, c.opts.As)
}

func (h *hintCache) get(owner string) hint {
	h.mu.RLock()
	defer h.mu.RUnlock()
	found := h.byOwner[owner]
	if until, ok := h.pausedUntil[found.node]; ok && time.Now().Before(until) {
		found = hint{}
	}
	found.direct = cmp.Or(found.direct, h.home)
	return found
}

// atHome is get for logins and WebSockets, which don't go to a hinted URL.
func (h *hintCache) atHome() hint {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return hint{direct: h.home}
}

// socketHint returns where to open a WebSocket. Most subscriptions are for the client's own user or
// group.
func (c *Client) socketHint() hint {
	via := c.hints.atHome()
	if via.direct == nil {
		via.node = c.hints.get(c.ownerOf(new(Request))).node
	}
	return via
}

// learn stores the hint in the response to a call, or forgets the owner's if there is none.
func (h *hintCache) learn(ca *call, header http.Header) {
	next := hint{node: firstValue(header[wire.HeaderNode]), url: firstValue(header[headerNodeURL])}
	if !ca.usesHints || next.node == ca.hint.node && next.url == ca.hint.url {
		return
	}
	_, err := strconv.ParseUint(next.node, 10, 16)
	valid := err == nil && len(next.node) <= 5 && len(next.url) <= mux.MaxNodeURLLength
	if u, ok := mux.ParseNodeURL(next.url); ok {
		next.direct = h.allowed[u.String()]
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if delete(h.byOwner, ca.owner); !valid {
		return
	}
	if h.byOwner == nil {
		h.byOwner = make(map[string]hint)
	}
	for owner := range h.byOwner { // in no particular order
		if len(h.byOwner) < maxHints {
			break
		}
		delete(h.byOwner, owner)
	}
	h.byOwner[ca.owner] = next
}

func firstValue(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// failed handles the error of an attempt, and returns the one by which to decide on a retry. If the
// hinted node seems to be down or cut off, further attempts go to Options.URL without a hint.
func (h *hintCache) failed(used hint, err error) error {
	if _, untrusted := distrust(err); untrusted && used.direct != nil {
		err = fault.Wrap(fault.ForwardFailed, ErrUnreachable, "%s", fault.From(err).Message)
	}
	if used == (hint{}) || !errors.Is(err, ErrUnreachable) && !restarting(err) {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.home != nil && used.direct == h.home {
		h.home = h.listed[(slices.Index(h.listed, h.home)+1)%len(h.listed)]
	}
	if h.pausedUntil == nil {
		h.pausedUntil = make(map[string]time.Time)
	}
	h.pausedUntil[used.node] = time.Now().Add(hintPause)
	return err
}

// checkDirect returns an error if the response from a node's own URL is a redirect, or the error of
// another program.
func (e *endpoint) checkDirect(status int, body []byte) error {
	if status == http.StatusOK || status >= http.StatusBadRequest && serverError(body) != nil {
		return nil
	}
	return fault.Wrap(fault.ForwardFailed, ErrUnreachable, "%s responded with HTTP status %d, "+
		"but not as a KalamDB node; check its cluster.advertise_url", e.url, status)
}
