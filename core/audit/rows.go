package audit

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// timeKey begins the key of a row, so that rows stand in the order of time.
func timeKey(t time.Time) string { return t.UTC().Format("20060102T150405.000000Z-") }

// key is the key of the row that counts a, which is the same in each flush of
// its minute.
func (a act) key() string {
	h := sha256.New()
	for _, part := range []string{
		string(a.actor), string(a.actingFor), a.kind, a.object, a.outcome, a.remote,
	} {
		h.Write([]byte(part)) // a hash never returns an error
		h.Write([]byte{0})
	}
	return timeKey(time.Unix(a.minute*60, 0)) + hex.EncodeToString(h.Sum(nil)[:16])
}

// MaxRows is how many entries Rows returns at most: the newest.
const MaxRows = 100_000

// Rows returns the newest entries as rows of system.audit_log, the oldest
// first, those among them that still waited to be written on this node. All shards have to
// answer.
func (l *Log) Rows(ctx context.Context) ([][]value.Value, error) {
	if err := l.Flush(ctx); err != nil {
		return nil, err
	}
	all := newest{at: make(map[string]int)}
	err := l.newestHere(ctx, ident.SystemShard, ask{Rows: MaxRows}, func(e Entry) error {
		all.add(&e)
		return nil
	})
	if err == nil {
		err = l.askShards(ctx, &all)
	}
	if err != nil {
		return nil, err
	}
	all.cut()
	rows := make([][]value.Value, len(all.entries))
	for i := range all.entries {
		rows[i] = all.entries[i].row()
	}
	return rows, nil
}

// askShards adds what the shards of users have. Nobody knows which of them have the newest
// entries: each is asked for its share of MaxRows, and for more while it may have some.
func (l *Log) askShards(ctx context.Context, all *newest) error {
	below := make(map[ident.ShardID]string)
	for _, s := range l.Tables.DB.Layout().Users() {
		below[s] = ""
	}
	for len(below) > 0 {
		of := ask{Rows: MaxRows/len(below) + 1, Below: below}
		given, err := l.newest.List(ctx, slices.Sorted(maps.Keys(below)), of)
		if err != nil {
			return err
		}
		for _, documents := range given {
			for i := range documents {
				all.add(&documents[i])
			}
		}
		oldest := all.cut()
		for s, documents := range given {
			n := 0
			for i := range documents {
				n += documents[i].rows()
			}
			if n < of.Rows || documents[len(documents)-1].ID < oldest {
				delete(below, s)
			} else {
				below[s] = documents[len(documents)-1].ID
			}
		}
	}
	return nil
}

// ask is what a shard is asked for: its newest documents with so many rows, or a few more.
type ask struct {
	Rows  int                      `json:"rows"`
	Below map[ident.ShardID]string `json:"below,omitempty"` // ids of the oldest that were given
}

// newestHere emits documents of a shard, the newest first.
func (l *Log) newestHere(
	ctx context.Context, s ident.ShardID, of ask, emit func(Entry) error,
) error {
	if err := l.ledgers.Of(s).flush(ctx); err != nil {
		return err
	}
	var documents []Entry
	db, rows := l.Tables.DB, 0
	v := db.View()
	err := catalog.KeptAudit.On(s).Newest(db, v, of.Below[s], func(decode func(any) error) error {
		if rows >= of.Rows {
			return errEnough
		}
		var e Entry
		if err := decode(&e); err != nil {
			return err
		}
		rows += e.rows()
		documents = append(documents, e)
		return ctx.Err()
	})
	v.Release()
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	for _, e := range documents {
		if err := emit(e); err != nil {
			return err
		}
	}
	return nil
}

var errEnough = errors.New("enough")

// newest has the newest entries of several shards.
type newest struct {
	entries []Entry
	at      map[string]int // in entries, by id
}

func (n *newest) add(document *Entry) {
	document.unpack(func(e Entry) {
		if i, ok := n.at[e.ID]; ok {
			n.entries[i].merge(e)
			return
		}
		n.at[e.ID] = len(n.entries)
		n.entries = append(n.entries, e)
	})
}

// cut leaves the newest MaxRows, the oldest first, and returns the id of the oldest; ""
// where there are fewer.
func (n *newest) cut() (oldest string) {
	slices.SortFunc(n.entries, func(a, b Entry) int { return strings.Compare(a.ID, b.ID) })
	if len(n.entries) > MaxRows {
		n.entries = slices.Clone(n.entries[len(n.entries)-MaxRows:])
	}
	clear(n.at)
	for i := range n.entries {
		n.at[n.entries[i].ID] = i
	}
	if len(n.entries) < MaxRows {
		return ""
	}
	return n.entries[0].ID
}

func (e *Entry) row() []value.Value {
	return []value.Value{
		value.NewText(e.ID), value.NewTimestamp(e.Time), value.NewText(string(e.Actor)),
		orNull(e.ActingFor.Shown()),
		value.NewText(e.Kind), orNull(e.Object), value.NewText(e.Outcome), value.NewBigInt(e.Count),
		orNull(e.RequestID), orNull(e.Remote),
	}
}

func orNull(s string) value.Value {
	if s == "" {
		return value.NullValue
	}
	return value.NewText(s)
}

// Trim removes the entries that a shard has from before a moment, in bounded pieces. It
// returns how many documents these were.
func (l *Log) Trim(ctx context.Context, s ident.ShardID, before time.Time) (
	removed int, err error,
) {
	g := l.ledgers.Of(s)
	for {
		v := g.tables.DB.View()
		writes, err := catalog.KeptAudit.On(s).Below(g.tables.DB, v, timeKey(before), flushChunk)
		v.Release()
		if err != nil || len(writes) == 0 {
			return removed, err
		}
		// Who counts could change the same rows.
		err = g.alone(ctx, func(ctx context.Context) error { return g.tables.Write(ctx, writes...) })
		if err != nil {
			return removed, err
		}
		removed += len(writes)
	}
}

// mostLooked is how many of the newest documents Logins looks at.
const mostLooked = 10_000

// Logins returns the newest entries about logins, the newest first, as this node has them.
func (l *Log) Logins() (list []Entry, err error) {
	v := l.Tables.DB.View()
	defer v.Release()
	n := 0
	err = catalog.KeptAudit.Newest(l.Tables.DB, v, "", func(decode func(any) error) error {
		if n++; n > mostLooked {
			return errEnough
		}
		var e Entry
		err := decode(&e)
		if e.Kind == Login {
			list = append(list, e)
		}
		return err
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return list, err
}
