package model

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// The ledger stores tokens by owner, day and model, in the owner's shard. A request reserves an
// estimate under a random id before it is sent, and settles that id afterwards. Both steps can be
// repeated. See docs/format/model-usage.md.

// Owners that no user or group can be.
const (
	serverOwner ident.UserID = " (server)" // pays for the requests that are made for nobody
	capPrefix   string       = " (cap) "   // with a model's name, owns what counts against its cap
)

const (
	// recentTime is how long a reservation is expected to be settled. Older ones count all the same.
	recentTime = 10 * time.Minute
	// busyWait is the time to wait if a limit is reached only because of recent reservations.
	busyWait = 5 * time.Second
)

func capOwner(model string) ident.UserID { return ident.UserID(capPrefix + model) }

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// spending is what requests have used.
type spending struct {
	Calls  int64 `json:"calls"`
	Input  int64 `json:"input_tokens"`
	Output int64 `json:"output_tokens"`
	Cached int64 `json:"cached_tokens,omitempty"` // a part of Input
}

func (s spending) plus(o spending) spending {
	return spending{s.Calls + o.Calls, s.Input + o.Input, s.Output + o.Output, s.Cached + o.Cached}
}

// dayUsage is a document of catalog.KeptModelUsage.
type dayUsage struct {
	Day   string `json:"day"`
	Model string `json:"model"`
	spending
	Reserved map[string]reservation `json:"reserved,omitempty"`

	seq clock.Seq
}

type reservation struct {
	Tokens int64 `json:"tokens"`
	At     int64 `json:"at"` // in Unix seconds
}

// balance is the number of tokens that count against a limit.
type balance struct {
	Total  int64 `json:"total"`
	Recent int64 `json:"recent"` // the part that running requests have reserved
}

func (b *balance) add(u *dayUsage, now time.Time) {
	b.Total += u.Input + u.Output
	for _, r := range u.Reserved {
		if b.Total += r.Tokens; now.Sub(time.Unix(r.At, 0)) < recentTime {
			b.Recent += r.Tokens
		}
	}
}

// waitFor returns how long it takes until a request may start. The limit 0 means none.
func (b *balance) waitFor(limit int64, now time.Time) time.Duration {
	switch {
	case limit <= 0 || b.Total < limit:
		return 0
	case b.Total-b.Recent < limit:
		return busyWait
	}
	return now.Truncate(24 * time.Hour).Add(24 * time.Hour).Sub(now)
}

// entry is a change of one document. Without Spent and AtLeast, it makes a reservation.
type entry struct {
	Owner   ident.UserID `json:"owner"`
	Model   string       `json:"model"`
	At      time.Time    `json:"at"` // when the request began
	ID      string       `json:"id"`
	Tokens  int64        `json:"tokens"`
	Limit   int64        `json:"limit,omitempty"`    // of the owner's tokens on that day
	Spent   *spending    `json:"spent,omitempty"`    // replaces the reservation
	AtLeast int64        `json:"at_least,omitempty"` // raises the document's tokens
}

// applyTo changes a day's documents, which are keyed by model. It returns the one that has changed,
// or the time to wait if the limit is reached.
func (e *entry) applyTo(day map[string]*dayUsage) (changed *dayUsage, wait time.Duration) {
	u := day[e.Model]
	if u == nil {
		u = &dayUsage{Day: dayOf(e.At), Model: e.Model, Reserved: make(map[string]reservation)}
		day[e.Model] = u
	}
	switch _, reserved := u.Reserved[e.ID]; {
	case e.AtLeast > 0:
		u.Input = max(u.Input, e.AtLeast-u.Output)
	case e.Spent != nil && reserved:
		delete(u.Reserved, e.ID)
		u.spending = u.plus(*e.Spent)
	case e.Spent != nil || reserved: // a repetition
		return nil, 0
	default:
		var b balance
		for _, other := range day {
			b.add(other, e.At)
		}
		if wait := b.waitFor(e.Limit, e.At); wait > 0 {
			return nil, wait
		}
		u.Reserved[e.ID] = reservation{e.Tokens, e.At.Unix()}
	}
	return u, 0
}

