package peer_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/server/peer"
)

// answers is what a node does when it is called.
type answers func(context.Context, *remote.Call, func(*remote.Step) error) error

// Answer implements peer.Answerer.
func (a answers) Answer(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	return a(ctx, c, send)
}

func TestCalls_StepsComeAtOnce(t *testing.T) {
	t.Parallel()
	seen, begun, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	clients := clientsOf(t, 1)
	node := serve(t, 2, peer.WithCalls(func() peer.Answerer {
		return answers(func(ctx context.Context, c *remote.Call, send func(*remote.Step) error) error {
			switch c.Func {
			case "refuse":
				return fault.New(fault.NotLeader, "another node leads")
			case "end":
				close(begun)
				<-ctx.Done() // when the caller has gone
				close(ended)
				return ctx.Err()
			}
			if err := send(&remote.Step{Shard: c.Shards[0], Value: c.Args}); err != nil {
				return err
			}
			<-seen
			return send(&remote.Step{Shard: c.Shards[0], Done: true})
		})
	}, http.NotFoundHandler()))
	var got []remote.Step
	call := &remote.Call{Func: "f", Shards: []ident.ShardID{3}, Args: json.RawMessage(`{"a":1}`)}
	err := clients.Call(t.Context(), node, call, func(s *remote.Step) error {
		if got = append(got, *s); len(got) == 1 {
			close(seen)
		}
		return nil
	})
	if err != nil || len(got) != 2 || string(got[0].Value) != `{"a":1}` || !got[1].Done {
		t.Errorf("%+v, %v", got, err)
	}
	none := func(*remote.Step) error { return errors.New("a step came") }
	err = clients.Call(t.Context(), node, &remote.Call{Func: "refuse"}, none)
	if !fault.Is(err, fault.NotLeader) {
		t.Errorf("a refusal came as %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-begun
		cancel()
	}()
	if err := clients.Call(ctx, node, &remote.Call{Func: "end"}, none); err == nil {
		t.Error("a call that was given up has an answer")
	}
	<-ended
	starting := serve(t, 2, peer.WithCalls(func() peer.Answerer { return nil },
		http.NotFoundHandler()))
	err = clients.Call(t.Context(), starting, call, none)
	if !fault.Is(err, fault.StorageUnavailable) {
		t.Errorf("a node that starts: %v", err)
	}
}

// telling tells what is written.
type telling struct {
	http.ResponseWriter
	written chan struct{}
}

// Write implements io.Writer.
func (t telling) Write(p []byte) (int, error) {
	t.written <- struct{}{}
	return t.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (t telling) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// A node that works without a word is waited for, one that is dead or paused is not.
func TestCalls_Silence(t *testing.T) {
	clients := clientsOf(t, 1)
	clients.SetSilence(1500 * time.Millisecond)
	written := make(chan struct{}, 9)
	calls := peer.WithCalls(func() peer.Answerer {
		return answers(func(_ context.Context, _ *remote.Call, send func(*remote.Step) error) error {
			<-written // it works until it has shown twice that it does
			<-written
			return send(&remote.Step{Done: true})
		})
	}, http.NotFoundHandler())
	node := serve(t, 2, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.ServeHTTP(telling{w, written}, r)
	}))
	steps := 0
	count := func(*remote.Step) error { steps++; return nil }
	if err := clients.Call(t.Context(), node, &remote.Call{}, count); err != nil || steps != 1 {
		t.Errorf("%d steps of a node that works: %v", steps, err)
	}
	clients.SetSilence(50 * time.Millisecond)
	for _, begins := range []bool{true, false} {
		paused := serve(t, 2, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != peer.PathCalls { // as release 0.3, which has no shared connection
				http.NotFound(w, r)
				return
			}
			_, err := io.ReadAll(r.Body)
			if begins && err == nil {
				_, err = w.Write([]byte("{}\n"))
				err = errors.Join(err, http.NewResponseController(w).Flush())
			}
			if err != nil {
				t.Error(err)
			}
			<-r.Context().Done()
		}))
		err := clients.Call(t.Context(), paused, &remote.Call{}, count)
		if err == nil || !strings.Contains(err.Error(), "stopped responding") {
			t.Errorf("a node that is paused: %v", err)
		}
	}
}
