package ddl

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// AuthorColumn returns the position of the AUTHOR column, which records the user who
// inserted each row, or -1 if there is none.
func (t *Table) AuthorColumn() int {
	if t.Author == 0 {
		return -1
	}
	return t.position(t.Author)
}

func (t *Table) validateAuthor() error {
	if t.Author == 0 {
		return nil
	}
	if t.Kind != UserTable && t.Kind != StreamTable {
		return t.invalid(fault.InvalidParameter,
			"is a %s table; AUTHOR applies only to USER and STREAM tables", t.Kind)
	}
	i := t.AuthorColumn()
	if i < 0 {
		return t.invalid(fault.ColumnNotFound,
			"has an AUTHOR option that refers to a missing column")
	}
	c := &t.Columns[i]
	if c.Type.Kind != value.Text || c.Type.Length > 0 && c.Type.Length < ident.MaxUserID {
		return t.invalid(fault.InvalidParameter,
			"has AUTHOR column %s of type %s; use TEXT so that it can hold any user id",
			c.Name, c.Type.SQL())
	}
	if g := t.GeneratedFrom(c.Name); g != nil {
		return t.invalid(fault.Unsupported, "cannot generate column %s from the AUTHOR column %s, "+
			"because old versions of it would keep the ids of erased users; use a view", g.Name, c.Name)
	}
	return nil
}

// setAuthor makes the column called name hold who inserts a row, none for "".
func (a *alteration) setAuthor(name string) error {
	if name == "" {
		a.t.Author = 0
		return nil
	}
	i, err := a.find(name)
	if err == nil {
		a.t.Author = a.t.Columns[i].ID
	}
	return err
}

func (a *alteration) notAuthor(i int) error {
	c := &a.t.Columns[i]
	if c.ID != a.t.Author {
		return nil
	}
	return fault.New(fault.Unsupported, "column %s is the AUTHOR column and cannot be dropped; "+
		"run ALTER TABLE %s SET (AUTHOR = '') first", c.Name, a.t.FullName())
}
