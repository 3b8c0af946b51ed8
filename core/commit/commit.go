// Package commit turns planned writes into commands, proposes them to the log, and interprets
// the outcome. It buffers the writes of transactions, queues statements that contend for a
// row, and stores each request's result with its writes, so that a retry is not applied twice.
//
// It neither plans nor retries statements: it returns an [Outcome], and core/exec plans
// again. It starts no goroutines. core/route/write.go describes the whole path of a write.
package commit

import (
	"cmp"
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

// Parts are the dependencies of a Writer.
type Parts struct {
	*system.Tables
	Machine *apply.Machine // locates each shard's state, such as its request records
	Catalog *catalog.Catalog
	Cold    table.Cold // reads the cold rows of tables; nil where there are none
	// MemberRole returns a user's role in a group, or "" if the user is not a member.
	MemberRole func(v *store.View, g ident.GroupID, user ident.UserID) (ident.MemberRole, error)
	// Limits supplies the row quotas if Quotas.Rows is nil. It may be nil.
	Limits *limit.Keeper
	// Quotas are charged for the writes.
	Quotas quota.Ledgers
	// Settler indexes appended text in the background, and is notified of appends. It may be nil.
	Settler *fulltext.Settler
	// Deprecated: ChecksAppends is ignored, since every node runs release 0.4 or later.
	ChecksAppends func() bool
	// Remote reaches the shards of other nodes. It may be nil.
	Remote *remoteshard.Shards
	// InCluster is set if other nodes may propose commands too.
	InCluster bool
	// NeedsWriter, if set, reports whether a change to an owner's rows must record who made it.
	NeedsWriter func(*ddl.Table, ident.UserID) bool
	// NeedsPayer, if set, reports whether a change to an owner's rows must record Statement.Payer.
	NeedsPayer func(*ddl.Table, ident.UserID) bool
}

// Writer commits planned writes by proposing them to the log. It is safe for concurrent use.
type Writer struct {
	Parts
	turns          rowQueues
	runningChanges sync.Map // request id -> channel that is closed when its schema change ends
	conflicts      atomic.Int64
	logTimes       histogram.Durations // how long each proposal waited for the log
}

// New returns a Writer.
func New(p Parts) *Writer {
	if p.Quotas.Rows == nil {
		p.Quotas.Rows = p.Limits.Ledger()
	}
	return &Writer{Parts: p}
}

// log returns the log to which to propose the commands that were planned on v.
func (w *Writer) log(v *store.View) replica.Log { return w.Remote.Log(v, w.Log) }

// cold returns the reader for the cold rows of a view, whose shards may be on other nodes.
func (w *Writer) cold(v *store.View) table.Cold { return remoteshard.Cold(v, w.Cold) }

// Conflicts returns how many commits have failed because of a concurrent write or schema change.
func (w *Writer) Conflicts() int64 { return w.conflicts.Load() }

// Took returns a histogram of the time from proposing a write to receiving its outcome.
func (w *Writer) Took() histogram.Counts { return w.logTimes.Counts() }

// Statement is one statement's planned writes, with everything else that their commit needs.
type Statement struct {
	View    *store.View // the snapshot on which the writes were planned
	Planned *result.Result
	Request *Request     // identifies the statement for retries; nil without a request id
	Owner   ident.UserID // the user whose shard records the request if nothing is written
	// User is the acting user, whose role in a group limits the writes to its rows. It is
	// "" for the server itself, a dba or a service, which may change all of a group's rows.
	User ident.UserID
	// Writer is the user who sent the request, or "" if no user did; see [WriterAt].
	Writer ident.UserID
	// Payer is the user who pays for model calls that the writes trigger, or ""; see [PayerAt].
	Payer ident.UserID
	// Turn holds the statement's positions in the queues for contended rows. Writer.Add ignores it.
	Turn *Turn
	// Origin is the author and label that a table's history stores with the writes. It may be nil.
	Origin *row.Origin
	// Reads are the key ranges that policies and procedures have read. The writes
	// are refused if any has changed by the time they are applied. It may be nil.
	Reads *readset.Set
	// OwnReads are the key ranges that the statement itself has read. They are validated
	// like Reads, unless the statement is slow; see slow_reads.go. It may be nil.
	OwnReads *readset.Own
	// Files are uploads that are committed together with the rows that refer to them.
	Files []NewFile
	// Stores lets the statement set the columns of a files table that only the server may write.
	Stores bool
	// RecordsInsertID saves the value of LAST_INSERT_ID() with the result, for a retry.
	RecordsInsertID bool
	// Beside are extra writes for the same commit, such as file metadata or a flow's checkpoint.
	Beside []command.Write
	// Before, if not nil, is called just before the writes are proposed. undo is called
	// if the proposal fails or is refused, or if the request turns out to be a retry.
	Before func(ctx context.Context, writes []writeset.Write) (undo func(), err error)
}

// Outcome is the result of one attempt to commit a Statement. It is valid only without an error.
type Outcome uint8

// The outcomes. After Contested, Outdated or Misjudged nothing was written: the caller plans again.
const (
	Written   Outcome = iota
	Repeated          // an earlier attempt with this request id was committed
	Contested         // other statements write the same rows; call Turn.Wait first
	Outdated          // a table's schema has changed since the plan was made
	Misjudged         // the plan skipped the lookup of a row, and must now make it
)

// Write proposes the writes of a statement, which must all be on one shard, and
// waits for the outcome. The Answer is valid only for Written and Repeated. If
// the log returns an error, such as a timeout, the writes may still be applied.
func (w *Writer) Write(ctx context.Context, st *Statement) (Outcome, Answer, error) {
	var writes []writeset.Write
	if st.Planned.Writes != nil {
		st.setOrigins()
		writes = st.Planned.Writes.Writes()
	}
	if len(writes) == 0 && st.Request == nil {
		return Written, answerOf(st.Planned, 0, 0), nil
	}
	st.Turn.endPlanning(st.OwnReads)
	if st.Turn.wantMissing(w.turns.queuedRows(writes)) {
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
	err = w.checkMembership(st, func(_ ident.ShardID, c command.Write) { checks = append(checks, c) })
	if err != nil {
		return 0, Answer{}, err
	}
	notes, err := w.fileWrites(ctx, st, nil)
	if err != nil {
		return 0, Answer{}, err
	}
	files, stored, err := w.newFileWrites(st)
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
		recorded, err := encodeResult(st.Planned, c.Shard, min(len(writes), 1)*countChanges(c.Writes),
			request.flowOrigin(c), id, st.Files...)
		if err != nil {
			return 0, Answer{}, err
		}
		c.Request = request.withResult(recorded)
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
	w.logTimes.Observe(took)
	st.Turn.endProposal(took)
	charged.settle(err, out)
	if err != nil || out.Err != nil || out.Repeat || out.Stale {
		undo()
	}
	if err != nil {
		return 0, Answer{}, err
	}
	return w.statementOutcome(st, c, len(writes), out)
}

// propose proposes c together with the conditions that validate reads. Reads on other shards
// need additional commands, so it returns the command that was refused, or c if none was.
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

// statementOutcome translates the outcome of a command into that of its statement. c.Writes begins
// with the statement's rows, whose number is writes; the rest are conditions and bookkeeping.
func (w *Writer) statementOutcome(
	st *Statement, c *command.Command, writes int, out apply.Outcome,
) (Outcome, Answer, error) {
	planned := st.Planned
	switch {
	case out.Repeat:
		a, err := earlier(c.Shard, out).Answer()
		return Repeated, a, err
	case out.Locked, store.IsMoved(out.Err):
		// The log has already retried a locked command, and a moved owner is on another shard.
		return 0, Answer{}, out.Err
	case out.Stale:
		w.conflicts.Add(1)
		return Outdated, Answer{}, nil
	case out.Reread:
		return Misjudged, Answer{}, nil
	case fault.Is(out.Err, fault.TransactionConflict) && failedRead(c, out) != nil:
		w.conflicts.Add(1)
		read := failedRead(c, out)
		st.Turn.attempts.hasRival = read.Op == command.Unread
		st.Turn.lostRead(read.Table, read.User)
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.DuplicateKey) && len(st.OwnReads.Reads()) > 0:
		// The duplicate key may be computed from outdated reads, as in MAX(id) + 1, so plan again.
		w.conflicts.Add(1)
		read := st.OwnReads.Reads()[0]
		st.Turn.lostRead(read.Table, read.Owner)
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.TransactionConflict),
		out.Err != nil && out.Refused >= writes && writes > 0,
		planned.Resolves && fault.Is(out.Err, fault.DuplicateKey):
		w.conflicts.Add(1)
		st.Turn.setWanted(conflictingRow(out, c.Writes))
		return Contested, Answer{}, nil
	case fault.Is(out.Err, fault.DuplicateKey) && planned.Assumed:
		return Misjudged, Answer{}, nil
	case out.Err != nil:
		return 0, Answer{}, w.refusalError(out)
	case writes == 0:
		return Written, answerOf(planned, 0, 0), nil
	}
	if planned.Returned != nil {
		planned.Returned.Fill(out.Seq - clock.Seq(countChanges(c.Writes)-1))
	}
	return Written, answerOf(planned, c.Shard, out.Seq), nil
}

// countChanges returns the number of writes that change a row. Each of them consumes one seq.
func countChanges(writes []command.Write) (n int) {
	for i := range writes {
		if command.ChangesRow(writes[i].Op) {
			n++
		}
	}
	return n
}

// command builds the command for planned writes. It fails if they span several shards.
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
	if len(writes) == 0 { // with no rows to write, the command only records the request
		c.Shard = layout.Of(st.Owner)
	}
	requireOwners(owners, layout, c)
	return c, nil
}

// conflictingRow returns the row on which a refused command conflicted with another write.
func conflictingRow(out apply.Outcome, writes []command.Write) rowID {
	w := &writes[out.Refused]
	if v := out.Violated; v != nil {
		return rowID{v.Table, cmp.Or(v.User, w.User), string(v.Owner)}
	}
	return rowID{w.Table, w.User, string(w.PK)}
}
