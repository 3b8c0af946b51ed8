package raft

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftio"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

type leadership struct {
	leaderMu       sync.Mutex
	leader         ident.NodeID // 0 for unknown
	term           uint64
	leaderReported bool         // false while a call of Options.OnLeader is due
	installPending bool         // a call of Options.OnInstalled is due
	leaderChange   replica.News // notified when a leader is elected

	silentChecks atomic.Int32 // periodic checks since the last contact with the leader
}

// leaderChanged returns a channel that the next election closes, even if the same node wins.
func (g *group) leaderChanged() <-chan struct{} { return g.leaderChange.Wait() }

// Leader returns a shard's leader and Raft term. The node is 0 if no leader is known.
func (r *Log) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	g := r.group(s)
	if g == nil || g.replica.Load() == 0 { // without a replica, the recorded leader is stale
		return 0, 0
	}
	g.leaderMu.Lock()
	defer g.leaderMu.Unlock()
	if g.silentChecks.Load() >= lostAfterChecks {
		return 0, g.term
	}
	return g.leader, g.term
}

// listener receives dragonboat's leader events, all on one goroutine, so it must not block.
type listener Log

func (l *listener) LeaderUpdated(info raftio.LeaderInfo) {
	r := (*Log)(l)
	g := r.group(ident.ShardID(info.ShardID - 1))
	if g == nil {
		return
	}
	g.leaderMu.Lock()
	g.leader, g.term, g.leaderReported = nodeOf(info.LeaderID), info.Term, false
	g.silentChecks.Store(0)
	g.leaderMu.Unlock()
	if info.LeaderID != raftio.NoLeader {
		g.leaderChange.Tell()
	}
	r.wakeLeaders()
}

func (r *Log) wakeLeaders() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Log) leaderLoop() {
	check := time.NewTicker(contactCheckTicks * r.opts.RTT)
	defer check.Stop()
	for {
		select {
		case <-r.wake:
		case <-check.C:
			r.checkContacts()
			r.checkHang()
			continue
		case <-r.closing:
			return
		}
		for _, g := range r.allGroups() {
			g.leaderMu.Lock()
			leader, term, installed, leaderDue := g.leader, g.term, g.installPending, !g.leaderReported
			g.leaderReported, g.installPending = true, false
			g.leaderMu.Unlock()
			if installed {
				r.opts.OnInstalled(g.shard)
			}
			if leaderDue {
				r.opts.OnLeader(g.shard, leader, term)
			}
		}
	}
}
