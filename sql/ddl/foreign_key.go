package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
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
)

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
		k.Unverified, k.Replaced = false, false
		settled = append(settled, k)
	}
	return settled
}
