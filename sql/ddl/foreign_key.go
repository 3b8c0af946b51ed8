package ddl

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// ReferentialAction is what happens to child rows when their parent row is deleted, or when its
// referenced columns change. The zero value means that none was declared, which restricts.
type ReferentialAction string

// The referential actions. NoAction and Restrict have the same effect.
const (
	NoAction ReferentialAction = "NO ACTION"
	Restrict ReferentialAction = "RESTRICT"
	Cascade  ReferentialAction = "CASCADE"
	SetNull  ReferentialAction = "SET NULL"
	// SetDefaultAction is parsed, but refused in a key that is enforced.
	SetDefaultAction ReferentialAction = "SET DEFAULT"
)

// MaxForeignKeys is the maximum number of foreign keys of a table.
const MaxForeignKeys = 64

// Rule returns the action as information_schema shows it.
func (a ReferentialAction) Rule() string {
	if a == "" {
		return string(NoAction)
	}
	return string(a)
}

// ForeignKey is an enforced foreign key of a child table.
//
// It refers to its parent by name, as in MySQL, so that a dump can create a child before its
// parent. While the parent does not exist, no row can refer to it.
type ForeignKey struct {
	Name    string           `json:"name"` // as written; compared without regard to case
	Columns []ident.ColumnID `json:"columns"`

	// ParentNamespace is "" for the namespace of the child; see [Table.ParentOf].
	ParentNamespace ident.NamespaceID `json:"parent_namespace,omitempty"`
	Parent          ident.TableName   `json:"parent"`
	ParentColumns   []string          `json:"parent_columns"` // lower case

	OnDelete ReferentialAction `json:"on_delete,omitempty"`
	OnUpdate ReferentialAction `json:"on_update,omitempty"`

	// Unverified is true while writes obey the key but the existing rows are still being
	// verified. Replaced marks a key that is removed once they pass.
	Unverified bool `json:"unverified,omitempty"`
	Replaced   bool `json:"replaced,omitempty"`
	// Trusted marks an unverified key that was added with foreign_key_checks = 0, and so is
	// accepted without reading the rows.
	Trusted bool `json:"trusted,omitempty"`
}

// ParentOf returns the namespace and the name of the table that a key of t refers to.
func (t *Table) ParentOf(k *ForeignKey) (ident.NamespaceID, ident.TableName) {
	if k.ParentNamespace == "" {
		return t.Namespace, k.Parent
	}
	return k.ParentNamespace, k.Parent
}

// ForeignKeyColumns returns the positions in t.Columns of the columns of a key of t.
func (t *Table) ForeignKeyColumns(k *ForeignKey) []int {
	positions := make([]int, len(k.Columns))
	for i, id := range k.Columns {
		positions[i] = slices.IndexFunc(t.Columns, func(c Column) bool { return c.ID == id })
	}
	return positions
}

// VerifiedForeignKeys returns the keys to show in the catalogue: those that the existing rows
// were verified against, without the marks of a change in progress.
func (t *Table) VerifiedForeignKeys() []ForeignKey { return settledKeys(t.ForeignKeys, false) }

func settledKeys(keys []ForeignKey, accept bool) (settled []ForeignKey) {
	for _, k := range keys {
		if k.Unverified && !accept || k.Replaced && accept {
			continue
		}
		k.Unverified, k.Replaced, k.Trusted = false, false, false
		settled = append(settled, k)
	}
	return settled
}

// foreignKeyDefinition returns a key as CREATE TABLE reads it in any namespace.
func (t *Table) foreignKeyDefinition(k *ForeignKey) string {
	var columns, referenced []string
	for _, at := range t.ForeignKeyColumns(k) {
		columns = append(columns, quote.Ident(t.Columns[at].Name))
	}
	for _, name := range k.ParentColumns {
		referenced = append(referenced, quote.Ident(name))
	}
	parent := quote.Ident(string(k.Parent))
	if k.ParentNamespace != "" {
		parent = quote.Ident(string(k.ParentNamespace)) + "." + parent
	}
	s := "CONSTRAINT " + quote.Ident(k.Name) + " FOREIGN KEY (" + strings.Join(columns, ", ") +
		") REFERENCES " + parent + " (" + strings.Join(referenced, ", ") + ")"
	if k.OnDelete != "" {
		s += " ON DELETE " + string(k.OnDelete)
	}
	if k.OnUpdate != "" {
		s += " ON UPDATE " + string(k.OnUpdate)
	}
	return s + " ENFORCED"
}

// validateForeignKeys checks the keys without looking at their parents; see [NewLink].
func (t *Table) validateForeignKeys() error {
	switch {
	case len(t.ForeignKeys) > MaxForeignKeys:
		return t.invalid(fault.InvalidParameter, "has more than %d foreign keys", MaxForeignKeys)
	case len(t.ForeignKeys) > 0 && t.Kind == StreamTable:
		return t.invalid(fault.Unsupported, "is a STREAM table, which cannot have foreign keys; "+
			"remove them or add NOT ENFORCED")
	}
	for i := range t.ForeignKeys {
		if err := t.validateForeignKey(&t.ForeignKeys[i]); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) validateForeignKey(k *ForeignKey) error {
	if k.Name == "" || utf8.RuneCountInString(k.Name) > ident.MaxName {
		return t.invalid(fault.InvalidParameter, "has a foreign key whose name is not 1 to %d "+
			"characters long", ident.MaxName)
	}
	if k.OnDelete == SetDefaultAction || k.OnUpdate == SetDefaultAction {
		return t.invalid(fault.Unsupported, "has SET DEFAULT in foreign key %s, which is not "+
			"supported; use SET NULL, CASCADE or RESTRICT", k.Name)
	}
	columns := t.ForeignKeyColumns(k)
	setsNull := k.OnDelete == SetNull || k.OnUpdate == SetNull
	for _, at := range columns {
		switch {
		case at < 0:
			return t.invalid(fault.InUse, "needs the columns of foreign key %s; run ALTER TABLE %s "+
				"DROP FOREIGN KEY %[1]s first", k.Name, t.FullName())
		case setsNull && t.Columns[at].NotNull:
			return t.invalid(fault.InvalidSQL, "has SET NULL in foreign key %s, but column %s is NOT "+
				"NULL; make the column nullable or choose another action", k.Name, t.Columns[at].Name)
		case (setsNull || k.OnUpdate == Cascade) && t.Columns[at].Generated != nil:
			return t.invalid(fault.Unsupported, "cannot have SET NULL or ON UPDATE CASCADE in foreign "+
				"key %s, because column %s is generated; use RESTRICT", k.Name, t.Columns[at].Name)
		}
	}
	// When an unverified key fails, its index may be removed first.
	if _, ok := t.indexStartingWith(columns); !ok && !k.Unverified {
		return t.invalid(fault.InUse, "needs an index for foreign key %s; add another index that "+
			"starts with its columns, or drop the foreign key first", k.Name)
	}
	return nil
}
