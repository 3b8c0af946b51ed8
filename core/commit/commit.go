// Package commit takes planned writes through the log, and handles conflicts, transactions and
// retried requests. For that it records what requests are answered with that their senders may
// repeat.
//
// It plans nothing: core/exec has a statement planned again where that is called for.
package commit

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Parts are what a Writer works with.
type Parts struct {
	*system.Tables
	Machine *apply.Machine // for the shards' own partitions only
	Catalog *catalog.Catalog
	Cold    table.Cold // reads the cold rows of tables; nil where there are none
	// MemberRole returns what a user may do in a group, "" for who is no member.
	MemberRole func(v *store.View, g ident.GroupID, user ident.UserID) (ident.MemberRole, error)
	// Limits are those of users and groups; nil for none. Quotas.Rows takes precedence.
	Limits *limit.Keeper
	// Quotas are charged for the writes.
	Quotas quota.Ledgers
	// Settler is told of rows whose appended text is not indexed yet. It may be nil.
	Settler *fulltext.Settler
	// Deprecated: ChecksAppends is ignored, since every node runs release 0.4 or later.
	ChecksAppends func() bool
	// Remote reaches the shards of other nodes. It may be nil.
	Remote *remoteshard.Shards
	// InCluster is set if other nodes may propose commands too.
	InCluster bool
	// NeedsWriter reports whether to record who changes an owner's rows of a table. It may be nil.
	NeedsWriter func(*ddl.Table, ident.UserID) bool
	// NeedsPayer is NeedsWriter for Statement.Payer.
	NeedsPayer func(*ddl.Table, ident.UserID) bool
}

// Writer takes writes through the log. It is safe for concurrent use.
type Writer struct {
	Parts
	turns     turns
	changing  sync.Map // of request ids: a channel that is closed when the change has ended
	conflicts atomic.Int64
	took      histogram.Durations // of writes in the log
}

// New returns a Writer.
func New(p Parts) *Writer {
	if p.Quotas.Rows == nil {
		p.Quotas.Rows = p.Limits.Ledger()
	}
	return &Writer{Parts: p}
}

// log returns the log for the commands that were planned on a view.
func (w *Writer) log(v *store.View) replica.Log { return w.Remote.Log(v, w.Log) }

// cold returns the reader of a view's cold rows.
func (w *Writer) cold(v *store.View) table.Cold { return remoteshard.Cold(v, w.Cold) }

// Conflicts tells how often others were faster.
func (w *Writer) Conflicts() int64 { return w.conflicts.Load() }

// Took tells how long the log took for the writes of statements.
func (w *Writer) Took() histogram.Counts { return w.took.Counts() }

// Statement is one statement's planned writes.
type Statement struct {
	View    *store.View // that they were planned on
	Planned *result.Result
	Request *Request     // nil when its sender does not repeat it
	Owner   ident.UserID // on whose shard the request is recorded when nothing is written
	// User is who is acted for, "" for nobody: the server itself, a dba or a service, who may
	// change all rows of a group.
	User ident.UserID
	// Writer is the user whose request it is, "" for none; see [WriterAt].
	Writer ident.UserID
	// Payer has caused the request, and is "" if that need not be recorded; see [PayerAt].
	Payer ident.UserID
	Turn  *Turn
	// Origin is what labels and the history of tables record about the writes. It may be nil.
	Origin *row.Origin
	// Reads must be unchanged when the writes are applied. It may be nil.
	Reads *readset.Set
	// OwnReads are like Reads, unless the statement is slow; see Turn.BeginAttempt. It may be nil.
	OwnReads *readset.Own
	// Files are stored with the rows, where these refer to them.
	Files []NewFile
	// Stores says that core/files stores a file, and Beside is what it writes with the rows.
	Stores bool
	// RecordsInsertID keeps the result of LAST_INSERT_ID() for a repeated request.
	RecordsInsertID bool
	Beside          []command.Write
	// Before is called with the writes when they are about to be proposed. undo takes back
	// what it did when they are not written. nil for nothing.
	Before func(ctx context.Context, writes []writeset.Write) (undo func(), err error)
}

