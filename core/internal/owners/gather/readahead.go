package gather

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// cachingCold is this node's reader of cold rows.
type cachingCold interface {
	table.Cold
	table.BlockCache
	rowuse.Source
}

// walkCold reads the cold rows of a walk, and loads those of its next owners along with them.
type walkCold struct {
	cachingCold
	window readahead.Window
}

// Fetch implements table.Cold.
func (c *walkCold) Fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	columns []ident.ColumnID, recs []*row.Record,
) error {
	return c.cachingCold.Fetch(readahead.WithWindow(ctx, &c.window), v, p, u, columns, recs)
}

// Cold returns the reader of cold rows for the owner that a scan has just yielded.
func (s *source) Cold() table.Cold {
	w := s.current
	if w.cold == nil {
		local, ok := s.Env.Cold.(cachingCold)
		if !ok || len(w.owners)+len(w.scanned) == 0 {
			return s.Env.Cold
		}
		w.cold = &walkCold{local, readahead.Window{Following: w.following}}
	}
	return w.cold
}

// following is readahead.Window.Following.
func (w *walk) following(current ident.UserID, n int) (owners []readahead.Owner) {
	next := slices.Clone(w.owners[:min(n, len(w.owners))])
	for _, s := range w.scanned {
		if part, ok := w.Env.View.Partition(w.Table.Partition(s)); ok {
			next = append(next, ownersAfter(w.Env.View, part, current, n-len(next))...)
		}
		current = ""
	}
	for _, u := range next {
		if v, err := w.Rights.Visibility(w.Table, w.set, u); err == nil && v != result.NoRows {
			owners = append(owners, readahead.Owner{Partition: w.Table.Partition(w.shardOf(u)), User: u})
		}
	}
	return owners
}

// following is readahead.Window.Following.
func (b *pageBuilder) following(current ident.UserID, n int) (owners []readahead.Owner) {
	next := b.req.Owners[slices.Index(b.req.Owners, current)+1:]
	if b.req.Owners == nil {
		next = ownersAfter(b.view, b.rows.Part, current, n)
	}
	for _, u := range next[:min(n, len(next))] {
		if v, err := b.rights.Visibility(b.def, b.req.Set, u); err == nil && v != result.NoRows {
			owners = append(owners, readahead.Owner{Partition: b.rows.Part.Name, User: u})
		}
	}
	return owners
}

// ownersAfter returns up to n owners. It stops at an error, which the scan itself will report.
func ownersAfter(v *store.View, p store.Partition, u ident.UserID, n int) (list []ident.UserID) {
	for range n {
		var err error
		if u, err = NextOwner(v, p, u); err != nil || u == "" {
			break
		}
		list = append(list, u)
	}
	return list
}