type ledger struct {
	Dependencies
	onLeader *remote.Func[entry, time.Duration] // runs postHere
	lister   *remote.Func[selection, usageRow]  // runs listHere
	turns    fair.KeyedMutex                    // has the keys of queues

	mu     sync.Mutex
	queues map[string][]*queuedEntry // by day and owner; one entry for each call of postHere
}

type queuedEntry struct {
	entry
	wait atomic.Pointer[time.Duration] // the result, once it is stored
	wake context.CancelFunc
}

func newLedger(deps Dependencies) *ledger {
	l := &ledger{Dependencies: deps, queues: make(map[string][]*queuedEntry)}
	l.onLeader = remote.New(deps.Nodes, "post model tokens", l.postHere)
	l.lister = remote.NewRead(deps.Nodes, "list model tokens", l.listHere)
	return l
}

// post stores an entry, or returns the time to wait.
func (l *ledger) post(ctx context.Context, e entry) (time.Duration, error) {
	return askLeader(ctx, l.Tables, l.onLeader, e.Owner, e)
}

// postHere runs on the leader. All requests to a capped model change one document, so whoever has
// the turn stores all waiting entries in one write.
func (l *ledger) postHere(
	ctx context.Context, shard ident.ShardID, e entry, emit func(time.Duration) error,
) error {
	waiting, wake := context.WithCancel(ctx)
	defer wake()
	key, mine := dayOf(e.At)+string(e.Owner), &queuedEntry{entry: e, wake: wake}
	defer l.enqueue(key, mine)()
	leave, err := l.turns.Enter(waiting, key)
	if err == nil {
		err = system.Retry(ctx, func() error { return l.write(ctx, shard, l.queued(key)) })
		leave()
	}
	if wait := mine.wait.Load(); wait != nil {
		return emit(*wait)
	}
	return err
}

func (l *ledger) enqueue(key string, e *queuedEntry) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queues[key] = append(l.queues[key], e)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		i := slices.Index(l.queues[key], e)
		if l.queues[key] = slices.Delete(l.queues[key], i, i+1); len(l.queues[key]) == 0 {
			delete(l.queues, key)
		}
	}
}

// queued returns the entries that have no result yet.
func (l *ledger) queued(key string) []*queuedEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.queues[key]), func(e *queuedEntry) bool {
		return e.wait.Load() != nil
	})
}

// write stores entries of one owner and day. After an error, none of them has a result.
func (l *ledger) write(ctx context.Context, shard ident.ShardID, batch []*queuedEntry) error {
	if len(batch) == 0 {
		return nil
	}
	v := l.Tables.DB.View() // the removal of an owner waits for it, and so for the write
	defer v.Release()
	owner, date, day := batch[0].Owner, dayOf(batch[0].At), make(map[string]*dayUsage)
	err := selection{owner, date, date}.each(v, shard, func(_ ident.UserID, u *dayUsage) error {
		day[u.Model] = u
		return nil
	})
	if err != nil {
		return err
	}
	dropped, err := l.isDropped(v, owner)
	if err != nil {
		return err
	}
	waits, changed := make([]time.Duration, len(batch)), make(map[*dayUsage]bool)
	for i, e := range batch {
		var u *dayUsage
		if u, waits[i] = e.applyTo(day); u != nil && !dropped {
			changed[u] = true
		}
	}
	var writes []writeset.Write
	for u := range changed {
		w, err := catalog.KeptModelUsage.Of(owner).Put(u.Day+"/"+u.Model, u, u.seq)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if len(writes) > 0 {
		if err := l.Tables.On(shard).Write(ctx, writes...); err != nil {
			return err
		}
	}
	for i, e := range batch {
		e.wait.Store(&waits[i])
		e.wake()
	}
	return nil
}

// isDropped reports whether an owner is gone, so that nothing would remove a new document.
func (l *ledger) isDropped(v *store.View, owner ident.UserID) (bool, error) {
	if id, ok := owner.Group(); ok {
		g, err := group.Reader{DB: l.Tables.DB}.Find(v, id)
		return g == nil, err
	}
	account, err := l.Account(owner)
	return account.Dropped, err
}
