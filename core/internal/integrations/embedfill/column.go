package embedfill

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	// editQuietTime is how long a text must be unchanged before it is embedded.
	editQuietTime = time.Second
	// streamQuietTime replaces it for a text that was appended to, since streams have pauses.
	streamQuietTime = 5 * time.Second
)

// columnKey identifies a column in a shard. The IDs change whenever all vectors become NULL.
type columnKey struct {
	table  ident.TableID
	column ident.ColumnID
	shard  ident.ShardID
}

// column is the work on one column in one shard.
//
// Invariant: every row that lacks a vector, and whose text was not refused nor its owner dropped,
// is pending or skipped, or has a change after its queue's cursor or the journal's, or lies ahead
// of a scan.
type column struct {
	*Filler
	pause
	key            columnKey
	table          *ddl.Table
	vector, source int // positions in table

	started   bool
	cursor    clock.Seq // in the journal
	idleAt    time.Time // when the shard last had nothing after the cursor
	nextOwner []byte    // the key at which the scan looks for an owner; nil after its end
	owners    map[ident.UserID]*ownerQueue

	lastStep int64        // the value of Filler.steps
	retries  []retryBatch // a pending row is in at most one
	retried  bool         // the last batch was one of them
}

// ownerQueue is the work on one owner's rows.
type ownerQueue struct {
	pause
	owner ident.UserID

	hasChanges bool
	cursor     clock.Seq // in the owner's changes, if hasChanges
	scanning   bool
	scanFrom   []byte // a primary key
	scanPause  pause  // separate, so that an unreadable segment does not hold up new rows

	pending     map[string]*pendingRow // by primary key
	skipped     skippedRows
	heldVectors int // how many of them were given a vector to hold

	// An owner may have one request with new texts running, and one retry.
	sending, retrying bool
}

// pendingRow is a row that had a text and no vector when it was last read.
type pendingRow struct {
	pk      []byte
	seq     clock.Seq
	scanned bool // it was found by a scan, so the journal may not have it

	hash   uint64 // of the text, to which the following fields apply
	length int

	due       time.Time
	payer     payer     // set before each charge
	refusedAt time.Time // when a charge last failed
	charged   bool
	batched   bool        // it is in a request or a retryBatch
	throttled bool        // a request with it was told to wait
	failures  int         // of the model
	conflicts int         // failures to write the vector
	vector    value.Value // NULL unless it could not be written yet
}

func (c *column) define(t *ddl.Table, position int) {
	c.table, c.vector, c.source = t, position, t.Column(t.Columns[position].Embed.Source)
}

func (c *column) definition() *ddl.Column { return &c.table.Columns[c.vector] }

func (c *column) hash(text string) uint64 { return maphash.String(c.seed, text) }

// rows returns the table's rows in the shard.
func (c *column) rows(v *store.View) (table.Table, error) {
	part, ok := v.Partition(c.table.Partition(c.key.shard))
	if !ok {
		return table.Table{}, fault.New(fault.TableNotFound, "table %s is gone", c.table.FullName())
	}
	return table.Table{Part: part, Cold: c.Cold}, nil
}

// unfilledRow is a stored row that has a text and no vector. It is valid while its view is.
type unfilledRow struct {
	pk     []byte
	record row.Record
	values []value.Value
	text   string
}

// decode returns the row, or nil if it needs no vector.
func (c *column) decode(pk []byte, rec row.Record) (*unfilledRow, error) {
	if rec.Deleted {
		return nil, nil
	}
	reader, err := c.snapshot.Reader(c.table, rec.Schema)
	if rec.Schema > c.table.Version {
		err = fault.New(fault.TransactionConflict, "table %s has changed", c.table.FullName())
	}
	if err != nil {
		return nil, err
	}
	rec.Payload = bytes.Clone(rec.Payload) // the values point into it
	values := make([]value.Value, len(c.table.Columns))
	if err := reader.Read(rec, values); err != nil {
		return nil, err
	}
	if !values[c.vector].IsNull() || values[c.source].IsNull() || values[c.source].Str() == "" {
		return nil, nil
	}
	return &unfilledRow{bytes.Clone(pk), rec, values, values[c.source].Str()}, nil
}

// eachUnfilled calls visit for those of an owner's rows with the given keys that need a vector.
func (c *column) eachUnfilled(ctx context.Context, v *store.View, owner ident.UserID, keys [][]byte,
	visit func(*unfilledRow),
) (err error) {
	rows, err := c.rows(v)
	if err != nil {
		return err
	}
	var live [][]byte
	for _, pk := range keys {
		if rec, found, err := rows.Peek(v, owner, pk); err != nil {
			return err
		} else if found && !rec.Deleted {
			live = append(live, pk)
		}
	}
	records := rows.RowsByKey(ctx, v, owner, live, table.Need{Rows: len(live)})
	defer func() { err = errors.Join(err, records.Close()) }()
	for records.Next() {
		r, err := c.decode(records.PK(), records.Record())
		if err != nil {
			return err
		}
		if r != nil {
			visit(r)
		}
	}
	return records.Err()
}

// track makes a row pending, or brings its entry up to date. Changes of its other columns don't
// postpone it.
func (c *column) track(q *ownerQueue, r *unfilledRow) *pendingRow {
	p, hash := q.pending[string(r.pk)], c.hash(r.text)
	if p != nil && p.hash == hash && p.length == len(r.text) {
		return p
	}
	quiet := editQuietTime
	if r.record.Run == c.table.Columns[c.source].ID ||
		p != nil && p.length < len(r.text) && c.hash(r.text[:p.length]) == p.hash {
		quiet = streamQuietTime
	}
	p = &pendingRow{pk: r.pk, seq: r.record.Seq, hash: hash, length: len(r.text),
		due: r.record.Seq.Time().Add(quiet)}
	q.pending[string(r.pk)] = p
	return p
}

// reload reads pending rows again, and calls visit for those whose text is unchanged or quiet. It
// forgets those that need no vector any more.
func (c *column) reload(ctx context.Context, v *store.View, q *ownerQueue, keys [][]byte,
	visit func(*pendingRow, *unfilledRow),
) error {
	unfilled := make(map[string]bool, len(keys))
	err := c.eachUnfilled(ctx, v, q.owner, keys, func(r *unfilledRow) {
		unfilled[string(r.pk)] = true
		if p := c.track(q, r); !c.now().Before(p.due) {
			visit(p, r)
		}
	})
	for _, pk := range keys {
		if err == nil && !unfilled[string(pk)] {
			delete(q.pending, string(pk))
		}
	}
	return err
}
