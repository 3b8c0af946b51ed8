package backup

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The notes of labels and of files in the history name their tables by id, and are as old as their
// seqs. So a restore gives them the new ids, and the old seqs in a field.

// tableNote is a labels.Note or labels.FileNote to be restored.
type tableNote struct {
	owner ident.UserID
	names []string // the first one that exists here is replaced; otherwise the last one is created
	table ident.TableID
	doc   any
}

// newID returns the id of a table whose history is restored, and 0 for any other.
func (h *history) newID(old ident.TableID) ident.TableID {
	if t := h.tables[old]; t != nil && t.is.History > 0 && h.hasHistory(t) {
		return t.is.ID
	}
	return 0
}

// restoreLabels restores the labels that were used in the tables, and with a database all others.
// A note about a table that is not restored makes an undo refuse its label.
func (h *history) restoreLabels() error {
	docs, err := decodeDocs[labels.Note](h.chain, catalog.KeptLabels, nil)
	if err != nil {
		return err
	}
	// Names have only a hash of the author, but each label has a note that is stored with the author.
	authors, used := make(map[string]ident.UserID), make(map[string]bool)
	for _, d := range docs {
		n, label := d.value, labels.PrefixOf(nameOf(d.pk))
		if strings.HasPrefix(label, labels.AuthorPrefix(d.owner)) {
			authors[label] = d.owner
		}
		n.At = cmp.Or(n.At, d.seq)
		used[label] = used[label] || h.tables[n.Table] != nil || h.restore.Scope == Scope{}
	}
	var list []tableNote
	for _, d := range docs {
		n, name := d.value, nameOf(d.pk)
		label := labels.PrefixOf(name)
		left := func(u ident.UserID) bool { return h.departureOf(u, n.At) != nil }
		if author := authors[label]; author == "" || !used[label] || !h.of(d.owner) ||
			left(author) || left(d.owner) || left(n.Owner) {
			continue
		}
		// The name must not have an id that another table has here, or vary between attempts.
		neutral := (&labels.Note{Use: n.Use}).Series(label) + path.Base(name)
		n.Table = h.newID(n.Table)
		list = append(list, tableNote{d.owner, []string{name, neutral}, n.Table, n})
	}
	// An undo takes a shard for lost if it got its table of notes long after a pointer to it.
	for _, s := range h.allShards() {
		if err == nil && len(list) > 0 && s != ident.SystemShard {
			err = h.onShard(h.ctx, s).Tell(h.ctx, catalog.KeptLabels)
		}
	}
	if err != nil {
		return err
	}
	return h.writeNotes(catalog.KeptLabels, list)
}

// restoreFileNotes restores the contents of files that only old versions have, after their notes.
func (h *history) restoreFileNotes() error {
	docs, err := decodeDocs[labels.FileNote](h.chain, catalog.KeptUploads, func(key docKey) bool {
		return strings.HasPrefix(nameOf(key.pk), labels.FileNotePrefix)
	})
	if err != nil {
		return err
	}
	var list []tableNote
	var contents []listed
	for _, d := range docs {
		n, name := d.value, nameOf(d.pk)
		t, void := h.tables[n.Table], max(h.gone.upTo(d.owner), h.removed[sumKey{n.Table, d.owner}])
		n.At, n.Table = cmp.Or(n.At, d.seq), h.newID(n.Table)
		if n.Table != 0 && h.of(d.owner) && n.At > void && h.Now().Sub(n.At.Time()) < t.is.History {
			list = append(list, tableNote{d.owner, []string{name}, n.Table, n})
			contents = append(contents, listed{kept: kept{d.owner, n.Sum}, t: t})
		}
	}
	if err := h.writeNotes(catalog.KeptUploads, list); err != nil {
		return err
	}
	return spread(h.ctx, giveAll(contents), func(ctx context.Context, l listed) error {
		_, err := h.storeContent(ctx, l.t.is, l.owner, l.sum) // an undo reports a missing content
		return err
	})
}

func (h *history) writeNotes(k *catalog.Kept, list []tableNote) error {
	byShard := make(map[ident.ShardID][]tableNote)
	// In the order of keys, one read of a remote shard serves many notes.
	slices.SortFunc(list, func(a, b tableNote) int {
		return cmp.Or(cmp.Compare(a.owner, b.owner), slices.Compare(a.names, b.names))
	})
	for _, n := range list {
		h.named[n.owner] = true
		s := h.DB.Layout().Shared()
		if n.owner != "" {
			s = h.DB.Layout().Of(n.owner)
		}
		byShard[s] = append(byShard[s], n)
	}
	for s, notes := range byShard {
		if err := h.onShard(h.ctx, s).Tell(h.ctx, k); err != nil {
			return err
		}
		for part := range slices.Chunk(notes, documentsAtOnce) {
			if err := system.Retry(h.ctx, func() error { return h.putNotes(k, s, part) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// putNotes writes notes to a shard. One that exists is replaced only if its table is gone: it was
// dropped before the restore, or is from an earlier attempt.
func (h *history) putNotes(k *catalog.Kept, s ident.ShardID, notes []tableNote) error {
	v, err := h.openView(h.ctx, s)
	if err != nil {
		return err
	}
	defer v.Release()
	var writes []writeset.Write
	for _, n := range notes {
		var here struct{ Table ident.TableID }
		of, name, seq := k.On(s).Of(n.owner), "", clock.Seq(0)
		for i := 0; i < len(n.names) && seq == 0; i++ {
			name = n.names[i]
			if seq, err = of.Get(h.DB, v, name, &here); err != nil {
				return err
			}
		}
		t, exists := h.Catalog.Snapshot().TableByID(here.Table)
		if seq > 0 && (n.table == 0 || exists && t.State == ddl.Ready) {
			continue
		}
		w, err := of.Put(name, n.doc, seq)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if len(writes) == 0 {
		return nil
	}
	return h.onShard(h.ctx, s).Write(h.ctx, writes...)
}

// hideOtherTable removes the name of another namespace's table from the note of a label.
func (t *taking) hideOtherTable(name string, rec *row.Record) error {
	return editDocument(catalog.KeptLabels, name, rec, func(n *labels.Note) {
		if n.Table != 0 && !t.hasName(n.Name) {
			n.Name = "of another namespace"
		}
	})
}
