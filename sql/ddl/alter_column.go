package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// MoveColumn places the column Name after the column After, or first if After is "".
type MoveColumn struct{ Name, After string }

func (move *MoveColumn) apply(a *alteration) error {
	t := a.t
	from, err := a.find(move.Name)
	if err != nil {
		return err
	}
	key, moved := t.KeyColumnIDs(), t.Columns[from]
	t.Columns = slices.Delete(t.Columns, from, from+1)
	to := 0
	if move.After != "" {
		if to, err = a.find(move.After); err != nil {
			return err
		}
		to++
	}
	t.Columns = slices.Insert(t.Columns, to, moved)
	for i, id := range key {
		t.PrimaryKey[i] = t.position(id)
	}
	a.acted = a.acted || to != from
	return nil
}

// SetCollation changes the collation of the text columns that are added later and name none. With
// Convert, it also changes that of the existing ones.
type SetCollation struct {
	Collation string
	Convert   bool
}

func (set *SetCollation) apply(a *alteration) error {
	t := a.t
	if !t.Collated {
		return fault.New(fault.Unsupported, "table %s compares text by code point and has no "+
			"default collation; use MODIFY COLUMN ... COLLATE name ENFORCED", t.FullName())
	}
	t.Collation, a.acted = set.Collation, true
	for _, c := range t.Columns {
		outdated := c.Type.HasOutdatedCollation() && a.origin.ConvertedCollations > 0
		if !set.Convert || !c.Type.Collated || c.ForIndex ||
			c.Type.Collation == set.Collation && !outdated {
			continue
		}
		c.Type.Collation = set.Collation
		if err := a.modify(c, true); err != nil {
			return err
		}
	}
	return nil
}

// fillAddedColumn decides which value the existing rows have in a column that is being added.
func (a *alteration) fillAddedColumn(c *Column) (err error) {
	d := c.Default
	needsRewrite := fault.New(fault.Unsupported,
		"column %s cannot be added without a rewrite, because each row needs its own value", c.Name)
	switch {
	case c.Generated != nil, d != nil && (d.Func == FuncExpression || d.Func == FuncCounter):
		return a.require(CopyRows, needsRewrite)
	case d.DiffersPerRow():
		a.idColumns = append(a.idColumns, c.ID)
		return a.require(VerifyRows, needsRewrite) // see Plan
	case d != nil && !d.Null:
		c.Fill, err = a.literal(c)
		return err
	case !c.NotNull:
		return nil
	}
	refusal := fault.New(fault.InvalidSQL,
		"column %s is NOT NULL, so it needs a DEFAULT for the existing rows", c.Name)
	if !a.likeMySQL() {
		return refusal
	}
	if c.Fill = implicitDefault(c.Type); c.Fill == nil {
		return a.require(VerifyRows, refusal) // which only an empty table passes
	}
	return nil
}

// checkIDColumns refuses to add a column with generated ids and change its default at once. The
// copy knows only the final default, so the rows would not get their ids.
func (a *alteration) checkIDColumns() error {
	for _, c := range a.t.Columns {
		if slices.Contains(a.idColumns, c.ID) && !c.Default.DiffersPerRow() && !c.Counts() {
			return fault.New(fault.Unsupported, "the existing rows need the DEFAULT that column %s is "+
				"added with; change or drop that DEFAULT in a separate statement", c.Name)
		}
	}
	return nil
}

// implicitDefault returns the value that MySQL gives to existing rows in a new NOT NULL column
// without a DEFAULT, or nil if the type has none.
func implicitDefault(t Type) *Default {
	var d Default
	switch k := t.Kind; {
	case t.File:
		return nil
	case k == value.Bool, k >= value.Int8 && k <= value.Decimal:
		d.Text = "0"
	case k == value.Enum:
		d.Text = t.Labels[0]
	case k == value.Time:
		d.Text = "00:00:00"
	case k == value.JSON:
		d.Text = "null"
	case k != value.Text && k != value.Bytes:
		return nil
	}
	if _, err := d.Literal(t); err != nil {
		return nil
	}
	return &d
}

// detachColumn does what MySQL does before it drops a column: it takes the column out of the
// primary key and the indexes, and drops the CHECK constraints that use no other column.
func (a *alteration) detachColumn(i int) error {
	t, id := a.t, a.t.Columns[i].ID
	if !t.Keyless() {
		t.PrimaryKey = slices.DeleteFunc(t.PrimaryKey, func(at int) bool { return at == i })
	}
	t.Checks = slices.DeleteFunc(slices.Clone(t.Checks), func(c Check) bool {
		return slices.Equal(c.Columns, []ident.ColumnID{id})
	})
	for _, x := range slices.Clone(t.Indexes) {
		at := slices.Index(x.Columns, id)
		switch {
		case at < 0:
		case len(x.Columns) == 1:
			a.removeIndex(x.ID)
		default:
			shorter := t.IndexByID(x.ID)
			shorter.Columns = slices.Delete(slices.Clone(x.Columns), at, at+1)
			if at < len(x.Parts) {
				shorter.Parts = slices.Delete(slices.Clone(x.Parts), at, at+1)
			}
			if err := a.require(CopyRows, a.notIndexedError(i, &x)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *alteration) removeColumn(i int) {
	a.dropGrantsOn(a.t.Columns[i].ID)
	a.t.Columns = slices.Delete(a.t.Columns, i, i+1)
	for n, k := range a.t.PrimaryKey {
		if k > i {
			a.t.PrimaryKey[n]--
		}
	}
	a.acted = true
}

// isIndexed reports whether the column at position i is part of the primary key or of an index.
func (t *Table) isIndexed(i int) bool {
	return t.IsKey(i) || slices.ContainsFunc(t.Indexes, func(x Index) bool {
		return slices.Contains(x.Columns, t.Columns[i].ID)
	})
}
