package check

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// packedCheck compares a packed full-text index with the rows of a shard. Cold rows are not read,
// so their postings only have to add up to their lengths.
type packedCheck struct {
	*shard
	index   *ddl.Index
	finding *Finding
	reader  *row.Reader
	values  []value.Value
	builder textblock.Builder
}

func (c *shard) packedIndex(ctx context.Context, x *ddl.Index, f *Finding) error {
	p := packedCheck{shard: c, index: x, finding: f, values: make([]value.Value, len(c.table.Columns))}
	for _, space := range fulltext.Spaces(*x) {
		owner, next, err := fulltext.NextOwner(c.view, c.part, space, nil)
		for next != nil && err == nil && ctx.Err() == nil {
			if err := p.owner(ctx, space, owner); err != nil {
				f.wrong("index %s can't be read in partition %s: %v", x.Name, c.part.Name, err)
			}
			owner, next, err = fulltext.NextOwner(c.view, c.part, space, next)
		}
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
	}
	if rows := c.live - c.leaving; f.Rows != rows {
		f.wrong("index %s covers %d rows in partition %s, which has %d",
			x.Name, f.Rows, c.part.Name, rows)
	}
	return nil
}

func (p *packedCheck) owner(ctx context.Context, space ident.IndexID, owner ident.UserID) error {
	if leaving, err := p.erasing(owner); leaving || err != nil {
		return err
	}
	visit := func(pk []byte, s *textblock.Summary) error {
		return cmp.Or(ctx.Err(), p.row(owner, pk, s))
	}
	o := fulltext.OwnerIndex{View: p.view, Part: p.part, Index: p.index.ID, Owner: owner}
	if textblock.IsRecent(space) {
		return o.EachRecentRow(visit)
	}
	return o.EachOlderRow(ctx, visit)
}

// row checks what the index has of a row. indexed is nil if the row is pending.
func (p *packedCheck) row(owner ident.UserID, pk []byte, indexed *textblock.Summary) error {
	f, name := p.finding, p.index.Name
	rec, found, err := table.Table{Part: p.part}.Peek(p.view, owner, pk)
	if found = found && !rec.Deleted; found {
		f.Rows++
	}
	if err != nil || indexed == nil {
		return err
	}
	if !found {
		f.wrong("index %s has an entry without a row in partition %s", name, p.part.Name)
		return nil
	}
	sum := indexed.Checksum
	if !rec.Cold {
		if sum, err = p.checksum(pk, rec); err != nil {
			return err
		}
	}
	if sum != indexed.Checksum || indexed.Terms != indexed.Length {
		f.wrong("index %s has the wrong words for a row of partition %s", name, p.part.Name)
	}
	return nil
}

// checksum returns that of the words of a hot row.
func (p *packedCheck) checksum(pk []byte, rec row.Record) (sum uint64, err error) {
	if p.reader == nil || !p.reader.Reads(rec) {
		if p.reader, err = p.env.Catalog.Reader(p.table, rec.Schema); err != nil {
			return 0, err
		}
	}
	if err := p.reader.Read(rec, p.values); err != nil {
		return 0, err
	}
	entries, err := p.index.AppendTextEntries(nil, pk, p.table.Texts(p.index, p.values))
	if err != nil {
		return 0, err
	}
	p.builder.Reset()
	err = p.builder.AddRecent(pk, entries[0].Columns)
	return p.builder.Summaries()[0].Checksum, err
}
