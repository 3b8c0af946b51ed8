// Package audit writes system.audit_log: actions on behalf of other users, changes of the schema
// and accounts, and repeated wrong passwords. Passwords, literals and the text of statements never
// enter it.
//
// Changes of the schema and of accounts are written one by one, before they
// are answered, in the system group. Acts for others are what application servers do all
// day, so they are counted: one row for each actor, user, kind of statement, table,
// outcome and address in a minute, written once a second to the shard of the user; the
// first acts of a minute for many users are stored as one document, and read as rows. A
// crash loses the last second of them; see docs/adr/0007-audit-log.md.
//
// Whoever owns a Log calls Resume first, Flush once a second, and FlushLast at the end. It is safe
// for concurrent use.
package audit

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Success is the outcome of a statement that did not fail.
const Success = "success"

// Login is the kind of an entry about logins, which are no statements: the actor is whom
// somebody tried to log in as.
const Login = "LOGIN"

// Entry is a row of the log.
type Entry struct {
	ID        string       `json:"id,omitempty"`  // begins with the time; set by the Log
	Time      time.Time    `json:"time,omitzero"` // of the first of Count
	Actor     ident.UserID `json:"actor"`
	ActingFor ident.UserID `json:"acting_for,omitempty"`
	Kind      string       `json:"kind"`             // of the statement, "CREATE USER TABLE"
	Object    string       `json:"object,omitempty"` // table, namespace or user
	Outcome   string       `json:"outcome"`          // Success or the error's code
	RequestID string       `json:"request_id,omitempty"`
	Remote    string       `json:"remote,omitempty"` // the client's address, "" when not known
	Count     int64        `json:"count,omitempty"`
	// Marked says that a group in ActingFor or Users has its mark. Releases before 0.4 wrote a
	// group's id like a user's. It is set by the Log.
	Marked bool `json:"marked,omitempty"`

	// What a document has that stands for many acts in a minute, instead of ActingFor,
	// Time and Count; see pack. No caller sets them.
	Minute int64   `json:"minute,omitempty"`
	Users  []share `json:"users,omitempty"`
	More   []Entry `json:"more,omitempty"` // acts that differ in more than the user
}

// Parts are what a Log works with. All are required, but where it is said.
type Parts struct {
	Tables *system.Tables
	Nodes  *remote.Nodes // to reach the shards that are not here
	// Deprecated: Spread is ignored, since every node runs release 0.4 or later.
	Spread func() bool
	Gen    *clock.Generator
	Now    func() time.Time
	Logger *slog.Logger
}

// Log is the audit log.
type Log struct {
	Parts
	ledgers routing.PerShard[ledger]
	put     *remote.Func[Entry, struct{}]
	newest  *remote.Func[ask, Entry]
	erases  *remote.Func[ident.UserID, int64]
	alone   bool // FlushLast has found no majority any more

	pendingPath string // set by Resume, if there is a data directory
}

// New returns a Log, which other nodes may ask, too.
func New(p Parts) *Log {
	l := &Log{Parts: p}
	l.ledgers.New = func(s ident.ShardID) *ledger { return newLedger(l, s) }
	l.put = remote.New(p.Nodes, "audit_put", l.putHere)
	l.newest = remote.New(p.Nodes, "audit_newest", l.newestHere)
	l.erases = remote.New(p.Nodes, "audit_erase", l.eraseHere)
	return l
}

// Act counts an act. It blocks only when too much waits to be written, until
// that is done. Time and Count of e are set here.
func (l *Log) Act(ctx context.Context, e Entry) {
	e.Time, e.Count = l.Now(), 1
	if g, tooMuch := l.add(e); tooMuch {
		if err := g.flush(ctx); err != nil {
			l.Logger.Error("could not write the audit log; will retry", "error", err)
		}
	}
}

// add counts an entry in the ledger of its shard.
func (l *Log) add(e Entry) (g *ledger, tooMuch bool) {
	a := act{e.Time.Unix() / 60, e.Actor, e.ActingFor, e.Kind, e.Object, e.Outcome, e.Remote}
	g = l.ledgers.Of(ident.SystemShard)
	if e.ActingFor != "" {
		g = l.ledgers.Of(l.Tables.DB.Layout().Of(e.ActingFor))
	}
	return g, g.add(a, count{first: e.Time, requestID: e.RequestID, n: e.Count})
}

// shards returns those that have entries: the system shard and the user shards.
func (l *Log) shards() []ident.ShardID {
	return slices.Insert(l.Tables.DB.Layout().Users(), 0, ident.SystemShard)
}

// Record writes one entry and returns when it is kept.
func (l *Log) Record(ctx context.Context, e Entry) error {
	e.Time, e.Count = l.Now().UTC(), 1
	e.ID = timeKey(e.Time) + l.Gen.ULID()
	w, err := catalog.KeptAudit.Put(e.ID, e, 0)
	if err != nil {
		return err
	}
	return l.Tables.Write(ctx, w)
}

// Flush writes what waits to all shards at once, and returns when it is kept. What could not be
// written waits on.
func (l *Log) Flush(ctx context.Context) error {
	shards := l.shards()
	errs := make([]error, len(shards))
	var flushes sync.WaitGroup
	for i, s := range shards {
		flushes.Go(func() { errs[i] = l.ledgers.Of(s).flush(ctx) })
	}
	flushes.Wait()
	return cmp.Or(errs...)
}

// Slowed records, and tells the logger, that a client gave too many wrong passwords.
func (l *Log) Slowed(ctx context.Context, u ident.UserID, address string, wait time.Duration) {
	l.Logger.Warn("too many failed logins; the client is temporarily locked out",
		"user", u, "address", address, "wait", wait)
	l.Act(ctx, Entry{Actor: u, Kind: Login, Outcome: string(fault.AccountLocked), Remote: address})
}
