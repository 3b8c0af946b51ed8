package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// hintServers are fake servers that share a log of their requests.
type hintServers struct {
	t   *testing.T
	mu  sync.Mutex
	log []string // "name node", and "retry" for a retry
	ids []string
}

func (s *hintServers) handler(name string, respond http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body wire.SQLRequest
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			s.t.Error(err)
		}
		line := strings.TrimSpace(name + " " + r.Header.Get(wire.HeaderNode))
		if r.Header.Get(wire.HeaderRetry) != "" {
			line += " retry"
		}
		s.mu.Lock()
		s.log, s.ids = append(s.log, line), append(s.ids, body.RequestID)
		s.mu.Unlock()
		respond(w, r)
	}
}

func (s *hintServers) start(name string, respond http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(s.handler(name, respond))
	s.t.Cleanup(server.Close)
	return server
}

// send runs a request, and checks the attempts that the servers have seen.
func (s *hintServers) send(c *Client, r Request, want ...string) {
	s.t.Helper()
	r.SQL = "INSERT INTO t VALUES (1)"
	if _, err := c.Do(s.t.Context(), r); err != nil {
		s.t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(slices.Compact(s.log), want) || len(slices.Compact(s.ids)) != 1 {
		s.t.Errorf("got the attempts %q with the ids %q, want %q with one id", s.log, s.ids, want)
	}
	s.log, s.ids = nil, nil
}

func (s *hintServers) client(o Options) *Client {
	o.Token, o.MinBackoff = "token", time.Millisecond
	c, err := New(o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	return c
}

func hinting(node, url string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if node != "" {
			w.Header().Set(wire.HeaderNode, node)
		}
		if url != "" {
			w.Header().Set(wire.HeaderNodeURL, url)
		}
		fmt.Fprint(w, `{"status":"success","results":[{"schema":[],"rows":[],"row_count":1}]}`)
	}
}

func selfHinting(w http.ResponseWriter, r *http.Request) { hinting("2", "http://"+r.Host)(w, r) }

func TestHints_goOnlyToAllowedURLs(t *testing.T) {
	for _, httpClient := range []*http.Client{nil, {}} {
		s := &hintServers{t: t}
		node := s.start("node", selfHinting)
		base := s.start("base", hinting("2", strings.ToUpper(node.URL)+"/"))

		c := s.client(Options{URL: base.URL, HTTPClient: httpClient, NodeURLs: []string{node.URL + "/other"}})
		s.send(c, Request{}, "base")
		s.send(c, Request{}, "base 2")

		c = s.client(Options{URL: base.URL, HTTPClient: httpClient, NodeURLs: []string{node.URL, node.URL}})
		for _, r := range []Request{{}, {As: "ana"}, {As: "ana", Group: "room"}} {
			s.send(c, r, "base")
			s.send(c, r, "node 2")
		}
		s.send(c, Request{As: "bob", Group: "room"}, "node 2")
	}
}

func TestHints_areNotInvented(t *testing.T) {
	for _, node := range []string{"", "two", "70000"} {
		s := &hintServers{t: t}
		c := s.client(Options{URL: s.start("base", hinting(node, "")).URL})
		s.send(c, Request{}, "base")
		s.send(c, Request{}, "base")
	}
}

func TestHints_fallBack(t *testing.T) {
	s := &hintServers{t: t}
	elsewhere := s.start("elsewhere", selfHinting)
	for name, respond := range map[string]http.HandlerFunc{
		"no response": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"a redirect": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+wire.PathSQL, http.StatusTemporaryRedirect)
		},
		"another program": http.NotFound,
		"shutting down": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"status":"error","error":{"code":"SHUTTING_DOWN","retryable":true}}`)
		},
	} {
		t.Log(name)
		node := s.start("node", respond)
		c := s.client(Options{URL: s.start("base", hinting("2", node.URL)).URL, NodeURLs: []string{node.URL}})
		s.send(c, Request{}, "base")
		s.send(c, Request{}, "node 2", "base retry")
		s.send(c, Request{}, "base")
	}

	untrusted := httptest.NewTLSServer(s.handler("untrusted", selfHinting))
	defer untrusted.Close()
	c := s.client(Options{URL: s.start("base", hinting("2", untrusted.URL)).URL, NodeURLs: []string{untrusted.URL}})
	s.send(c, Request{}, "base")
	s.send(c, Request{}, "base retry")
}

func TestNew_refusesUnsafeNodeURLs(t *testing.T) {
	for _, url := range []string{"http://db1", "db1", "https://ana:secret@db1", ""} {
		_, err := New(Options{URL: "https://db", NodeURLs: []string{url}})
		if !fault.Is(err, fault.InvalidParameter) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

func TestHintCache_isBoundedAndPausesForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h hintCache
		ca := &call{usesHints: true}
		for i := range maxHints + 10 {
			ca.owner = fmt.Sprint(i)
			h.learn(ca, http.Header{wire.HeaderNode: {"2"}})
		}
		if ca.hint = h.get(ca.owner); len(h.byOwner) != maxHints || ca.hint.node != "2" {
			t.Fatalf("%d hints, and the last is %v", len(h.byOwner), ca.hint)
		}
		for _, code := range []fault.Code{fault.DuplicateKey, fault.NoQuorum} {
			_ = h.failed(ca.hint, fault.New(code, "failed"))
			if paused := h.get(ca.owner).node == ""; paused != (code == fault.NoQuorum) {
				t.Errorf("after %s, paused is %t", code, paused)
			}
		}
		<-time.After(hintPause)
		if h.get(ca.owner).node != "2" {
			t.Error("the pause has not ended")
		}
		if h.learn(ca, nil); h.get(ca.owner).node != "" {
			t.Error("a response without a hint has left the old one")
		}
	})
}

func TestHints_goWithTheSocket(t *testing.T) {
	hints := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != wire.PathWS {
			hinting("2", "")(w, r)
			return
		}
		select {
		case hints <- r.Header.Get(wire.HeaderNode):
		default:
		}
		http.Error(w, "no sockets", http.StatusForbidden)
	}))
	defer server.Close()
	c := (&hintServers{t: t}).client(Options{URL: server.URL, Group: "room"})
	if _, err := c.Query(t.Context(), "SELECT 1"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.dialWith(t.Context(), wire.PathWS, "token", c.socketHint()); !fault.Is(err, fault.PermissionDenied) {
		t.Fatal(err)
	}
	if got := <-hints; got != "2" {
		t.Errorf("the socket's hint is %q", got)
	}
}

func TestHints_distinguishSilentFromSlowNodes(t *testing.T) {
	t.Parallel()
	for name, want := range map[string][]string{"slow": {"node 2"}, "silent": {"node 2", "base retry"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, probed, routes := &hintServers{t: t}, make(chan struct{}, 9), http.NewServeMux()
			routes.HandleFunc(wire.PathLive, func(http.ResponseWriter, *http.Request) {
				if name == "silent" {
					<-t.Context().Done()
				}
				probed <- struct{}{}
			})
			routes.Handle(wire.PathSQL, s.handler("node", func(w http.ResponseWriter, r *http.Request) {
				for range 2 {
					select {
					case <-probed:
					case <-t.Context().Done():
					}
				}
				selfHinting(w, r)
			}))
			node := httptest.NewServer(routes)
			t.Cleanup(node.Close)
			c := s.client(Options{URL: s.start("base", hinting("2", node.URL)).URL,
				NodeURLs: []string{node.URL}, RequestTimeout: -1})
			s.send(c, Request{}, "base")
			s.send(c, Request{}, want...)
		})
	}
}

func TestHints_leaveAListedURL(t *testing.T) {
	s := &hintServers{t: t}
	one := s.start("one", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"status":"error","error":{"code":"NO_QUORUM","retryable":true}}`)
	})
	two := s.start("two", hinting("", ""))
	c := s.client(Options{URL: one.URL, NodeURLs: []string{two.URL, one.URL}})
	s.send(c, Request{}, "one", "two retry")
	s.send(c, Request{}, "two")
	if got := c.socketHint().direct.url; got != two.URL {
		t.Errorf("a WebSocket would go to %s, want %s", got, two.URL)
	}
}
