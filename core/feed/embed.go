package feed

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// onlyFillsVectors reports whether the change only gave vectors to columns with EMBED. Such a
// change is not an edit, and no statement can make it.
func (c *Change) onlyFillsVectors(cat *catalog.Snapshot) (bool, error) {
	if c.Op != row.Update || c.Old == nil || c.New == nil {
		return false, nil
	}
	t := c.Table
	if c.New.Schema > t.Version {
		return false, nil
	}
	// The column may have been emptied or dropped since.
	at := slices.IndexFunc(t.Past, func(v ddl.Version) bool { return v.Number >= c.New.Schema })
	if at >= 0 {
		if !slices.ContainsFunc(t.Past[at].Columns, func(c ddl.Column) bool { return c.Embed != nil }) {
			return false, nil
		}
		was := *t
		was.Version, was.Columns, was.Codec = t.Past[at].Number, t.Past[at].Columns, t.Past[at].Codec
		t = &was
	}
	if !t.HasEmbed() || c.Old.Schema > t.Version { // a segment may have converted the old row
		return false, nil
	}
	var images [2][]value.Value
	for i, rec := range []*row.Record{c.Old, c.New} {
		reader, err := cat.Reader(t, rec.Schema)
		if err != nil {
			return false, err
		}
		images[i] = make([]value.Value, len(t.Columns))
		if err := reader.Read(*rec, images[i]); err != nil {
			return false, err
		}
	}
	filled := false
	for i, before := range images[0] {
		if before == images[1][i] {
			continue
		}
		if t.Columns[i].Embed == nil || !before.IsNull() {
			return false, nil
		}
		filled = true
	}
	return filled, nil
}
