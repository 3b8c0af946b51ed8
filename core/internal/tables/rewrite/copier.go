package rewrite

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// commandBytes is the size at which a command is sent.
const commandBytes = 512 << 10

// copier maintains the copy of one shard's rows, which nobody else reads or writes. Its methods
// take the primary keys of the source.
type copier struct {
	*Rewriter
	log    replica.Log
	shard  ident.ShardID
	source *ddl.Table
	target *ddl.Table
	schema *row.Schema
	reader *row.Reader
	rows   table.Table
	keyMap ident.IndexID
	mapped bool      // keys differ from those of the source, so keyMap has an entry for each row
	at     *Position // stored with each command

	place command.Place
	bytes int
	// These cover the current piece, whose view lacks what the piece has done.
	touched  map[string][]byte // keys of rows and unique entries, with the source's primary key
	numbered map[ident.UserID]uint64
}

// newCopier returns a copier, and advances at to the position that the copy has stored.
func newCopier(r *Rewriter, log replica.Log, t *ddl.Table, shard ident.ShardID, at *Position) (
	_ *copier, err error,
) {
	target := t.Rewrite.Target
	part, ok := r.DB.Partition(target.Partition(shard))
	if !ok {
		return nil, errAbandoned
	}
	c := &copier{Rewriter: r, log: log, shard: shard, source: t, target: target, at: at,
		schema: target.Schema(), rows: table.Table{Part: part}, keyMap: t.Rewrite.KeyMap,
		mapped: !sameKeys(t, target), touched: make(map[string][]byte),
		numbered: make(map[ident.UserID]uint64)}
	if c.reader, err = target.Reader(c.schema); err != nil {
		return nil, err
	}
	v := r.DB.View()
	defer v.Release()
	doc, found, err := v.Get(part, c.positionKey())
	if err != nil || !found || at.Scanned {
		return c, err
	}
	if err := json.Unmarshal(doc, at); err != nil {
		return nil, fault.Wrap(fault.Corruption, err, "read the position of a rewrite")
	}
	return c, nil
}

// sameKeys reports whether every row has the same encoded primary key in both definitions.
func sameKeys(a, b *ddl.Table) bool {
	return slices.EqualFunc(a.PrimaryKey, b.PrimaryKey, func(i, j int) bool {
		x, y := &a.Columns[i], &b.Columns[j]
		return x.ID == y.ID && y.Generated == nil && reflect.DeepEqual(x.Type, y.Type)
	})
}

// positionKey is the first key of the key map, so it is dropped with that.
func (c *copier) positionKey() []byte {
	key, _ := row.IndexSpace(c.keyMap)
	return key
}

// space returns the range that has one key for each copied row; see sourceKey.
func (c *copier) space() (lo, hi []byte) {
	if !c.mapped {
		return row.RowSpace()
	}
	lo, hi = row.IndexSpace(c.keyMap)
	return append(lo, 0), hi
}

// prefix returns the prefix of an owner's keys in space.
func (c *copier) prefix(owner ident.UserID) []byte {
	if !c.mapped {
		return row.UserPrefix(owner, 0)
	}
	return row.IndexPrefix(owner, c.keyMap, 0)
}

// sourceKey returns the row of the source that a key in space belongs to.
func (c *copier) sourceKey(key []byte) (owner ident.UserID, pk []byte, err error) {
	if !c.mapped {
		return row.SplitKey(key)
	}
	if owner, err = row.EntryUser(key); err != nil {
		return "", nil, err
	}
	return owner, key[len(c.prefix(owner)):], nil
}

func (c *copier) mapEntry(pk []byte) row.Entry {
	return row.Entry{Index: c.keyMap, Unique: true, Columns: pk}
}

// find returns the copy of a row, with its new primary key.
func (c *copier) find(v *store.View, owner ident.UserID, pk []byte) (
	newKey []byte, rec row.Record, found bool, err error,
) {
	if newKey = pk; c.mapped {
		if newKey, found, err = c.rows.Owner(v, nil, owner, c.mapEntry(pk)); err != nil || !found {
			return nil, rec, false, err
		}
	}
	rec, found, err = c.rows.Peek(v, owner, newKey)
	return newKey, rec, found, err
}

// remove removes the copy of a row with its index entries, unless current accepts its seq.
func (c *copier) remove(
	v *store.View, owner ident.UserID, pk []byte, current func(clock.Seq) bool,
) (removed bool, err error) {
	newKey, rec, found, err := c.find(v, owner, pk)
	key := row.Key(owner, newKey)
	if err != nil || !found || current(rec.Seq) || c.touched[string(key)] != nil {
		return false, err
	}
	vals := make([]value.Value, len(c.target.Columns))
	if err := c.reader.Read(rec, vals); err != nil {
		return false, err
	}
	entries, err := c.target.Entries(vals)
	if err != nil {
		return false, err
	}
	if c.mapped {
		entries = append(entries, c.mapEntry(pk))
	}
	c.touched[string(key)] = bytes.Clone(pk)
	c.place.Gone = append(c.place.Gone, key)
	for _, e := range entries {
		c.place.Gone = append(c.place.Gone, e.Key(owner, newKey))
	}
	c.place.Rows--
	return true, nil
}

