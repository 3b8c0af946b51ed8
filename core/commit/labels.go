package commit

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// labelNote records that an author has used a label, so that UNDO can find all of its changes.
// It is stored with the rows of the owner storedWith. Package labels has the invariants.
type labelNote struct {
	labels.Note
	storedWith, author ident.UserID
	label              string
}

func notesFor(one *writeset.Write) []labelNote {
	t, o := one.Table, one.Origin
	n := labelNote{labels.Note{Use: labels.WithHistory, Table: t.ID}, one.User, o.Author, o.Label}
	switch {
	case o.Kind == row.ByDefiner:
		n.Note, n.storedWith = labels.Note{Use: labels.ByDefiner}, o.Author
	case t.Kind == ddl.StreamTable && !t.PerUser(): // no owner, so store the note with its author
		n.Use, n.storedWith = labels.WithoutHistory, o.Author
	case t.History == 0:
		n.Use = labels.WithoutHistory
	case one.Keys != nil && one.Keys.Moved:
		moved := n
		moved.Use = labels.MovedKeys
		return []labelNote{n, moved}
	}
	return []labelNote{n}
}

// noteLabels adds the labelNotes for labelled writes to the commands cs. A note
// for a shard that has no command in cs is committed immediately.
func (w *Writer) noteLabels(
	ctx context.Context, v *store.View, writes []writeset.Write, cs ...*command.Command,
) error {
	var seen map[labelNote]bool
	for i := range writes {
		one := &writes[i]
		if one.Origin == nil || one.Origin.Label == "" {
			continue
		}
		if seen == nil {
			seen = make(map[labelNote]bool)
		}
		for _, n := range notesFor(one) {
			if seen[n] {
				continue
			}
			if seen[n] = true; n.Table != 0 {
				n.Name = one.Table.FullName()
			}
			if err := w.ensureNote(ctx, v, cs, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// ensureNote stores n, unless a recent equivalent exists. If n is stored with another
// owner than its author, the author first gets a note that points to that owner.
func (w *Writer) ensureNote(
	ctx context.Context, v *store.View, cs []*command.Command, n labelNote,
) error {
	if fresh, err := w.hasFreshNote(v, &n); fresh || err != nil {
		return err
	}
	if n.storedWith != n.author {
		err := w.storeNote(ctx, v, cs, &labelNote{
			labels.Note{Use: labels.Elsewhere, Owner: n.storedWith}, n.author, n.author, n.label})
		if err != nil {
			return err
		}
	}
	return w.storeNote(ctx, v, cs, &n)
}

// NoteIrreversible records that UNDO can't revert a change under o's label, as no history has it.
func (w *Writer) NoteIrreversible(ctx context.Context, o *row.Origin, n labels.Note) error {
	_, err := w.MarkLabel(ctx, o, n)
	return err
}

// MarkLabel commits n, a note for UNDO about o's label, before a statement runs. It does nothing
// without a label. Call withdraw to delete the note if the statement certainly changed nothing.
func (w *Writer) MarkLabel(ctx context.Context, o *row.Origin, n labels.Note) (
	withdraw func() error, err error,
) {
	if o == nil || o.Label == "" {
		return func() error { return nil }, nil
	}
	name := labels.NewName(n.Series(labels.Prefix(o.Author, o.Label)), w.Clock.Now())
	notes, tables := catalog.KeptLabels.Of(o.Author), w.tablesOn(w.shardOfNotes(o.Author))
	put, err := notes.Put(name, n, 0)
	if err != nil {
		return nil, err
	}
	out, err := tables.Commit(ctx, nil, put)
	return func() error { return tables.Write(ctx, notes.Delete(name, out.Seq)) }, err
}

func (w *Writer) shardOfNotes(owner ident.UserID) ident.ShardID {
	if owner == "" {
		return w.DB.Layout().Shared()
	}
	return w.shardOf(owner)
}

var errFirstNote = errors.New("commit: one note is enough")

// hasFreshNote reports whether v has a note like n that is newer than labels.RefreshAfter.
// A view that is stale, or lacks the shard, only causes a harmless second note.
func (w *Writer) hasFreshNote(v *store.View, n *labelNote) (fresh bool, err error) {
	series := n.Series(labels.Prefix(n.author, n.label))
	notes := catalog.KeptLabels.On(w.shardOfNotes(n.storedWith)).Of(n.storedWith)
	err = notes.Between(w.DB, v, series, labels.End(series), true,
		func(_ string, seq clock.Seq, _ func(any) error) error {
			fresh = w.Clock.Time().Sub(seq.Time()) < labels.RefreshAfter
			return errFirstNote
		})
	if errors.Is(err, errFirstNote) {
		err = nil
	}
	return fresh, err
}

// storeNote adds a note to the command for its shard, or commits it directly if cs has none.
func (w *Writer) storeNote(
	ctx context.Context, v *store.View, cs []*command.Command, n *labelNote,
) error {
	name := labels.NewName(n.Series(labels.Prefix(n.author, n.label)), w.Clock.Now())
	put, err := catalog.KeptLabels.Of(n.storedWith).Put(name, n.Note, 0)
	if err != nil {
		return err
	}
	shard := w.shardOfNotes(n.storedWith)
	if c := commandFor(cs, shard); c != nil {
		c.Writes = append(c.Writes, system.Planned([]writeset.Write{put})...)
		return w.ensureSystemTable(ctx, v, shard, catalog.KeptLabels)
	}
	return w.tablesOn(shard).Write(ctx, put)
}

// tablesOn returns the system tables of a shard, through another node if this one has no replica.
func (w *Writer) tablesOn(shard ident.ShardID) *system.Tables {
	tables := w.On(shard)
	if !w.Log.Holds(shard) && w.Remote.Enabled() {
		tables = tables.Over(w.Remote.AnyLog())
	}
	return tables
}

func (st *Statement) setOrigins() {
	if st.Origin == nil {
		return
	}
	for one := range st.Planned.Writes.All() {
		one.Origin = st.Origin
		// Hide the caller of a SECURITY DEFINER procedure in the history of other owners' rows.
		one.Anonymous = st.Origin.Kind == row.ByDefiner && one.User != st.Owner &&
			one.User != st.Origin.Author
	}
}

var anonymous = &row.Origin{Kind: row.ByDefiner}

// storedOrigin returns the author and label to store with a write, or nil without a table history.
func storedOrigin(one *writeset.Write) *row.Origin {
	switch {
	case one.Table.History == 0:
		return nil
	case one.Anonymous:
		return anonymous
	}
	return one.Origin
}

// checkSameLabel fails if a transaction writes a row again under another label. The two writes
// would merge into one change, so an UNDO of either label would revert both or neither.
func (tx *Transaction) checkSameLabel(st *Statement) error {
	for one := range st.Planned.Writes.All() {
		first := tx.set.Lookup(one.Table.ID, one.User, one.PK)
		if first == nil || first.Op == 0 {
			continue
		}
		a, b := labelOf(first), labelOf(one)
		if a != b && (one.Table.History > 0 || a.Label != "" && b.Label != "") {
			return fault.New(fault.Unsupported, "the transaction has changed the same row of table "+
				"%s under another label, or without one; use one label and one user for the whole "+
				"transaction", one.Table.FullName())
		}
	}
	return nil
}

// labelOf returns the label of a write with its author, or the zero value if it has no label.
func labelOf(one *writeset.Write) row.Origin {
	if one.Origin == nil || one.Origin.Label == "" {
		return row.Origin{}
	}
	return row.Origin{Author: one.Origin.Author, Label: one.Origin.Label}
}