// Outcome is what became of a Statement.
type Outcome uint8

// The outcomes. After all but the first two the statement is to be planned again.
const (
	Written   Outcome = iota
	Repeated          // an earlier copy of the request was written
	Contested         // others write the same rows; see Turn.Wait
	Outdated          // a table has changed since it was planned
	Misjudged         // the plan assumed what is not so
)

// Write proposes the writes of a statement, all on one shard. The Answer is that of Written and
// Repeated.
func (w *Writer) Write(ctx context.Context, st *Statement) (Outcome, Answer, error) {
	var writes []writeset.Write
	if st.Planned.Writes != nil {
		st.attribute()
		writes = st.Planned.Writes.Writes()
	}
	if len(writes) == 0 && st.Request == nil {
		return Written, answerOf(st.Planned, 0, 0), nil
	}
	st.Turn.endPlanning(st.OwnReads)
	if st.Turn.lacks(w.turns.queued(writes)) {
		return Contested, Answer{}, nil
	}
	st.Turn.yieldToReaders(ctx, writes)
	checks, err := w.authorize(ctx, st, nil)
	if err != nil {
		return 0, Answer{}, err
	}
	c, err := w.command(st, writes)
	if err != nil {
		return 0, Answer{}, err
	}
	err = w.membership(st, func(_ ident.ShardID, c command.Write) { checks = append(checks, c) })
	if err != nil {
		return 0, Answer{}, err
	}
	notes, err := w.files(ctx, st, nil)
	if err != nil {
		return 0, Answer{}, err
	}
	files, stored, err := w.store(st)
	if err != nil {
		return 0, Answer{}, err
	}
	c.Writes = append(c.Writes, slices.Concat(checks, notes, stored, st.Beside,
		w.keyWrites(writes, c.Shard))...)
	if err := w.noteLabels(ctx, st.View, append(slices.Clip(writes), files...), c); err != nil {
		return 0, Answer{}, err
	}
	if request := st.Request.withCause(w.causeOf(st)); request != nil {
		id, err := insertIDOf(st)
		if err != nil {
			return 0, Answer{}, err
		}
		recorded, err := record(st.Planned, c.Shard, min(len(writes), 1)*changes(c.Writes),
			request.origin(c), id, st.Files...)
		if err != nil {
			return 0, Answer{}, err
		}
		c.Request = request.with(recorded)
	}
	var reads readset.Set
	if len(writes) > 0 {
		if err := w.dateReads(ctx, &reads, st.View, st.Reads); err != nil {
			return 0, Answer{}, err
		}
		if err := w.addOwnReads(ctx, &reads, st, writes, c); err != nil {
			return 0, Answer{}, err
		}
		if err := w.addLease(ctx, &reads, st.View); err != nil {
			return 0, Answer{}, err
		}
	}
	charged, err := w.charge(ctx, st.View, writes, files)
	if err != nil {
		return 0, Answer{}, err
	}
	undo := func() {}
	if st.Before != nil && len(writes) > 0 {
		if undo, err = st.Before(ctx, writes); err != nil {
			charged.cancel()
			return 0, Answer{}, err
		}
	}
	began := time.Now()
	c, out, err := w.propose(ctx, w.log(st.View), c, &reads)
	took := time.Since(began)
	w.took.Observe(took)
	st.Turn.endProposal(took)
	charged.settle(err, out)
	if err != nil || out.Err != nil || out.Repeat || out.Stale {
		undo()
	}
	if err != nil {
		return 0, Answer{}, err
	}
	return w.judge(st, c, len(writes), out)
}

// propose proposes a command with the conditions for dated reads. It returns the command that was
// refused, which may be one that only validates, or else c.
func (w *Writer) propose(
	ctx context.Context, log replica.Log, c *command.Command, reads *readset.Set,
) (*command.Command, apply.Outcome, error) {
	if len(reads.All()) == 0 {
		out, err := replica.Propose(ctx, log, c)
		return c, out, err
	}
	cs := w.withReads([]*command.Command{c}, reads)
	outs, err := replica.ProposeAll(ctx, log, cs)
	if err != nil {
		return c, apply.Outcome{}, err
	}
	i := max(slices.IndexFunc(outs, isRefused), 0)
	return cs[i], outs[i], nil
}

