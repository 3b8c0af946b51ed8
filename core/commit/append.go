package commit

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// leastShortenedBytes is the size from which a row is worth reading again to find an append.
const leastShortenedBytes = 1 << 10

// shortenToAppend turns the command's write for an update into an append of the new text, if that
// gives the same row. The append keeps the update's precondition. This serves the statements that
// must read their row, because of a policy, a further condition or a transaction.
func (w *Writer) shortenToAppend(v *store.View, one *writeset.Write, c *command.Write) error {
	if one.Op != row.Update {
		return nil
	}
	if c.Tail = nil; one.Tail == nil {
		return nil
	}
	t := one.Table
	// All appends to an embedded text come this way, and a history needs them to count a stream as
	// one change.
	if !t.HasEmbed() && t.History == 0 && len(one.Payload) < leastShortenedBytes {
		return nil
	}
	part, ok := v.Partition(t.Partition(t.ShardIn(v.Layout(), one.User)))
	at := slices.IndexFunc(t.Columns, func(c ddl.Column) bool { return c.ID == one.Tail.Column })
	if !ok || at < 0 {
		return nil
	}
	stored, found, err := table.Table{Part: part}.Peek(v, one.User, one.PK)
	if err != nil || !found || stored.Deleted || stored.Cold || stored.Seq != one.Expect ||
		stored.Schema != c.Schema || stored.Codec != c.Codec {
		return err
	}
	before, err := w.values(t, stored)
	if err != nil {
		return ignoreDropped(err)
	}
	after, err := w.values(t, row.Record{Schema: c.Schema, Codec: c.Codec, Payload: c.Payload})
	if err != nil {
		return ignoreDropped(err)
	}
	text, grown := strings.CutPrefix(after[at].Str(), before[at].Str())
	if !grown || len(after[at].Str()) > one.Tail.Most {
		return nil
	}
	piece := []byte(text)
	payload, _, ok, err := one.Tail.Append(stored, piece)
	if ok && bytes.Equal(payload, c.Payload) {
		c.Op, c.Payload, c.Tail = row.Append, piece, one.Tail
	}
	return err
}

// withAppends returns the commands of a transaction after shortenToAppend. It does not change cs,
// which are needed if a row has become cold. A commit across shards keeps its whole rows.
func (w *Writer) withAppends(v *store.View, tx *Transaction, cs []*command.Command) (
	[]*command.Command, error,
) {
	isLarge := func(c command.Write) bool {
		return c.Op == row.Update && (len(c.Payload) >= leastShortenedBytes || c.Origin != nil)
	}
	if len(cs) > 1 || !slices.ContainsFunc(cs[0].Writes, isLarge) {
		return cs, nil
	}
	short := *cs[0]
	short.Writes = slices.Clone(short.Writes)
	for i := range short.Writes {
		c := &short.Writes[i]
		if one := tx.set.Lookup(c.Table, c.User, c.PK); one != nil && isLarge(*c) {
			if err := w.shortenToAppend(v, one, c); err != nil {
				return nil, err
			}
		}
	}
	return []*command.Command{&short}, nil
}
