package nodecalls

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func credentials(t *testing.T, node ident.NodeID) *cluster.Credentials {
	t.Helper()
	c, err := cluster.FromSecret("a secret that the nodes share", node, "127.0.0.1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// testNode is node 2. Without an answer, it is one of release 0.3.
type testNode struct {
	cluster.Node
	connections atomic.Int32
	kill        func()
}

func startNode(t *testing.T, address string, answer remote.Handler) *testNode {
	t.Helper()
	l, err := tls.Listen("tcp", address, credentials(t, 2).Server())
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{Node: cluster.Node{ID: 2, API: l.Addr().String()}}
	ctx, cancel := context.WithCancel(context.Background())
	calls := NewServer(ctx, answer, slog.New(slog.DiscardHandler))
	s := &http.Server{Handler: http.NotFoundHandler(), ConnState: func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			n.connections.Add(1)
		}
	}}
	if answer != nil {
		s.Handler = calls.Handler(s.Handler)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Serve(l) })
	n.kill = func() {
		s.Close()
		cancel()
		calls.Shutdown(ctx)
		wg.Wait()
	}
	t.Cleanup(n.kill)
	return n
}

func newClient(t *testing.T) *Client {
	c := NewClient(credentials(t, 1))
	t.Cleanup(c.Close)
	return c
}

func collect(ctx context.Context, c *Client, n *testNode, call *remote.Call) (steps []remote.Step, err error) {
	err = c.Call(ctx, n.Node, call, func(s *remote.Step) error {
		steps = append(steps, *s)
		return nil
	})
	return steps, err
}

func isUntouched(err error) bool {
	_, ok := errors.AsType[*remote.Untouched](err)
	return ok
}

func TestCalls_shareOneConnection(t *testing.T) {
	sent := remote.Call{Func: "f", Shards: []ident.ShardID{3, 300}, Term: 7, Args: json.RawMessage(`{}`), Data: []byte("x")}
	want := []remote.Step{
		{Shard: 3}, {Shard: 3, Value: json.RawMessage(`1`), Data: bytes.Repeat([]byte("y"), 700_000)},
		{Shard: 3, Done: true}, {Shard: 300, Done: true, Data: []byte("held back")},
		{Shard: 300, Error: wire.ErrorOf(fault.New(fault.NotLeader, "no"))},
	}
	n := startNode(t, "127.0.0.1:0", func(_ context.Context, c *remote.Call, send func(*remote.Step) error) (err error) {
		if c.Lasting = false; !reflect.DeepEqual(*c, sent) {
			t.Errorf("the call arrived as %+v", c)
		}
		for _, s := range want {
			err = errors.Join(err, send(&s))
		}
		return err
	})
	c := newClient(t)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			call := sent
			call.Lasting = i%2 == 0
			if got, err := collect(t.Context(), c, n, &call); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %d steps, or wrong ones: %v", len(got), err)
			}
		})
	}
	if wg.Wait(); n.connections.Load() != 1 {
		t.Errorf("%d connections", n.connections.Load())
	}
}

func TestCalls_areUntouchedOnlyIfNothingRan(t *testing.T) {
	running := make(chan struct{})
	answer := func(ctx context.Context, c *remote.Call, send func(*remote.Step) error) error {
		switch c.Func {
		case "fails later":
			_ = send(&remote.Step{})
		case "runs":
			close(running)
			<-ctx.Done()
		}
		return fault.New(fault.ShuttingDown, "stopping")
	}
	c, n := newClient(t), startNode(t, "127.0.0.1:0", answer)
	refused := func() {
		t.Helper()
		if _, err := collect(t.Context(), c, n, &remote.Call{}); !isUntouched(err) || !fault.Is(err, fault.ShuttingDown) {
			t.Errorf("a refused call: %v", err)
		}
	}
	refused()
	if got, err := collect(t.Context(), c, n, &remote.Call{Func: "fails later"}); err != nil || len(got) != 1 {
		t.Errorf("a call that failed after a step: %v, %v", got, err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		<-running
		n.kill()
	})
	if _, err := collect(t.Context(), c, n, &remote.Call{Func: "runs"}); err == nil || isUntouched(err) ||
		errors.Is(err, ErrNotCarried) {
		t.Errorf("a call whose node was killed: %v", err)
	}
	wg.Wait()
	if _, err := collect(t.Context(), c, n, &remote.Call{}); !isUntouched(err) {
		t.Errorf("a call to a dead node: %v", err)
	}
	n = startNode(t, "127.0.0.1:0", answer) // it is back, at another address
	refused()
}

func TestCalls_thatAreNotCarried(t *testing.T) {
	c, n := newClient(t), startNode(t, "127.0.0.1:0", nil)
	for _, call := range []*remote.Call{{Data: make([]byte, mux.MaxStreamRequest+1)}, {}, {}} {
		if _, err := collect(t.Context(), c, n, call); !errors.Is(err, ErrNotCarried) {
			t.Errorf("got %v", err)
		}
	}
	if n.connections.Load() != 1 {
		t.Errorf("a node without streams was asked %d times", n.connections.Load())
	}
}

func FuzzDecode(f *testing.F) {
	call, _ := encodeCall(&remote.Call{Func: "f", Shards: []ident.ShardID{1}, Args: json.RawMessage("1"), Data: []byte("x")})
	step, _ := (&stepMessage{Step: remote.Step{Error: &wire.Error{Code: fault.Internal}}, refused: true}).append(nil)
	f.Add(call)
	f.Add(step)
	f.Fuzz(func(t *testing.T, message []byte) {
		if c, err := decodeCall(message); err == nil && len(c.Shards)+len(c.Args)+len(c.Data) > len(message) {
			t.Errorf("%x is %+v", message, c)
		}
		if m, err := decodeStep(message); err == nil && m.refused && m.Error == nil {
			t.Errorf("%x is a refusal without a reason", message)
		}
	})
}
