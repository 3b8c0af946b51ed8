package redact

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A command is sent at the first of these bounds.
const (
	commandKeys  = 500
	commandBytes = 512 << 10
)

// Writer changes the keys of a table's partition through the log, in commands of bounded size. Its
// methods copy their arguments. Changes between two calls of Flush may apply in any order.
type Writer struct {
	Log   replica.Log
	Clock *clock.Clock
	Shard ident.ShardID
	Table ident.TableID

	forget []command.Forgotten
	pairs  []command.Pair
	bytes  int
}

// Replace replaces the record under a key, unless it has been changed, flushed or trimmed.
func (w *Writer) Replace(ctx context.Context, key []byte, rec row.Record) error {
	w.forget = append(w.forget,
		command.Forgotten{Table: w.Table, Key: bytes.Clone(key), Record: row.AppendRecord(nil, rec)})
	return w.added(ctx, len(key)+len(rec.Payload))
}

// ReplaceAuthor replaces the author of the change under a key and removes its label, unless the
// change has been trimmed.
func (w *Writer) ReplaceAuthor(
	ctx context.Context, key []byte, author ident.UserID, kind row.OriginKind,
) error {
	origin := row.AppendOrigin(nil, &row.Origin{Author: author, Kind: kind})
	w.forget = append(w.forget,
		command.Forgotten{Table: w.Table, Key: bytes.Clone(key), Record: origin})
	return w.added(ctx, len(key)+len(origin))
}

// Delete removes a key, which must not be that of a live row.
func (w *Writer) Delete(ctx context.Context, key []byte) error {
	w.forget = append(w.forget, command.Forgotten{Table: w.Table, Key: bytes.Clone(key)})
	return w.added(ctx, len(key))
}

// Put writes a key without a precondition, so it must be one that no statement writes.
func (w *Writer) Put(ctx context.Context, key, val []byte) error {
	w.pairs = append(w.pairs, command.Pair{Key: bytes.Clone(key), Value: bytes.Clone(val)})
	return w.added(ctx, len(key)+len(val))
}

func (w *Writer) added(ctx context.Context, size int) error {
	if w.bytes += size; w.bytes < commandBytes && len(w.forget)+len(w.pairs) < commandKeys {
		return nil
	}
	return w.Flush(ctx)
}

// Flush returns once all changes are applied.
func (w *Writer) Flush(ctx context.Context) (err error) {
	if len(w.pairs) > 0 {
		err = w.propose(ctx, &command.Command{Place: &command.Place{Table: w.Table, Pairs: w.pairs}})
	}
	if err == nil && len(w.forget) > 0 {
		err = w.propose(ctx, &command.Command{Forget: &command.Forget{Keys: w.forget}})
	}
	w.forget, w.pairs, w.bytes = nil, nil, 0
	return err
}

func (w *Writer) propose(ctx context.Context, c *command.Command) error {
	c.Shard, c.Clock = w.Shard, w.Clock.Now()
	out, err := replica.Propose(ctx, w.Log, c)
	return cmp.Or(err, out.Err)
}

// Walk calls visit with each pair in a range of a partition, and then flushes.
func (w *Writer) Walk(ctx context.Context, v *store.View, p store.Partition, r store.Range,
	visit func(key, val []byte) error,
) (err error) {
	it := v.Scan(p, r)
	for err == nil && it.Next() {
		err = cmp.Or(visit(it.Key(), it.Value()), ctx.Err())
	}
	if err = cmp.Or(err, it.Close()); err != nil {
		return err
	}
	return w.Flush(ctx)
}
