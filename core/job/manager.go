package job

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

// Options configure a Manager. Zero fields mean the defaults.
type Options struct {
	Running  int // jobs that run at once; 2
	Queue    int // jobs that wait, those that are tried again included; 1000
	PerUser  int // unfinished jobs of one user with the role user; 0 for no fixed limit
	Attempts int // how often one is tried; 10

	// Backoff is the wait behind the first attempt, which doubles up to
	// MaxBackoff; 1 second and 5 minutes.
	Backoff, MaxBackoff time.Duration
	// ProgressInterval is the least time between two rows about progress alone;
	// 2 seconds.
	ProgressInterval time.Duration
	// Retention is how long ended jobs are kept; 7 days. At most MaxKept of them
	// are; 10,000.
	Retention time.Duration
	MaxKept   int

	// Resting opens the Manager at rest, where the jobs are another node's until
	// TakeUp.
	Resting bool
	// Leads reports whether the jobs are this node's turn, so that TakeUp is on its way; nil
	// means never.
	Leads func() bool
	// Held reports whether a split keeps jobs of a kind from beginning; nil means never. It must not
	// block. Call Manager.Wake when it changes.
	Held func(kind string) bool
	// StorageOf returns the remote storage that a job depends on, or "". The jobs of one storage
	// leave a turn to the others, since it may stop responding. It may be nil, and must not block.
	StorageOf func(kind string, table ident.TableID) ident.StorageID

	NewID  func() ident.JobID // ids sort by time; required
	Now    func() time.Time   // nil means time.Now
	Guard  *timeguard.Guard   // for Retention; may be nil
	Logger *slog.Logger       // nil discards
}

func (o Options) withDefaults() Options {
	number := func(n *int, def int) {
		if *n == 0 {
			*n = def
		}
	}
	span := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	number(&o.Running, 2)
	number(&o.Queue, 1000)
	number(&o.Attempts, 10)
	number(&o.MaxKept, 10_000)
	span(&o.Backoff, time.Second)
	span(&o.MaxBackoff, 5*time.Minute)
	span(&o.ProgressInterval, 2*time.Second)
	span(&o.Retention, 7*24*time.Hour)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Store keeps records. Writers of one id don't overlap.
type Store interface {
	// Put stores a record under its id, in place of what is there.
	Put(ctx context.Context, r Record) error
	// Get returns a record, and whether there is one.
	Get(id ident.JobID) (Record, bool, error)
	// Each calls f with the records in the order of their ids, until f returns
	// an error.
	Each(f func(Record) error) error
	// Delete removes records; those that are missing don't matter.
	Delete(ctx context.Context, ids []ident.JobID) error
}

// Manager owns the jobs of a process. It is safe for concurrent use.
//
// It owns the supervisor's goroutine and one for each job; Close waits for all of them.
type Manager struct {
	opts  Options
	store Store
	kinds map[string]Kind

	shift     // the present one; changed with mu held
	closeOnce sync.Once
	cut       []Record // what Close returned
	closeErr  error
	beside    sync.WaitGroup // calls of InShift

	retries atomic.Int64
	counts  sync.Map // of State to *atomic.Int64: jobs that ended so

	mu      sync.Mutex
	begun   bool // turns are given
	closing bool
	resting bool                   // another node has the jobs
	ended   bool                   // Close was called: there is no other shift
	actors  map[ident.JobID]*actor // jobs that have not ended
	queue   []*actor               // those that wait for their turn, in order
	owners  map[key]*actor
	running int
	idle    chan struct{}          // closed when running comes to 0; nil when nobody waits
	unsaved map[ident.JobID]Record // ends that could not be stored yet

	lateStarts int // see lateStart
}

// Open returns a Manager that takes up the jobs of store which had not ended.
// None runs before Begin.
func Open(ctx context.Context, store Store, kinds []Kind, opts Options) (*Manager, error) {
	m := &Manager{
		opts: opts.withDefaults(), store: store, kinds: make(map[string]Kind),
		actors: make(map[ident.JobID]*actor), owners: make(map[key]*actor),
		unsaved: make(map[ident.JobID]Record), closing: opts.Resting, resting: opts.Resting,
	}
	for _, k := range kinds {
		m.kinds[k.Name] = k
	}
	if opts.Resting {
		return m, nil
	}
	m.shift = m.newShift(ctx)
	if err := m.takeUp(ctx); err != nil {
		_, closing := m.Close(m.life)
		return nil, errors.Join(err, closing)
	}
	return m, nil
}

// stopTimeout bounds the wait for jobs that were cut. When a whole cluster stops, a job's last
// write and then that of its record each wait for cluster.quorum_timeout, so it covers both.
const stopTimeout = 40 * time.Second

// event logs what the supervisor tells: an actor that panicked, or does not end.
func (m *Manager) event(e suture.Event) {
	m.opts.Logger.Error("the job supervisor reported a problem", "event", e.String())
}

// Begin gives the first turns: until then jobs wait.
func (m *Manager) Begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.begun = true
	m.dispatchLocked()
}

