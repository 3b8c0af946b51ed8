package live

import (
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// systemColumns is the number of values that follow a table's own columns in the
// rows that a predicate.Query reads: _seq, _updated and _deleted.
const systemColumns = 3

// errSchemaChanged stops a read because a row was written with a newer schema
// than the query was compiled for.
var errSchemaChanged = errors.New("live: the schema of the table has changed")

// decodeRow decodes r, reusing dst's memory. The result has the owner's id, the
// table's columns and the system columns. Use queryRow to pass it to a query.
func decodeRow(
	dst []value.Value, source Source, t *ddl.Table, owner ident.UserID, r row.Record,
) ([]value.Value, error) {
	if t.Bare != nil {
		t = t.Bare
	}
	reader, err := source.Reader(t, r.Schema)
	if err != nil && r.Schema > t.Version {
		return nil, errSchemaChanged
	} else if err != nil {
		return nil, err
	}
	n := len(t.Columns) + 1
	if cap(dst) < n+systemColumns {
		dst = make([]value.Value, 0, n+systemColumns)
	}
	dst = dst[:n]
	dst[0] = value.NewText(owner.Shown())
	if err := reader.Read(r, dst[1:]); err != nil {
		return nil, err
	}
	return append(dst,
		value.NewBigInt(int64(r.Seq)),
		value.NewTimestamp(r.Seq.Time()),
		value.NewBool(r.Deleted)), nil
}

// queryRow returns the part of a row from decodeRow that queries over t read. The leading owner id
// is included only if t spans all of a user's groups (ns.groups.t).
func queryRow(t *ddl.Table, decoded []value.Value) []value.Value {
	if t.Bare == nil && len(decoded) > 0 {
		return decoded[1:]
	}
	return decoded
}

// images holds a row before and after a change. They are decoded on demand, once per schema
// version, and the buffers are reused for the next change. It is not safe for concurrent use.
type images struct {
	source   Source
	work     *workspace // is charged for the memory of decoding; nil within Hub.Publish
	owner    ident.UserID
	seq      clock.Seq
	old, new *row.Record
	pk       []byte
	expired  bool             // old is an expired row of a STREAM table
	table    *ddl.Table       // the definition used for decoding; nil until load
	decoded  [2][]value.Value // old and new, as decodeRow returns them
	before   []value.Value
	after    []value.Value

	projected [2][]value.Value // buffers for one query's projection of before and after
	shared    sharedEvents
}

func (im *images) set(seq clock.Seq, old, new *row.Record) {
	im.seq, im.old, im.new, im.table = seq, old, new, nil
	im.pk, im.expired = nil, false
	im.shared = sharedEvents{events: im.shared.events[:0]}
}

func (im *images) load(t *ddl.Table) (err error) {
	if im.table == nil || im.table.ID != t.ID || im.table.Version != t.Version {
		if err := im.work.chargeRows(im.old, im.new); err != nil {
			return err
		}
		for i, rec := range [...]*row.Record{im.old, im.new} {
			if rec == nil {
				continue
			}
			im.decoded[i], err = decodeRow(im.decoded[i], im.source, t, im.owner, *rec)
			if err != nil {
				return err
			}
		}
		im.table = t
	}
	im.before, im.after = queryRow(t, im.decoded[0]), queryRow(t, im.decoded[1])
	return nil
}

func (im *images) loadChange(changes *table.Changes, t *ddl.Table) error {
	before, after, err := changes.Images()
	if err != nil {
		return err
	}
	im.set(changes.Entry().Seq, unlessDeleted(before), unlessDeleted(after))
	return im.load(t)
}

// eventBuilder turns the changes of whole commits into the events of one query.
// It holds back the latest event until the next one or the end of the commit,
// because only then is it known whether to mark it Commit.
type eventBuilder struct {
	query        *predicate.Query
	needsRowKeys bool // set Event.id to the primary key, to track the subscriber's rows
	held         *Event
}

// add builds the event for the change in im. It appends the previous event to out, and delays the
// new one, which may need the Commit mark. If last is true, the commit ends and both are appended.
func (c *eventBuilder) add(out []*Event, im *images, last bool) ([]*Event, error) {
	e, err := eventOf(c.query, im)
	if err != nil {
		return out, err
	}
	if e != nil && e.Type == Update && im.respellsKey(c.query) {
		var removal *Event
		if removal, e, err = splitUpdate(c.query, im, e); err != nil {
			return out, err
		}
		out = c.hold(out, im, removal)
	}
	if e != nil {
		out = c.hold(out, im, e)
	}
	if last {
		out = c.flush(out)
	}
	return out, nil
}

func (c *eventBuilder) hold(out []*Event, im *images, e *Event) []*Event {
	if c.needsRowKeys && e.id == "" {
		e.setID(im.pk)
	}
	if c.held != nil {
		out = append(out, c.held)
	}
	c.held = e
	return out
}

// flush ends a commit: it sets Commit on the last event, which add delayed, and appends it to out.
func (c *eventBuilder) flush(out []*Event) []*Event {
	if c.held == nil {
		return out
	}
	c.held.Commit = true
	out = append(out, c.held)
	c.held = nil
	return out
}

// eventOf returns the event that the change in im causes for q. It returns nil if
// the row matches neither before nor after, or if no projected column changed.
func eventOf(q *predicate.Query, im *images) (*Event, error) {
	was, is, err := im.matches(q)
	if err != nil || !was && !is {
		return nil, err
	}
	old, now := im.projected[0][:0], im.projected[1][:0]
	if was {
		if old, err = q.Project(old, im.before); err != nil {
			return nil, err
		}
	}
	if is {
		if now, err = q.Project(now, im.after); err != nil {
			return nil, err
		}
	}
	im.projected = [2][]value.Value{old, now}
	return im.shared.eventFor(projectedChange{q, was, is, old, now}, im), nil
}

// newEvent builds the event for a change, or returns nil if no projected column
// changed. It retains p.now.
func newEvent(p projectedChange, im *images) *Event {
	q, was, is, old, now := p.query, p.was, p.is, p.old, p.now
	e := &Event{Seq: im.seq, rowSeq: im.seq, Columns: q.Columns}
	if q.Table.TTL > 0 && im.old != nil {
		e.oldSeq = im.old.Seq
	}
	if is {
		e.Rows = [][]value.Value{now}
	}
	switch {
	case is && !was:
		e.Type = Insert
		if im.old != nil && !im.expired {
			e.Reason = Enter
		}
	case was && !is:
		e.Type = Delete
		if im.new != nil {
			e.Reason = Leave
		}
		e.setOld(q, im.before, old, nil)
	default:
		if e.unchanged = slices.Equal(old, now); e.unchanged && !im.oldMayHaveExpired(q.Table.TTL) {
			return nil
		}
		e.Type = Update
		if q.Whole || !e.setAppend(q, im, old, now) {
			e.setOld(q, im.before, old, now)
		}
	}
	e.detach(im)
	e.measure()
	return e
}

// detach copies e's strings if they would otherwise keep a much larger stored row in memory.
func (e *Event) detach(im *images) {
	for _, r := range e.Rows {
		detachFrom(im.new, r)
	}
	for _, r := range e.Old {
		detachFrom(im.old, r)
	}
}

// oldMayHaveExpired reports whether the old row of a STREAM table has expired or
// will within a second. A recent subscriber's snapshot may then lack the row.
func (im *images) oldMayHaveExpired(ttl time.Duration) bool {
	return im.old.Seq < clock.ExpiredBelow(im.seq.Time().Add(time.Second), ttl)
}

func (im *images) matches(q *predicate.Query) (was, is bool, err error) {
	if err = im.load(q.Table); err == nil {
		was, err = matches(q, im.old, im.before)
	}
	if err == nil {
		is, err = matches(q, im.new, im.after)
	}
	return was, is, err
}

func matches(q *predicate.Query, r *row.Record, vals []value.Value) (bool, error) {
	if r == nil {
		return false, nil
	}
	return q.Match(vals)
}

// project returns the projection of vals, which were decoded from rec. The caller may retain it.
func project(q *predicate.Query, rec *row.Record, vals []value.Value) ([]value.Value, error) {
	projected, err := q.Project(make([]value.Value, 0, len(q.Columns)), vals)
	detachFrom(rec, projected)
	return projected, err
}

// setOld sets e.Old to the primary key and the previous values of the projected columns that
// changed. It includes all projected columns if now is nil, or if the query uses a key column's
// name for another value. full is the whole old row; old and now are the projected rows.
func (e *Event) setOld(q *predicate.Query, full, old, now []value.Value) {
	t := q.Table
	columns := make([]result.Column, 0, len(t.PrimaryKey)+len(old))
	vals := make([]value.Value, 0, cap(columns))
	for _, k := range t.PrimaryKey {
		if c, ok := keyColumn(q, k); ok {
			columns, vals = append(columns, c), append(vals, full[k])
		}
	}
	whole := now == nil || len(columns) < len(t.PrimaryKey)
	for i := range old {
		if !whole && old[i] == now[i] || isKeyColumn(q, &q.Columns[i]) {
			continue
		}
		columns = append(columns, q.Columns[i])
		vals = append(vals, old[i])
	}
	e.OldColumns, e.Old = columns, [][]value.Value{vals}
}

// keyColumn describes the primary key column at a position of the table, as
// events show it. ok is false if the query uses its name for another value.
func keyColumn(q *predicate.Query, position int) (_ result.Column, ok bool) {
	c := &q.Table.Columns[position]
	return result.Column{Name: c.Shown(), Kind: c.Type.Kind, Key: true, NotNull: true},
		!slices.Contains(q.Shadowed, position)
}

// isKeyColumn reports whether a projected column is a primary key column under its own name.
func isKeyColumn(q *predicate.Query, c *result.Column) bool {
	i := -1
	if c.Key {
		i = q.Table.Column(c.Name)
	}
	return i >= 0 && q.Table.IsKey(i) && !slices.Contains(q.Shadowed, i)
}

// eventOverhead is the memory of an Event apart from its values.
const eventOverhead = 256

func (e *Event) measure() {
	e.size = eventOverhead + e.nameBytes()
	for _, rows := range [2][][]value.Value{e.Rows, e.Old} {
		for _, r := range rows {
			e.size += rowSize(r)
		}
	}
	if e.Append != nil {
		e.size += len(e.Append.Text)
	}
}

// nameBytes returns the size of the column names, which the event's encoding repeats.
func (e *Event) nameBytes() (n int) {
	for _, columns := range [2][]result.Column{e.Columns, e.OldColumns} {
		for i := range columns {
			n += len(columns[i].Name)
		}
	}
	return n
}

// setID sets e.id to a primary key and adds it to e.size. Call it after measure,
// which resets the size.
func (e *Event) setID(pk []byte) { e.id, e.size = string(pk), e.size+len(pk) }

func (e *Event) memorySize() int {
	if e == nil {
		return 0
	}
	return e.size
}

func rowSize(r []value.Value) int {
	n := 0
	for i := range r {
		n += r[i].Size()
	}
	return n
}
