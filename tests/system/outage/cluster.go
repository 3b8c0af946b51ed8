package outage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// The aims for recovery on a machine that is not overloaded.
const (
	AfterFault   = 10 * time.Second // until the cluster has worked around a fault
	AfterHealing = 5 * time.Second  // until all nodes serve again once the network does
)

// Schema creates the table that the checks use. It may be repeated.
const Schema = "CREATE NAMESPACE IF NOT EXISTS outage; " +
	"CREATE USER TABLE IF NOT EXISTS outage.probes (id INT PRIMARY KEY, n BIGINT)"

// Node is a member of a Cluster.
type Node struct {
	Root      *blackbox.Client // with its field HTTP
	Dial      func(context.Context) (*blackbox.Socket, error)
	Raft, API int // ports
}

// Cluster is a settled cluster that has the Schema.
type Cluster struct {
	Nodes   map[int]Node
	Network Network
	Slack   time.Duration // is added to the aims
	Copying time.Duration // is added for health, which also waits for the files that a node missed
	Logf    func(format string, args ...any)
}

func (c *Cluster) ids() []int { return slices.Sorted(maps.Keys(c.Nodes)) }

// Run causes an outage and heals it. It returns an error if the cluster misses an aim.
func (c *Cluster) Run(ctx context.Context, steps []Step) error {
	defer c.Network.Cut(nil)
	return c.withProbe(ctx, func(p *probe) error {
		for _, s := range steps {
			if err := c.step(ctx, p, s); err != nil {
				return fmt.Errorf("during %+v: %w", s, err)
			}
		}
		c.Network.Cut(nil)
		return p.recovers(ctx, "recovery", AfterHealing)
	})
}

// RunEvent calls event, and returns an error unless all nodes recover from it within AfterFault.
func (c *Cluster) RunEvent(ctx context.Context, event func() error) error {
	return c.withProbe(ctx, func(p *probe) error {
		if err := event(); err != nil {
			return err
		}
		return p.recovers(ctx, "recovery", AfterFault)
	})
}

// withProbe calls f while live queries are open on all nodes.
func (c *Cluster) withProbe(ctx context.Context, f func(*probe) error) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &probe{Cluster: c, seen: map[delivery]int64{}}
	for id := range c.Nodes {
		wg.Go(func() { p.watch(ctx, id) })
	}
	if err := p.recovers(ctx, "service before the outage", timelimit.Patience); err != nil {
		return err
	}
	return f(p)
}

func (c *Cluster) step(ctx context.Context, p *probe, s Step) error {
	c.Logf("-- outage %+v", s)
	end := time.Now().Add(s.Lasts)
	if c.Network.Cut(s.Cut); s.Forget {
		c.Network.Forget()
	}
	for {
		err := c.within(ctx, "working around the fault", AfterFault, func(ctx context.Context) error {
			return errors.Join(p.serves(ctx, s.Serving), p.reportsCutOff(ctx, s.CutOff))
		})
		if err == nil {
			err = retry.Sleep(ctx, min(AfterFault, time.Until(end)))
		}
		if err != nil || !time.Now().Before(end) {
			return err
		}
	}
}

func (c *Cluster) within(
	ctx context.Context, what string, aim time.Duration, check func(context.Context) error,
) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, aim+c.Slack)
	defer cancel()
	if err := check(ctx); err != nil {
		return fmt.Errorf("%s took more than %v:\n%w", what, aim+c.Slack, err)
	}
	c.Logf("-- %s took %.1f s", what, time.Since(began).Seconds())
	return nil
}
