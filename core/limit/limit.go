// Package limit bounds what one user or group may have, and how often one user may ask.
//
// What somebody has is counted when they write for the first time, and from then on added up. It is
// counted anew before a write is refused, so that what was deleted counts, and every few minutes,
// since other nodes write as well: for so long an owner may have more than the limit.
package limit

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Limits are those of one user or group; 0 is none.
type Limits struct {
	Rows     int64 // in all tables
	Bytes    int64 // of rows, hot and cold
	Files    int64 // how many
	Requests int   // of a user in a second
}

// Has is what an owner has.
type Has struct{ Rows, Bytes, Files int64 }

// Count counts what an owner has.
type Count func(ctx context.Context, owner ident.UserID) (Has, error)

// Keeper keeps the limits. It is safe for concurrent use; a nil Keeper has none.
type Keeper struct {
	limits Limits
	count  Count
	now    func() time.Time
	owners *lru.Cache[ident.UserID, *owner]
	rate   *rate
}

// How many owners are remembered, and for how long what was counted holds.
const (
	most      = 100_000
	countTime = 5 * time.Minute
	countSoon = 2 * time.Second // between two counts of an owner who is over the limit
)

// New returns a Keeper, nil for no limits.
func New(l Limits, count Count, now func() time.Time) (*Keeper, error) {
	if l == (Limits{}) {
		return nil, nil //nolint:nilnil // which has no limits
	}
	k := &Keeper{limits: l, count: count, now: now}
	var err error
	if k.owners, err = lru.New[ident.UserID, *owner](most); err == nil {
		k.rate, err = newRate(l.Requests, now)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "keep limits")
	}
	return k, nil
}

// owner is what somebody had at a time, with what has come since.
type owner struct {
	mu  sync.Mutex
	has Has
	at  time.Time
}

// Admit refuses what an owner is to get where that is more than the limits allow.
func (k *Keeper) Admit(ctx context.Context, id ident.UserID, more Has) error {
	if k == nil || more == (Has{}) || k.limits == (Limits{Requests: k.limits.Requests}) {
		return nil
	}
	o := &owner{}
	if old, found, _ := k.owners.PeekOrAdd(id, o); found {
		o = old
	}
	k.owners.Get(id) // it was used
	o.mu.Lock()
	defer o.mu.Unlock()
	age := k.now().Sub(o.at)
	if age > countTime || age > countSoon && k.exceeded(o.has, more) != nil {
		has, err := k.count(ctx, id)
		if err != nil {
			return err
		}
		o.has, o.at = has, k.now()
	}
	if err := k.exceeded(o.has, more); err != nil {
		return err
	}
	o.has.Rows, o.has.Bytes, o.has.Files = o.has.Rows+more.Rows, o.has.Bytes+more.Bytes,
		o.has.Files+more.Files
	return nil
}

func (k *Keeper) exceeded(has, more Has) error {
	for _, l := range []struct {
		name            string
		has, more, most int64
	}{
		{"rows", has.Rows, more.Rows, k.limits.Rows}, {"bytes", has.Bytes, more.Bytes, k.limits.Bytes},
		{"files", has.Files, more.Files, k.limits.Files},
	} {
		if l.most > 0 && l.more > 0 && l.has+l.more > l.most {
			return fault.New(fault.QuotaExceeded, "%d %s of the %d allowed are in use, and this "+
				"would add %d; delete some, or ask for limits.user.%s to be raised",
				l.has, l.name, l.most, l.more, l.name)
		}
	}
	return nil
}
