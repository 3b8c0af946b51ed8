package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// load sends a mix for some time, and waits for its deliveries.
func (s *site) load(ctx context.Context, mix []operation, d time.Duration) (
	u nodeUsage, count int, err error,
) {
	due := s.delivered.Load()
	u, err = observe(s.nodes, func() error {
		for began := time.Now(); time.Since(began) < d; {
			ops := make([]operation, s.opts.burst)
			for i := range ops {
				ops[i] = mix[count%len(mix)]
				if count++; ops[i].posts {
					due += roomSize
				}
			}
			err := together(len(ops), func(i int) error {
				return s.send(ctx, ops[i], s.users[rand.IntN(len(s.users))])
			})
			next := began.Add(time.Duration(count) * time.Second / time.Duration(s.opts.rate))
			if err := cmp.Or(err, retry.Sleep(ctx, time.Until(next))); err != nil {
				return err
			}
		}
		return harness.Eventually(ctx, func() error {
			if got := s.delivered.Load(); got != due {
				return fmt.Errorf("%d rows were delivered instead of %d", got, due)
			}
			return nil
		})
	})
	return u, count, err
}

// send runs one operation, and checks its answer.
func (s *site) send(ctx context.Context, op operation, u chatUser) error {
	if op.stranger {
		u = newUser(fmt.Sprint("stranger", s.lastID.Add(1)), "")
	}
	request, owner := map[string]any{"sql": op.sql, "request_id": ordinaryID()}, u.name
	if !op.personal {
		request["group"], owner = u.room, u.room
	}
	if op.posts {
		request["params"] = []string{messageText}
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return s.withConnection(ctx, op.sql, owner, func(w *blackbox.Wire) error {
		if w.As(u.authorization, ""); !op.posts {
			return w.Ask(body, blackbox.RowCount(op.rows))
		}
		_, err := w.Do(body) // its deliveries are checked
		if err == nil && w.Node == 0 && s.route == results.Hint && len(s.nodes) > 1 {
			err = errors.New("the answer has no hint; use -route random with a release before 0.4")
		}
		return err
	})
}

// withConnection calls send with a connection for an owner's next request. Errors quote sql.
func (s *site) withConnection(
	ctx context.Context, sql, owner string, send func(*blackbox.Wire) error,
) error {
	node := s.nodeFor(owner)
	w, err := s.takeConnection(node)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, w.Close)()
	if err := send(w); err != nil {
		w.Close()
		return fmt.Errorf("%.200s, on node %d: %w", sql, node.ID, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hints[owner], s.idle[node.ID] = w.Node, append(s.idle[node.ID], w)
	return nil
}

func (s *site) takeConnection(n *harness.Node) (*blackbox.Wire, error) {
	s.mu.Lock()
	idle := s.idle[n.ID]
	s.idle[n.ID] = idle[min(1, len(idle)):]
	s.mu.Unlock()
	if len(idle) > 0 {
		return idle[0], nil
	}
	return blackbox.DialWire(strings.TrimPrefix(n.URL, "http://"), "", "")
}

// closeIdle closes the connections, which a server would otherwise close when they have been idle
// for too long. No request may be running.
func (s *site) closeIdle() {
	for _, list := range s.idle {
		for _, w := range list {
			w.Close()
		}
	}
	clear(s.idle)
}
