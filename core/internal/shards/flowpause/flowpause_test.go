package flowpause_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/flowpause"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// staleLog learns of an election only through a barrier.
type staleLog struct {
	replica.Log
	term, known atomic.Uint64
}

func (*staleLog) Node() ident.NodeID                            { return 1 }
func (*staleLog) Holds(ident.ShardID) bool                      { return true }
func (l *staleLog) Leader(ident.ShardID) (ident.NodeID, uint64) { return 1, l.known.Load() }

func (l *staleLog) Barrier(context.Context, ...ident.ShardID) error {
	l.known.Store(l.term.Load())
	return nil
}

func TestPauses_noticeAnElection(t *testing.T) {
	log := new(staleLog)
	p := flowpause.New(remote.NewNodes(remote.Options{
		Log: log, Term: func() uint64 { return 1 },
		Holders: func(ident.ShardID) []cluster.Node { return []cluster.Node{{ID: 1}} },
		CatchUp: func(context.Context) error { return nil },
	}), log)
	for elections := range uint64(2) {
		held, err := p.During(t.Context(), []ident.ShardID{1}, func() error {
			log.term.Add(elections)
			return nil
		})
		if err != nil || held != (elections == 0) {
			t.Errorf("a pause with %d elections: held %t, %v", elections, held, err)
		}
		log.term.Add(elections)
		if err := p.CheckLeader(t.Context(), 1, log.known.Load()); (err == nil) != (elections == 0) {
			t.Errorf("a step after %d elections: %v", elections, err)
		}
	}
}
