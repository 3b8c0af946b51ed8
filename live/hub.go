package live

import (
	"context"
	"runtime"
	"sort"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// Hub fans committed changes out to subscriptions. It is safe for concurrent use and
// runs no goroutines: committers push changes with [Hub.Publish], and subscribers pull
// them with [Subscription.Poll].
type Hub struct {
	opts  Options
	total *Budget        // counts the queued events of all subscribers
	reads sync.WaitGroup // store reads in progress; Close waits for them

	computing *fair.Slots // limits concurrent computations of materialized results
	reading   *fair.Slots // limits concurrent reads of snapshots and history
	largeRows *fair.Slots // limits concurrent reads of very large rows, to bound memory
	scheduler *fair.Scheduler
	calls     callIndex

	mu struct {
		sync.RWMutex
		closed bool
		lastID uint64
		subs   map[ident.LiveID]*Subscription
		parts  int                        // number of subs with Spec.Part; exempt from limits
		owners map[ident.UserID]int       // number of subscriptions per owner
		asked  map[ident.UserID]time.Time // when each owner's connections were last checked
		shards map[ident.ShardID]*shard
		// queries has the memory charge of each compiled query, shared by a user's subscriptions.
		queries map[queryKey]*queryCharge
	}
}

// computingPerProcessor limits the materialized results that are computed at once, per
// processor. The computations are time-sliced, so that a slow one does not delay the others.
const computingPerProcessor = 16

// readingPerProcessor limits the concurrent reads of snapshots and history, per
// processor. They have separate slots, so that they don't wait for materialized
// results, which can take seconds to compute.
const readingPerProcessor = 64

// New returns a Hub that reads from opts.Source.
func New(opts Options) *Hub {
	h := &Hub{opts: opts.withDefaults()}
	h.total = h.opts.Total
	procs := runtime.GOMAXPROCS(0)
	h.computing = fair.NewSlots(fair.Limits{Shared: computingPerProcessor * procs, PerUser: procs})
	h.reading = fair.NewSlots(fair.Limits{Shared: readingPerProcessor * procs, PerUser: 2 * procs})
	h.largeRows = fair.NewSlots(fair.Limits{Shared: largeRowSlots, PerUser: 1})
	h.scheduler = fair.NewScheduler()
	h.mu.subs = make(map[ident.LiveID]*Subscription)
	h.mu.owners, h.mu.asked = make(map[ident.UserID]int), make(map[ident.UserID]time.Time)
	h.mu.queries = make(map[queryKey]*queryCharge)
	h.mu.shards = make(map[ident.ShardID]*shard)
	return h
}

// Close ends all subscriptions with [ShuttingDown], and waits until no Poll is reading
// the store. Later calls to Subscribe fail.
func (h *Hub) Close() {
	h.mu.Lock()
	h.mu.closed = true
	h.mu.Unlock()
	h.end(func(*Subscription) bool { return true }, ShuttingDown)
	h.reads.Wait()
}

// Expire does nothing. Expired rows are reported through [Hub.Publish].
//
// Deprecated: There is no need to call it.
func (h *Hub) Expire(context.Context, time.Time) error { return nil }

// Total returns the budget for the bytes of the events that are queued for all subscribers.
func (h *Hub) Total() *Budget { return h.total }

// Scheduler returns the scheduler that shares processor time between live queries. The engine
// runs its statements on the same one; programs don't need it.
func (h *Hub) Scheduler() *fair.Scheduler { return h.scheduler }

// beginRead registers a store read that Close waits for. It returns false if the
// hub is closed. Otherwise the caller must call h.reads.Done.
func (h *Hub) beginRead() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.mu.closed {
		return false
	}
	h.reads.Add(1)
	return true
}