// judge says what the outcome of a command means for its statement, which has so many writes.
func (w *Writer) judge(st *Statement, c *command.Command, writes int, out apply.Outcome) (
	Outcome, Answer, error,
) {
	planned := st.Planned
	switch {
	case out.Repeat:
		a, err := earlier(c.Shard, out).Answer()
		return Repeated, a, err
	case out.Locked, store.IsMoved(out.Err): // Locked for as long as it was to wait
		return 0, Answer{}, out.Err
	case out.Stale:
		w.conflicts.Add(1)
		return Outdated, Answer{}, nil
	case out.Reread:
		return Misjudged, Answer{}, nil
	case fault.Is(out.Err, fault.TransactionConflict) && failedRead(c, out) != nil:
		w.conflicts.Add(1)
		read := failedRead(c, out)
		st.Turn.attempts.metRival = read.Op == command.Unread
		st.Turn.lostRead(read.Table, read.User)
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.DuplicateKey) && len(st.OwnReads.Reads()) > 0:
		// The plan has looked the key up, and may compute another one from newer rows.
		w.conflicts.Add(1)
		read := st.OwnReads.Reads()[0]
		st.Turn.lostRead(read.Table, read.Owner)
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.TransactionConflict),
		out.Err != nil && out.Refused >= writes && writes > 0,
		planned.Resolves && fault.Is(out.Err, fault.DuplicateKey):
		w.conflicts.Add(1)
		st.Turn.wants(contested(out, c.Writes))
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.DuplicateKey) && planned.Assumed:
		return Misjudged, Answer{}, nil
	case out.Err != nil:
		return 0, Answer{}, w.refusal(out)
	case writes == 0:
		return Written, answerOf(planned, 0, 0), nil
	}
	if planned.Returned != nil {
		planned.Returned.Fill(out.Seq - clock.Seq(changes(c.Writes)-1))
	}
	return Written, answerOf(planned, c.Shard, out.Seq), nil
}

// changes counts the writes that change their rows, each of which has a seq.
func changes(writes []command.Write) (n int) {
	for i := range writes {
		if command.ChangesRow(writes[i].Op) {
			n++
		}
	}
	return n
}

// command turns planned writes into a command for the one shard they are on.
func (w *Writer) command(st *Statement, writes []writeset.Write) (*command.Command, error) {
	c := &command.Command{Clock: w.Clock.Now(), Writes: system.Planned(writes)}
	layout, owners := w.DB.Layout(), make(ownerSeqs)
	for i := range writes {
		shard := writes[i].Table.ShardIn(layout, writes[i].User)
		if i > 0 && shard != c.Shard {
			return nil, fault.New(fault.CrossShardTransaction,
				"the statement writes rows in several shards; run it between BEGIN and COMMIT, or "+
					"write one owner's rows at a time")
		}
		c.Shard, c.Writes[i].Origin = shard, storedOrigin(&writes[i])
		if err := w.noteOwner(owners, st.View, &writes[i]); err != nil {
			return nil, err
		}
	}
	if err := w.indexWrites(st.View, writes, c.Writes); err != nil {
		return nil, err
	}
	for i := range writes {
		if err := w.shortenToAppend(st.View, &writes[i], &c.Writes[i]); err != nil {
			return nil, err
		}
	}
	if len(writes) == 0 { // only the request is recorded
		c.Shard = layout.Of(st.Owner)
	}
	requireOwners(owners, layout, c)
	return c, nil
}

// contested returns the row at which another statement was faster.
func contested(out apply.Outcome, writes []command.Write) rowID {
	w := &writes[out.Refused]
	if v := out.Violated; v != nil {
		return rowID{v.Table, w.User, string(v.Owner)}
	}
	return rowID{w.Table, w.User, string(w.PK)}
}
