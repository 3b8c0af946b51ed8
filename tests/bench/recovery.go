package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

const (
	recoveryRounds = 2
	recoveryLimit  = 90 * time.Second // after which a client counts as stuck
)

var errMissedAim = errors.New("an aim was missed")

// recovery measures how long each client takes to recover from faults of the network. It reports
// the slowest round, and returns errMissedAim after all events if one took too long.
func (b *bench) recovery(ctx context.Context) (missed error) {
	if err := (harness.Config{}).Unavailable()[harness.NewAddress]; err != nil {
		fmt.Fprintln(b.notes, "skipped: recovery:", err)
		return nil
	}
	for _, event := range results.RecoveryEvents {
		if !b.loads.MatchString(event.Name) {
			continue
		}
		slowest := map[string]float64{}
		for range recoveryRounds {
			clients, err := b.recoveryRound(ctx, recoveryScripts[event.Name])
			if err != nil {
				return fmt.Errorf("%s: %w", event.Label, err)
			}
			for _, c := range clients {
				slowest[c.name] = max(slowest[c.name], c.took.Round(time.Millisecond).Seconds())
			}
		}
		for _, name := range results.RecoveryClients {
			if err := b.report(Figure{Name: event.Key(name), Value: slowest[name], Unit: "s",
				Durability: "sync", Conditions: event.Label + ", until " + event.Until}); err != nil {
				return err
			}
			if slowest[name] > event.Aim {
				missed = errors.Join(missed, fmt.Errorf("%w: %s: %s took %.1f s, want at most %v",
					errMissedAim, event.Label, name, slowest[name], event.Aim))
			}
		}
	}
	return missed
}

// recoverySite is a cluster of three nodes with the default timeouts, and its clients.
type recoverySite struct {
	*harness.Env
	python        string
	other, leader *harness.Node // node 1, and node 3, which leads all shards
	clients       []*recoveryClient
}

type recoveryScript func(*recoverySite, context.Context) error

// recoveryScripts cause the events. A script's last call of each is its measurement.
var recoveryScripts = map[string]recoveryScript{
	"forget": (*recoverySite).forget, "address": (*recoverySite).newAddress,
	"heal": (*recoverySite).heal, "subscriber": (*recoverySite).cutOffSubscriber,
	"hint": (*recoverySite).loseHintedNode,
}

func (b *bench) recoveryRound(ctx context.Context, script recoveryScript) (
	_ []*recoveryClient, err error,
) {
	env, err := harness.Start(ctx, harness.Config{Binary: b.binary},
		harness.Scenario{Nodes: 3, Faults: []harness.Fault{harness.NewAddress}}, nil)
	defer func() { err = errors.Join(err, env.Close()) }()
	if err != nil {
		return nil, err
	}
	s := &recoverySite{Env: env, python: b.python, other: env.Members()[0], leader: env.Members()[2]}
	root := env.Client("root", "")
	shards, err := root.Rows(ctx, outage.Schema+"; SELECT shard FROM system.shards")
	for _, shard := range shards {
		_, failed := root.Rows(ctx, "CLUSTER TRANSFER LEADER OF "+shard[0]+" TO 3")
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, env.Settle(ctx)); err == nil {
		err = script(s, ctx)
	}
	for _, c := range s.clients {
		c.stop()
	}
	return s.clients, err
}

// connect starts the clients. Each writes twice, so that it has a hint and has followed it.
func (s *recoverySite) connect(ctx context.Context, url string, nodeURLs ...string) error {
	for _, name := range results.RecoveryClients {
		c, err := startRecoveryClient(ctx, name, s.python, url, nodeURLs)
		if err != nil {
			return err
		}
		s.clients = append(s.clients, c)
	}
	return s.each(ctx, "wrote 1", "0", "1")
}

// each gives all clients commands at once, and times them until they print a line.
func (s *recoverySite) each(ctx context.Context, want string, commands ...string) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	errs := make([]error, len(s.clients))
	var wg sync.WaitGroup
	for i, c := range s.clients {
		wg.Go(func() { errs[i] = c.measure(ctx, want, commands) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (s *recoverySite) forget(ctx context.Context) error {
	if err := errors.Join(s.connect(ctx, s.other.URL), s.each(ctx, "saw 1", "watch")); err != nil {
		return err
	}
	s.Network().Forget()
	return s.each(ctx, "saw 2", "2")
}

func (s *recoverySite) newAddress(ctx context.Context) error {
	if err := errors.Join(s.connect(ctx, s.leader.URL), s.Relocate(s.leader)); err != nil {
		return err
	}
	return s.each(ctx, "saw 2", "2", "watch")
}

func (s *recoverySite) heal(ctx context.Context) error {
	if err := s.connect(ctx, s.leader.URL); err != nil {
		return err
	}
	s.Network().Cut(outage.Between(3, 1, 2))
	if err := retry.Sleep(ctx, time.Minute); err != nil {
		return err
	}
	s.Network().Cut(nil)
	return s.each(ctx, "saw 2", "2", "watch")
}

func (s *recoverySite) cutOffSubscriber(ctx context.Context) error {
	url, stop := s.startBalancer(ctx)
	defer stop()
	if err := errors.Join(s.connect(ctx, url), s.each(ctx, "saw 1", "watch")); err != nil {
		return err
	}
	s.Network().Cut(outage.Between(3, 1, 2))
	errs := make([]error, len(s.clients))
	var wg sync.WaitGroup
	for i, c := range s.clients {
		wg.Go(func() {
			_, errs[i] = s.Client(c.name, c.name).RowsAt(ctx, s.other,
				"REPLACE INTO outage.probes VALUES (1, 2)")
		})
	}
	err := s.each(ctx, "saw 2")
	wg.Wait()
	return errors.Join(err, errors.Join(errs...))
}

func (s *recoverySite) loseHintedNode(ctx context.Context) error {
	if err := s.connect(ctx, s.other.URL, s.leader.URL); err != nil {
		return err
	}
	s.Network().Cut(outage.Between(3, 1, 2, harness.Clients))
	return s.each(ctx, "wrote 2", "2")
}

// startBalancer starts a proxy that sends new requests to the leader while that is ready, and
// otherwise to the other node. It checks every second, and leaves open connections alone.
func (s *recoverySite) startBalancer(ctx context.Context) (url string, stop func()) {
	var unready atomic.Bool
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: s.HTTP.Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			target := s.leader
			if unready.Load() {
				target = s.other
			}
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(target.URL, "://")
			blackbox.LimitBody(r.Out)
		}})
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for retry.Sleep(ctx, time.Second) == nil {
			res, err := s.HTTP.Get(s.leader.URL + "/readyz")
			unready.Store(err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK)
		}
	})
	return proxy.URL, func() {
		cancel()
		wg.Wait()
		proxy.Close()
	}
}
