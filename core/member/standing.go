package member

import (
	"cmp"
	"context"
	"log/slog"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
)

// This file has the greetings by which nodes notice a lost or outdated data directory; see
// core/cluster/standing.go.

// startupWatch returns a Watch that works before the log is open. It greets the stored members,
// which cluster.nodes need not list.
func (s *Self) startupWatch() *Watch {
	return s.newWatch(s.startupBook(), slog.New(slog.DiscardHandler))
}

// startupBook returns a Book that can only read, and needs no log.
func (s *Self) startupBook() *Book { return &Book{Tables: &system.Tables{DB: s.DB}, Now: s.Now} }

func (s *Self) newWatch(book *Book, logger *slog.Logger) *Watch {
	return &Watch{
		Book: book, Mine: s.member.Greeting, Greet: s.member.Stamped(s.Greet), Logger: logger,
		every: s.ticks(20), onMembers: s.setVoters,
	}
}

// greetStoredMembers exchanges stamps with all members before this node casts a vote.
func (s *Self) greetStoredMembers(ctx context.Context) error {
	others, err := s.startupWatch().look(ctx)
	if err != nil { // a snapshot of the system tables may be half installed
		s.Logger.Warn("failed to greet the stored members of the cluster", "error", err)
	}
	if len(others) > 0 && len(s.Nodes) == 1 && !s.Join {
		s.Logger.Warn("cluster.nodes lists only this node; add the others, or it will create a new " +
			"database if it loses its disk while they are unreachable")
	}
	return cmp.Or(s.member.Rejected(), s.outvoted())
}

// awaitSystemShard is Await, during which the node keeps greeting the other members.
func (s *Self) awaitSystemShard(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	w := s.startupWatch()
	w.beforeRound = func() {
		if s.member.Rejected() != nil {
			cancel()
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { w.Serve(ctx) })
	defer wg.Wait()
	defer cancel()
	return Await(ctx, s.Log, s.Logger.With("nodes", len(s.Nodes)))
}

// stampSaver returns a function that saves the stamps, with a new one if the logs have grown since
// its last call. An idle cluster writes nothing.
func (s *Self) stampSaver() func() {
	var stamped uint64
	failing := false
	return func() {
		var progress uint64
		for shard := ident.SystemShard; shard <= s.DB.LastShard(); shard++ {
			f := s.Log.Figures(shard)
			progress += f.Term + f.Applied + f.Behind
		}
		err := s.member.SaveStamps(progress != stamped)
		if err == nil {
			stamped = progress
		} else if !failing {
			s.Logger.Warn("failed to record the progress of the nodes; will retry", "error", err)
		}
		failing = err != nil
	}
}

// fail reports the first reason why this node can't continue.
func (s *Self) fail(err error) {
	if s.Failed != nil {
		s.failOnce.Do(func() { s.Failed(err) })
	}
}
