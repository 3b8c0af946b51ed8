package live

import (
	"context"
	"iter"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// A live call is a subscription to the result of a procedure, whose query reads rows that the
// subscriber may not read. Its messages must therefore follow from the versions that the
// subscriber has received, and from nothing else. It has no LoadOlder, resume or trace, no reasons
// for rows that enter or leave, and no warnings about rows. See ADR 0142.
//
// Nor may they show when hidden rows change. So a new subscriber always updates a shared result,
// whose seq would otherwise date the last change. And there is no Progress, which would be missing
// whenever an update is pending.
//
// Its rights and its owner depend on documents of the system tables. A change to one of them
// forces an update, and Spec.May is called after every update. The subscriber must not learn
// whether the owner exists, so the subscription outlives the owner, and just loses its rows.

// liveCall is the engine's side of a live call.
type liveCall interface {
	// Documents yields the system documents that the call depends on: a table, and an owner's id
	// if the table's rows have owners, or else a primary key.
	Documents() iter.Seq2[ident.TableID, string]
	// BeginUpdate is called before the subscriber's query runs on v. If it returns another state
	// than for the previous update, any row may have changed without a trace in history.
	BeginUpdate(ctx context.Context, v *store.View) (state string, err error)
	// StepError returns an error of the query as this subscriber may see it.
	StepError(err error) error
}

type documentKey struct {
	table ident.TableID
	name  string
}

// callIndex finds the live calls that depend on a document.
type callIndex struct {
	mu    sync.RWMutex
	calls map[documentKey]map[*Subscription]struct{}
}

func (x *callIndex) add(s *Subscription) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.calls == nil {
		x.calls = make(map[documentKey]map[*Subscription]struct{})
	}
	for table, name := range s.call.Documents() {
		key := documentKey{table, name}
		if x.calls[key] == nil {
			x.calls[key] = make(map[*Subscription]struct{})
		}
		x.calls[key][s] = struct{}{}
	}
}

func (x *callIndex) remove(s *Subscription) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for table, name := range s.call.Documents() {
		key := documentKey{table, name}
		if delete(x.calls[key], s); len(x.calls[key]) == 0 {
			delete(x.calls, key)
		}
	}
}

// publish rechecks the live calls whose documents have changed.
func (x *callIndex) publish(changes []Change) {
	var affected []*Subscription
	x.mu.RLock()
	for i := 0; i < len(changes) && len(x.calls) > 0; i++ {
		c := &changes[i]
		calls := x.calls[documentKey{c.Table, string(c.User)}]
		if c.User == "" {
			calls = x.calls[documentKey{c.Table, string(c.PK)}]
		}
		for s := range calls {
			if !s.recheck.Swap(true) {
				affected = append(affected, s)
			}
		}
	}
	x.mu.RUnlock()
	for _, s := range affected {
		s.recheckCall()
	}
}

// RecheckCalls makes all live calls check their rights and owners again. The engine calls it when
// a shard was replaced by a snapshot, whose changes are not published; programs don't need it.
func (h *Hub) RecheckCalls() {
	for _, s := range h.all() {
		if s.call != nil {
			s.recheckCall()
		}
	}
}

// recheckCall makes the next Poll of a live call update its result, even if no row has changed.
func (s *Subscription) recheckCall() {
	s.recheck.Store(true)
	s.shard.mu.Lock()
	if s.state == liveResult {
		s.resultSub.outdated = true
	}
	s.shard.mu.Unlock()
	s.notify()
}

// beginCallUpdate discards the incremental state of a live call's result if its owner has appeared
// or vanished since the last update. The caller holds r.updateLock.
func (r *materializedResult) beginCallUpdate(
	ctx context.Context, s *Subscription, v *store.View,
) error {
	if s.call == nil {
		return nil
	}
	state, err := s.call.BeginUpdate(ctx, v)
	if err == nil && state != r.callState {
		r.callState, r.maintainer, r.since = state, r.newMaintainer(), 0
	}
	return err
}

// needsSnapshot reports whether a live call's rows have changed without a commit on their shard, as
// when the owner's account is dropped. Events can't say that, since they need a new seq.
func (s *Subscription) needsSnapshot(d resultDelta) bool {
	if s.call == nil || len(d.events) == 0 {
		return false
	}
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	return d.events[0].Seq <= s.known.Cursor
}
