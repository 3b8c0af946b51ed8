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

// minShortenedBytes is the smallest row for which it pays to check whether an update is an append.
const minShortenedBytes = 1 << 10

// shortenToAppend replaces an update in c with an append of just the added text, if that yields
// the same row. The append keeps the update's precondition. Appends are planned as updates if
// they must read their row, because of a policy, a further condition or a transaction.
func (w *Writer) shortenToAppend(v *store.View, one *writeset.Write, c *command.Write) error {
	if one.Op != row.Update {
		return nil
	}
	if c.Tail = nil; one.Tail == nil {
		return nil
	}
	t := one.Table
	// A small update is not worth converting, unless the table has an embedding column (whose
	// appends are all planned as updates) or a history (which merges consecutive appends).
	if !t.HasEmbed() && t.History == 0 && len(one.Payload) < minShortenedBytes {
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
	before, err := w.decodeRow(t, stored)
	if err != nil {
		return ignoreDropped(err)
	}
	after, err := w.decodeRow(t, row.Record{Schema: c.Schema, Codec: c.Codec, Payload: c.Payload})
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

// withAppends applies shortenToAppend to a copy of a transaction's commands. cs stays unchanged,
// because commitWithColdRows needs the full rows. A cross-shard commit is not shortened.
func (w *Writer) withAppends(v *store.View, tx *Transaction, cs []*command.Command) (
	[]*command.Command, error,
) {
	isLarge := func(c command.Write) bool {
		return c.Op == row.Update && (len(c.Payload) >= minShortenedBytes || c.Origin != nil)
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