// Wake gives turns to the jobs that Options.Held has kept waiting.
func (m *Manager) Wake() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dispatchLocked()
}

// Begun returns the jobs other than splits that have had a turn and have not ended.
func (m *Manager) Begun() (ids []ident.JobID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, a := range m.actors {
		if a.begun && a.kind.Name != Split && !a.retired {
			ids = append(ids, id)
		}
	}
	return ids
}

// Offers reports whether jobs of a kind can be started.
func (m *Manager) Offers(kind string) bool {
	_, ok := m.kinds[kind]
	return ok
}

// Start makes a job and returns it once it is stored. A job that waits and does
// what is asked for is returned in its place.
func (m *Manager) Start(ctx context.Context, r Request) (Record, error) {
	return m.StartIn(ctx, m.store, r)
}

// StartIn is Start for who changes the catalogue: the new job is stored as a step of that,
// through a Store of the same records.
func (m *Manager) StartIn(ctx context.Context, s Store, r Request) (Record, error) {
	kind, ok := m.kinds[r.Kind]
	if !ok {
		return Record{}, fault.New(fault.Unsupported, "unknown job kind %s", r.Kind)
	}
	if depth, ok := ctx.Value(depthKey{}).(int); ok {
		r.Depth = depth
	}
	a := newActor(m, kind, Record{
		ID: m.opts.NewID(), Request: r, State: New, Created: m.opts.Now().UTC(),
	})
	a.role = roleOf(ctx)
	m.awaitShift(ctx)
	if other, err := m.admit(a); err != nil || other != nil {
		if err != nil {
			return Record{}, err
		}
		return other.record(), nil
	}
	a.mu.Lock()
	a.rec.State = Queued
	rec := a.rec
	a.mu.Unlock()
	if request, _ := applied.Pending(ctx); request != nil {
		ctx = applied.MarkWith(ctx, string(rec.ID))
	}
	if err := s.Put(ctx, rec); err != nil {
		m.leave(a)
		m.forgetActor(a)
		m.watchForLateStart(a, err)
		return Record{}, err
	}
	m.mu.Lock()
	a.stored = true
	m.mu.Unlock()
	m.now().supervisor.Add(a)
	return rec, nil
}

func newActor(m *Manager, kind Kind, r Record) *actor {
	group := kind.Group
	if group == "" {
		group = kind.Name
	}
	var storage ident.StorageID
	if m.opts.StorageOf != nil {
		storage = m.opts.StorageOf(r.Kind, r.TableID)
	}
	return &actor{
		storage: storage,
		m:       m, kind: kind, key: key{group, r.TableID}, rec: r, begun: r.Attempts > 0,
		mail: make(chan kill, 1), granted: make(chan struct{}, 1), ended: make(chan struct{}),
	}
}

// admit puts a new job into the queue, or returns one that does the same.
func (m *Manager) admit(a *actor) (*actor, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.resting {
		return nil, fault.New(fault.NotLeader, "jobs run on another node; start the job there")
	}
	if m.closing {
		return nil, fault.New(fault.ShuttingDown, "the server is stopping; start the job later")
	}
	for _, other := range m.actors {
		willRun := other.stored && !other.holding && !other.retired
		if willRun && other.rec.Request.does(&a.rec.Request) {
			return other, nil
		}
	}
	if err := m.checkRoomLocked(a); err != nil {
		return nil, err
	}
	m.actors[a.rec.ID] = a
	m.enqueueLocked(a)
	return nil, nil
}

