package outage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const (
	pause       = 200 * time.Millisecond // between attempts
	shownErrors = 4
	healthPath  = "/v1/api/cluster/health"
)

// users are enough to reach each of a few shards.
var users = strings.Fields("outage1 outage2 outage3 outage4 outage5 outage6 outage7 outage8")

// probe uses a cluster like clients that retry at once. Each user has a row for each node, to which
// increasing numbers are written through that node.
type probe struct {
	*Cluster

	mu   sync.Mutex
	seen map[delivery]int64 // the highest number
}

// delivery identifies a live query.
type delivery struct {
	node int
	user string
}

// recovers returns an error unless all nodes serve in time, and say so.
func (p *probe) recovers(ctx context.Context, what string, aim time.Duration) error {
	allReport := func(ctx context.Context, path, want string) error {
		return eachEventually(ctx, p.ids(), func(id int) error { return p.expect(ctx, id, path, want) })
	}
	healthyBy := time.Now().Add(aim + p.Copying)
	err := p.within(ctx, what, aim, func(ctx context.Context) error {
		return cmp.Or(p.serves(ctx, p.ids()), allReport(ctx, "/readyz", "200 OK"))
	})
	if err != nil {
		return err
	}
	return p.within(ctx, "then health", time.Until(healthyBy), func(ctx context.Context) error {
		return allReport(ctx, healthPath, `"status":"healthy"`)
	})
}

// reportsCutOff waits until the nodes are not ready, and no node calls the cluster healthy.
func (p *probe) reportsCutOff(ctx context.Context, nodes []int) error {
	return eachEventually(ctx, nodes, func(node int) error {
		err := p.expect(ctx, node, "/readyz", "503 Service Unavailable")
		for id := range p.Nodes {
			err = errors.Join(err, p.expect(ctx, id, healthPath, `"status":"degraded"`))
		}
		return err
	})
}

// expect returns an error unless a response's status line or body contains a text.
func (p *probe) expect(ctx context.Context, node int, path, want string) error {
	root := p.Nodes[node].Root
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, root.URL+path, nil)
	if err != nil {
		return err
	}
	req.Header = root.Header()
	res, err := root.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if got := res.Status + " " + string(body); err == nil && !strings.Contains(got, want) {
		err = fmt.Errorf("%s of node %d is %s, want %s", path, node, got, want)
	}
	return err
}

// serves waits until each user has written, read and received a change through each of the nodes.
func (p *probe) serves(ctx context.Context, nodes []int) error {
	var all []delivery
	for _, node := range nodes {
		for _, user := range users {
			all = append(all, delivery{node, user})
		}
	}
	n := p.nextNumber()
	err := eachEventually(ctx, all, func(d delivery) error {
		got, err := p.Nodes[d.node].Root.WithUser(d.user).SQL(ctx, fmt.Sprintf(
			"REPLACE INTO outage.probes VALUES (%d, %d); "+
				"SELECT n FROM outage.probes WHERE id = %[1]d AND n = %[2]d", d.node, n))
		if err == nil && len(got.Rows) != 1 { // an abandoned attempt may have overwritten it
			err = errors.New("the written row is missing")
		}
		return err
	})
	if err != nil {
		return err
	}
	return eachEventually(ctx, all, func(d delivery) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.seen[d] < n {
			return errors.New("the live query has not delivered the write")
		}
		return nil
	})
}

// nextNumber returns a number that no live query has delivered, even if the clock stands still.
func (p *probe) nextNumber() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := time.Now().UnixMicro()
	for _, seen := range p.seen {
		n = max(n, seen+1)
	}
	return n
}

// watch keeps the live queries open on a node until ctx ends. It reconnects only when the node ends
// one, so a query that stalls silently fails the checks.
func (p *probe) watch(ctx context.Context, node int) {
	for last := ""; ; {
		err := p.receive(ctx, node)
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		if err.Error() != last {
			last = err.Error()
			p.Logf("-- the live queries on node %d ended: %v", node, err)
		}
	}
}

func (p *probe) receive(ctx context.Context, node int) error {
	socket, err := p.Nodes[node].Dial(ctx)
	if err != nil {
		return err
	}
	defer socket.Close()
	for _, user := range users {
		sql := fmt.Sprintf(`SELECT id, n FROM outage."%s".probes`, user)
		err = errors.Join(err, socket.Send(map[string]any{"type": "subscribe",
			"subscription": map[string]any{"id": user, "sql": sql}}))
	}
	for err == nil {
		var m *blackbox.Message
		if m, err = socket.Read(ctx); err == nil {
			err = p.note(node, m)
		}
	}
	return err
}

func (p *probe) note(node int, m *blackbox.Message) error {
	if m.Type == "error" {
		return fmt.Errorf("%s: %s", m.Code, m.Message)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, row := range m.Rows {
		n, err := strconv.ParseInt(fmt.Sprint(row["n"]), 10, 64)
		if err != nil {
			return err
		}
		d := delivery{node, m.SubscriptionID}
		p.seen[d] = max(p.seen[d], n)
	}
	return nil
}

// eachEventually calls try for all items at once, and repeats each until it succeeds or ctx ends.
func eachEventually[T any](ctx context.Context, items []T, try func(T) error) error {
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() {
			for err := try(item); err != nil; err = try(item) {
				if errs[i] == nil || ctx.Err() == nil { // a server's error says more than a timeout
					errs[i] = fmt.Errorf("%+v: %w", item, err)
				}
				if retry.Sleep(ctx, pause) != nil {
					return
				}
			}
			errs[i] = nil
		})
	}
	wg.Wait()
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) > shownErrors {
		errs = append(errs[:shownErrors], fmt.Errorf("and %d more", len(errs)-shownErrors))
	}
	return errors.Join(errs...)
}
