package live

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Follower is the interface that a subscriber uses. [Subscription] implements it and
// documents its methods.
type Follower interface {
	ID() ident.LiveID
	Shard() ident.ShardID
	Columns() []result.Column
	Info() Info
	Known() Known
	Poll(ctx context.Context, most int) (msgs []Message, more bool, err error)
	Progress() (Progress, bool)
	NextBatch()
	LoadOlder(count int) error
	Close(why EndReason)
}

var _ Follower = (*Subscription)(nil)

// Via returns a Subscription that delegates to f. Use it for rows that do not come
// directly from a hub in this process, such as rows on another node. A row that does not
// match its columns ends the subscription with [Failed].
func Via(f Follower) *Subscription { return &Subscription{via: f} }

// Via returns the Follower that was passed to the function [Via], or nil if a hub created s.
func (s *Subscription) Via() Follower { return s.via }

// OfRow marks an event that was built outside a hub as a change to one table row, rather than a
// part of the difference between two materialized results. [Event.Step] then returns false.
func (e *Event) OfRow() { e.rowSeq = max(e.Seq, clock.Seq(1)) }