// Subscribe registers a subscription. It does no I/O and delivers nothing: call [Subscription.Poll]
// to receive the [Ack], the snapshot and the changes. Every change committed after Subscribe
// returns is delivered, either in the snapshot or as an event.
//
// Its errors include SUBSCRIPTION_LIMIT, ALREADY_EXISTS if the id is in use, INVALID_PARAMETER if
// an option is out of range, LIVE_SHARED_TABLE, LIVE_UNSUPPORTED_QUERY and SHUTTING_DOWN.
func (h *Hub) Subscribe(spec Spec) (*Subscription, error) {
	if err := h.checkSpec(&spec); err != nil {
		return nil, err
	}
	s := newSubscription(h, spec)
	if err := s.openAccounts(spec.Query); err != nil {
		return nil, err
	}
	sh := h.opts.Source.Shard(spec.Query.Table, spec.User)
	if err := h.register(s, sh); err != nil {
		s.closeAccounts()
		if fault.Is(err, fault.SubscriptionLimit) {
			h.askClients(s.owner)
		}
		return nil, err
	}
	s.shard.add(s, spec.Query, spec.User)
	return s, nil
}

func (h *Hub) register(s *Subscription, id ident.ShardID) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.id == "" {
		h.mu.lastID++
		s.id = ident.NewLiveID(h.opts.Node, h.mu.lastID)
	}
	switch {
	case h.mu.closed:
		return fault.New(fault.ShuttingDown, "the server is shutting down; reconnect later")
	case h.mu.subs[s.id] != nil:
		return fault.New(fault.AlreadyExists, "live query %q already exists; choose another id",
			s.id)
	case s.part:
	case h.mu.owners[s.owner] >= h.opts.MaxPerUser:
		return fault.New(fault.SubscriptionLimit,
			"the limit of %d live queries per user (live.subscriptions_per_user) has been "+
				"reached; close one first", h.opts.MaxPerUser)
	case len(h.mu.subs)-h.mu.parts >= h.opts.MaxTotal:
		return fault.New(fault.SubscriptionLimit,
			"the server's limit of %d live queries (live.subscriptions) has been reached; try "+
				"again later", h.opts.MaxTotal)
	case !fair.Allows(h.mu.owners[s.owner], h.opts.MaxTotal-(len(h.mu.subs)-h.mu.parts)):
		return fault.New(fault.SubscriptionLimit,
			"you have %d live queries, which is your share of live.subscriptions; close one first",
			h.mu.owners[s.owner])
	}
	if h.mu.shards[id] == nil {
		h.mu.shards[id] = newShard(id)
	}
	s.shard = h.mu.shards[id]
	h.mu.subs[s.id] = s
	if s.call != nil {
		h.calls.add(s)
	}
	if s.part {
		h.mu.parts++
	} else {
		h.mu.owners[s.owner]++
	}
	return nil
}

// askEvery is the minimum time between two checks that an owner's clients are still connected.
const askEvery = time.Second

// askClients calls Spec.Ask for each of an owner's subscriptions, so that those
// of disconnected clients are closed and stop counting toward the limits.
func (h *Hub) askClients(owner ident.UserID) {
	now := h.opts.Now()
	h.mu.Lock()
	due := h.mu.owners[owner] > 0 && now.Sub(h.mu.asked[owner]) >= askEvery
	if due {
		h.mu.asked[owner] = now
	}
	h.mu.Unlock()
	if !due {
		return
	}
	for _, s := range h.all() {
		if s.owner == owner && s.ask != nil {
			s.ask()
		}
	}
}

// unregister removes an ended subscription from the hub, releases its memory and calls Spec.OnEnd.
func (h *Hub) unregister(s *Subscription) {
	s.closeAccounts()
	if s.onEnd != nil {
		s.onEnd()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.subs[s.id] != s {
		return
	}
	delete(h.mu.subs, s.id)
	if s.call != nil {
		h.calls.remove(s)
	}
	if s.part {
		h.mu.parts--
		return
	}
	if h.mu.owners[s.owner]--; h.mu.owners[s.owner] == 0 {
		delete(h.mu.owners, s.owner)
		delete(h.mu.asked, s.owner)
	}
}

func (h *Hub) shard(id ident.ShardID) *shard {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.mu.shards[id]
}

// Len returns the number of subscriptions, not counting the parts of merged queries (Spec.Part).
func (h *Hub) Len() int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.mu.subs) - h.mu.parts
}

