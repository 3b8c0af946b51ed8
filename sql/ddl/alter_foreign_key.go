package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// AddForeignKey is a foreign key as it is declared. As an [Action] it adds the key, marked as
// Unverified until [SettleChecks] accepts or rejects it, and an index for it if there is none.
// It has no effect if the key is not enforced.
type AddForeignKey struct {
	Name      string   // as written; "" generates a name
	IndexName string   // for the index, if one is needed; may be ""
	Columns   []string // lower case

	ParentNamespace ident.NamespaceID // "" for that of the child
	Parent          ident.TableName
	ParentColumns   []string // lower case; nil for the parent's primary key

	OnDelete, OnUpdate ReferentialAction
	// Enforced and NotEnforced override the default, which depends on [Table.MySQL].
	Enforced, NotEnforced bool
	// Inline is set for REFERENCES in the definition of a column.
	Inline bool
}

// DropForeignKey removes a foreign key, but not its index. If the same change also adds a
// constraint, the key stays in force, marked as Replaced, until that is accepted.
type DropForeignKey struct {
	Name     string
	IfExists bool
}

// NewVersion is an [Action] that only makes a new schema version, so that the shards can refuse
// writes that were planned before the table became the parent of a foreign key.
type NewVersion struct{}

func (NewVersion) apply(a *alteration) error {
	a.acted = true
	return nil
}

// Warning returns the warning for a key that has no effect in t, and "" if it is enforced.
func (add *AddForeignKey) Warning(t *Table) string {
	if add.Enforced || t.MySQL && !add.NotEnforced {
		return ""
	}
	clause := "FOREIGN KEY"
	if add.Inline {
		clause = "REFERENCES"
	}
	return fmt.Sprintf("%s to %s is not enforced: rows can refer to missing rows, and deletes do not "+
		"cascade; add ENFORCED to enforce it", clause, add.Parent)
}

// AddToNew adds the key to the definition of a table that has no rows yet.
func (add *AddForeignKey) AddToNew(t *Table) error {
	a := &alteration{t: t}
	if err := add.apply(a); err != nil {
		return err
	}
	if err := a.indexForeignKeys(); err != nil {
		return err
	}
	t.ForeignKeys = settledKeys(t.ForeignKeys, true)
	for i := range t.Indexes {
		t.Indexes[i].Building = false
	}
	return nil
}

func (add *AddForeignKey) apply(a *alteration) error {
	t := a.t
	if add.Warning(t) != "" {
		return nil
	}
	if len(t.Past) >= MaxVersions-2 { // settling the key and removing its index need two more
		return fault.New(fault.Unsupported, "table %s is too close to the limit of %d schema "+
			"versions; create a new table and copy the rows", t.FullName(), MaxVersions)
	}
	if t.foreignKeyNamed(add.Name) >= 0 {
		return fault.New(fault.AlreadyExists, "table %s already has a foreign key named %s",
			t.FullName(), add.Name).WithMySQL(fault.MySQLDuplicateForeignKey)
	}
	k := ForeignKey{Name: add.Name, Parent: add.Parent, ParentColumns: add.ParentColumns,
		OnDelete: add.OnDelete, OnUpdate: add.OnUpdate, Unverified: true}
	if add.ParentNamespace != t.Namespace {
		k.ParentNamespace = add.ParentNamespace
	}
	for n := 1; k.Name == "" || t.foreignKeyNamed(k.Name) >= 0; n++ {
		k.Name = withSuffix(t.Shown(), "_ibfk_"+strconv.Itoa(n))
	}
	for _, name := range add.Columns {
		i, err := a.find(name)
		if err != nil {
			return err
		}
		k.Columns = append(k.Columns, t.Columns[i].ID)
	}
	t.ForeignKeys, a.acted = append(slices.Clip(t.ForeignKeys), k), true
	a.addedKeys = append(a.addedKeys, add)
	return nil
}

// indexForeignKeys adds the indexes that the new keys lack. It runs after all actions, since a
// later one may add a suitable index.
func (a *alteration) indexForeignKeys() error {
	for _, add := range a.addedKeys {
		columns := make([]int, len(add.Columns))
		for i, name := range add.Columns {
			columns[i] = a.t.Column(name)
		}
		if _, ok := a.t.indexStartingWith(columns); ok {
			continue
		}
		name, err := ident.ParseIndexName(cmp.Or(add.Name, add.IndexName))
		// Release 0.3 accepts special characters in the name of the key, but not of its index.
		special := !ident.IsPlainName(name) || name[0] == '_'
		if err != nil || name == PrimaryIndex || a.t.Index(name) != nil ||
			special && !a.t.KeepCapitals {
			name = ""
		}
		index := &AddIndex{Name: name, Columns: add.Columns}
		if written := cmp.Or(add.Name, add.IndexName); name != "" && written != name {
			index.Label = written
		}
		if err := index.apply(a); err != nil {
			return err
		}
	}
	return nil
}

func (drop *DropForeignKey) apply(a *alteration) error {
	t := a.t
	i := t.foreignKeyNamed(drop.Name)
	switch {
	case i >= 0:
		if !t.ForeignKeys[i].Unverified {
			a.droppedKeys = append(a.droppedKeys, t.ForeignKeys[i])
		}
		t.ForeignKeys, a.acted = slices.Delete(slices.Clone(t.ForeignKeys), i, i+1), true
		return nil
	case drop.IfExists:
		return nil
	}
	hint := "; keys that are not enforced are not stored, and need not be dropped"
	if len(t.ForeignKeys) > 0 {
		hint = "; see SHOW CREATE TABLE " + t.FullName()
	}
	return fault.New(fault.NotFound, "table %s has no foreign key named %s%s", t.FullName(),
		drop.Name, hint).WithMySQL(fault.MySQLDropUnknownKey)
}

// finishKeys completes the foreign keys and the counter after all actions. before is the
// definition that they started from.
func (a *alteration) finishKeys(before *Table) error {
	t := a.t
	t.DecideAutoIncrement()
	if err := a.finishCounter(before); err != nil {
		return err
	}
	// A dropped key stays until the new constraints are verified, except in a rewrite, where the old
	// definition stays in force meanwhile.
	for _, k := range a.droppedKeys {
		if k.Replaced = true; !a.planning && t.Verifying() && t.validateForeignKey(&k) == nil {
			t.ForeignKeys = append(slices.Clip(t.ForeignKeys), k)
		}
	}
	return a.indexForeignKeys()
}

func (a *alteration) finishCounter(before *Table) error {
	i := a.t.Counter()
	if i < 0 {
		return nil
	}
	switch was := before.position(a.t.Columns[i].ID); {
	case was < 0:
		a.t.Columns[i].Fill = nil
		return a.require(CopyRows, errAddCounter)
	case !before.Columns[was].NotNull:
		return a.require(VerifyRows, errAddCounter)
	}
	return nil
}

var errAddCounter = fault.New(fault.Unsupported,
	"an AUTO_INCREMENT column cannot be added without a rewrite")

// foreignKeyNamed returns the position of a key in t.ForeignKeys, or -1.
func (t *Table) foreignKeyNamed(name string) int {
	return slices.IndexFunc(t.ForeignKeys, func(k ForeignKey) bool {
		return strings.EqualFold(k.Name, name)
	})
}