// add copies a row that has no copy yet. It returns a [*Misfit] if the row is a duplicate.
func (c *copier) add(
	v *store.View, owner ident.UserID, pk []byte, seq clock.Seq, vals []value.Value,
) error {
	newKey := c.target.KeyOf(vals)
	if err := c.checkKeySize(c.target, pk, newKey); err != nil {
		return err
	}
	key := row.Key(owner, newKey)
	entries, err := c.target.Entries(vals)
	if err != nil {
		return misfit(err)
	}
	payload, err := c.schema.Encode(vals)
	if err != nil {
		return misfit(err)
	}
	if c.mapped {
		if other, err := c.claim(v, owner, pk, key, nil); err != nil {
			return err
		} else if other != nil {
			return c.duplicate(other, keyText(c.target, vals), nil)
		}
		entries = append(entries, c.mapEntry(pk))
	}
	for _, e := range entries {
		entryKey := e.Key(owner, newKey)
		if e.Unique && e.Index != c.keyMap {
			if other, err := c.claim(v, owner, pk, entryKey, &e); err != nil {
				return err
			} else if other != nil {
				x := c.target.IndexByID(e.Index)
				return c.duplicate(other, columnsText(c.target, c.target.Positions(x), vals), x)
			}
		}
		c.put(entryKey, e.Value(newKey))
	}
	c.put(key, row.AppendRecord(nil, row.Record{
		Seq: seq, Schema: c.target.Version, Codec: c.target.Codec, Payload: payload,
	}))
	c.place.Rows++
	return nil
}

// checkKeySize returns a [*Misfit] if a row's key grows, and is then beyond the limit.
func (r *Rewriter) checkKeySize(target *ddl.Table, oldKey, newKey []byte) error {
	if len(newKey) <= len(oldKey) {
		return nil
	}
	if err := keysize.Check(newKey, r.MaxKeyBytes, target); err != nil {
		return misfit(err)
	}
	return nil
}

// claim takes the key of a row or of its unique entry e. If another row has that key, it returns
// that row's primary key.
func (c *copier) claim(v *store.View, owner ident.UserID, pk, key []byte, e *row.Entry) (
	other []byte, err error,
) {
	if other := c.touched[string(key)]; other != nil {
		return other, nil
	}
	c.touched[string(key)] = bytes.Clone(pk)
	var found bool
	if e != nil {
		other, found, err = c.rows.Owner(v, nil, owner, *e)
	} else if _, found, err = v.Get(c.rows.Part, key); found {
		_, other, err = row.SplitKey(key)
	}
	if err != nil || !found || !c.mapped {
		return other, err
	}
	return c.searchKeyMap(v, owner, other)
}

// searchKeyMap returns the primary key that a copied row has in the source. It reads all of the
// owner's keys, so it is only for errors.
func (c *copier) searchKeyMap(v *store.View, owner ident.UserID, newKey []byte) ([]byte, error) {
	prefix, want := c.prefix(owner), c.mapEntry(nil).Value(newKey)
	it := v.Scan(c.rows.Part, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	defer it.Close()
	for it.Next() {
		if bytes.Equal(it.Value(), want) {
			return bytes.Clone(it.Key()[len(prefix):]), nil
		}
	}
	return nil, cmp.Or[error](it.Err(), fault.New(fault.Corruption,
		"a copied row of table %s has no source; run the statement again", c.source.FullName()))
}

func (c *copier) duplicate(other []byte, values string, x *ddl.Index) *Misfit {
	return &Misfit{Code: fault.DuplicateKey, MySQL: fault.MySQLDuplicateKey,
		Reason: DuplicateReason(c.source.KeyText(other), values, x)}
}

// nextNumber returns the next value of a new AUTO_INCREMENT column that is the primary key.
func (c *copier) nextNumber(v *store.View, owner ident.UserID) (uint64, error) {
	last, known := c.numbered[owner]
	if !known {
		pk, found, err := c.rows.LastKey(v, owner)
		if err != nil {
			return 0, err
		}
		if found {
			n, _, err := value.CutKey(pk, c.target.Columns[c.target.PrimaryKey[0]].Type.Kind)
			if err != nil {
				return 0, err
			}
			last = ddl.CountOf(n)
		}
	}
	c.numbered[owner] = max(last+1, c.target.CounterStart)
	return c.numbered[owner], nil
}

func (c *copier) put(key, val []byte) {
	c.place.Pairs = append(c.place.Pairs, command.Pair{Key: key, Value: val})
	c.bytes += len(key) + len(val)
}

func (c *copier) sendIfFull(ctx context.Context) error {
	if c.bytes < commandBytes {
		return nil
	}
	return c.send(ctx)
}

// endPiece stores the rest of a piece. Later views have all of it.
func (c *copier) endPiece(ctx context.Context) error {
	clear(c.touched)
	clear(c.numbered)
	if len(c.place.Pairs)+len(c.place.Gone) == 0 {
		return nil
	}
	return c.send(ctx)
}

// finish makes live queries with a cursor of the source start over.
func (c *copier) finish(ctx context.Context) error {
	c.put(table.BegunPair(c.at.Seq + 1))
	return c.send(ctx)
}

func (c *copier) send(ctx context.Context) error {
	position, err := json.Marshal(c.at)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode the position of a rewrite")
	}
	c.put(c.positionKey(), position)
	place := c.place
	place.Table, c.place, c.bytes = c.target.ID, command.Place{}, 0
	out, err := replica.Propose(ctx, c.log, &command.Command{
		Shard: c.shard, Clock: c.Clock.Now(), Place: &place,
	})
	return cmp.Or(err, out.Err)
}