// List returns the subscriptions that owner opened, sorted by id. If owner is "", it
// returns all subscriptions.
func (h *Hub) List(owner ident.UserID) []Info {
	var infos []Info
	for _, s := range h.all() {
		if !s.part && (owner == "" || s.owner == owner) {
			infos = append(infos, s.Info())
		}
	}
	sort.Slice(infos, func(i, j int) bool { return infos[i].ID < infos[j].ID })
	return infos
}

func (h *Hub) all() []*Subscription {
	h.mu.RLock()
	defer h.mu.RUnlock()
	subs := make([]*Subscription, 0, len(h.mu.subs))
	for _, s := range h.mu.subs {
		subs = append(subs, s)
	}
	return subs
}

// Get returns the subscription with the given id, and whether it exists.
func (h *Hub) Get(id ident.LiveID) (*Subscription, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	s, ok := h.mu.subs[id]
	return s, ok
}

// Kill ends a subscription with [Killed], or returns NOT_FOUND if it does not exist.
// The caller is responsible for checking permissions.
func (h *Hub) Kill(id ident.LiveID) error {
	s, ok := h.Get(id)
	if !ok {
		return fault.New(fault.NotFound, "live query %q does not exist", id)
	}
	s.Close(Killed)
	return nil
}

// EndTable ends all subscriptions to a table and returns how many there were. Call it
// once the table can no longer be looked up.
func (h *Hub) EndTable(t ident.TableID, why EndReason) int {
	return h.end(func(s *Subscription) bool { return s.watchesTable(t) }, why)
}

// EndShard ends all subscriptions to a shard's rows with [Moved], and returns how many there were.
// Call it once the shard rejects new readers, and before any of its data is removed.
func (h *Hub) EndShard(id ident.ShardID) int {
	n := h.end(func(s *Subscription) bool { return s.shard.id == id }, Moved)
	if sh := h.shard(id); sh != nil {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		// Publish won't report rows that expire while the shard is on another node. Forget the
		// expiry history of its STREAM tables, which would have gaps if the shard came back.
		sh.expired, sh.starts, sh.firstViewSeq = expiredList{}, startList{}, 0
	}
	return n
}

// EndOwners ends, with [Moved], each subscription on shard id for which has(owner of its rows) is
// false. It returns how many it ended. Call it after a shard split, before the next Publish.
func (h *Hub) EndOwners(id ident.ShardID, has func(ident.UserID) bool) int {
	return h.end(func(s *Subscription) bool { return s.shard.id == id && !has(s.user) }, Moved)
}

// EndChanged calls now for the tables of each subscription, and ends the subscription
// if now returns a non-empty reason. It returns how many it ended.
func (h *Hub) EndChanged(now func(*ddl.Table) EndReason) int {
	return endChanged(h, (*predicate.Query).Follows, now)
}

// endChanged ends each subscription for which now returns a reason for one of
// its query's tables or views, which sources lists. It returns how many it ended.
func endChanged[T any](h *Hub, sources func(*predicate.Query) []T, now func(T) EndReason) int {
	n := 0
	for _, s := range h.all() {
		q := s.query()
		if q == nil {
			continue
		}
		for _, source := range sources(q) {
			if why := now(source); why != "" {
				s.Close(why)
				n++
				break
			}
		}
	}
	return n
}

// EndUser ends all subscriptions that user u opened. It also ends those that another
// user opened on u's rows, or on a group's rows while acting as u, unless may returns
// true for that user. It returns how many it ended.
func (h *Hub) EndUser(u ident.UserID, why EndReason, may func(other ident.UserID) bool) int {
	return h.end(func(s *Subscription) bool {
		if s.reader && s.user == u {
			s.Settle()
			return false
		}
		if s.call != nil && s.user == u && s.owner != u && s.member != u {
			s.recheckCall()
			return false
		}
		return s.owner == u || (s.user == u || s.member == u) && !may(s.owner)
	}, why)
}

func (h *Hub) end(match func(*Subscription) bool, why EndReason) int {
	n := 0
	for _, s := range h.all() {
		if match(s) {
			s.Close(why)
			n++
		}
	}
	return n
}