// Expected reports whether a job of one of some kinds works on a table or waits to. A job that
// shows as ended does not count, although its end may not be stored yet.
func (m *Manager) Expected(table ident.TableID, kinds ...string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.actors {
		if a.rec.TableID == table && slices.Contains(kinds, a.rec.Kind) && !a.hasEnded() {
			return true
		}
	}
	return false
}

// Working reports whether a job of one of some kinds runs on a table.
func (m *Manager) Working(table ident.TableID, kinds ...string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.actors {
		if a.holding && a.rec.TableID == table && slices.Contains(kinds, a.rec.Kind) {
			return true
		}
	}
	return false
}

// KillOf asks the jobs of some kinds on a table to end, and says why.
func (m *Manager) KillOf(table ident.TableID, reason string, kinds ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.actors {
		if a.rec.TableID == table && slices.Contains(kinds, a.rec.Kind) {
			a.kill(reason) // does not block
		}
	}
}

// Kill asks a job to end and returns it as it is then. by is who asks. It does
// not wait for the end.
func (m *Manager) Kill(id ident.JobID, by ident.UserID) (Record, error) {
	a, r, err := m.awaitActor(id)
	if a != nil {
		a.kill("killed by " + string(by))
		return r, nil
	}
	if err == nil {
		err = fault.New(fault.InvalidParameter, "job %s has already ended with state %s",
			id, r.State)
	}
	return r, err
}

// Get returns a job as it is now; NOT_FOUND when there is none.
func (m *Manager) Get(id ident.JobID) (Record, error) {
	m.mu.Lock()
	a := m.actors[id]
	r, ok := m.unsaved[id]
	m.mu.Unlock()
	switch {
	case a != nil:
		return a.record(), nil
	case ok:
		return r, nil
	}
	r, ok, err := m.store.Get(id)
	if err == nil && !ok {
		err = NotFound(id)
	}
	return r, err
}

// NotFound is the error about a job that is not there, or not for the caller.
func NotFound(id ident.JobID) error {
	return fault.New(fault.NotFound, "job %q does not exist; see SHOW JOBS", id)
}

// Wait returns a job when it has ended, or the error of ctx.
func (m *Manager) Wait(ctx context.Context, id ident.JobID) (Record, error) {
	m.mu.Lock()
	a, left := m.actors[id], m.left
	m.mu.Unlock()
	if a != nil {
		select {
		case <-a.ended:
		case <-left:
			return a.record(), errStoppedWaiting(id)
		case <-ctx.Done():
			return a.record(), fault.From(ctx.Err())
		}
	}
	return m.Get(id)
}

func errStoppedWaiting(id ident.JobID) error {
	return fault.New(fault.ShuttingDown,
		"the server is stopping; wait for job %s again after it restarts", id)
}

// List returns all jobs that are kept, in the order of their ids.
func (m *Manager) List() ([]Record, error) {
	m.mu.Lock()
	now := make(map[ident.JobID]*actor, len(m.actors))
	for id, a := range m.actors {
		now[id] = a
	}
	unsaved := make(map[ident.JobID]Record, len(m.unsaved))
	for id, r := range m.unsaved {
		unsaved[id] = r
	}
	m.mu.Unlock()
	var all []Record
	err := m.store.Each(func(r Record) error {
		if a := now[r.ID]; a != nil {
			r = a.record()
		} else if end, ok := unsaved[r.ID]; ok {
			r = end
		}
		all = append(all, r)
		return nil
	})
	return all, err
}

// Figures are counts of jobs since the start.
type Figures struct {
	Queued, Running, Retries              int64
	Completed, Failed, Cancelled, Skipped int64
}

// Figures returns the present counts. Queued are those that wait for a turn or
// for another attempt.
func (m *Manager) Figures() Figures {
	m.mu.Lock()
	running, all := m.running, len(m.actors)
	m.mu.Unlock()
	return Figures{
		Queued: int64(all - running), Running: int64(running), Retries: m.retries.Load(),
		Completed: m.count(Completed).Load(), Failed: m.count(Failed).Load(),
		Cancelled: m.count(Cancelled).Load(), Skipped: m.count(Skipped).Load(),
	}
}

func (m *Manager) count(s State) *atomic.Int64 {
	n, _ := m.counts.LoadOrStore(s, new(atomic.Int64))
	return n.(*atomic.Int64)
}
