package ddl

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// TablePath is the namespace and the name of a table.
type TablePath struct {
	Namespace ident.NamespaceID `json:"namespace"`
	Name      ident.TableName   `json:"name"`
}

// OriginalPath returns the names that t was created with, which its partitions keep.
func (t *Table) OriginalPath() TablePath {
	if t.CreatedAs != nil {
		return *t.CreatedAs
	}
	return TablePath{t.Namespace, t.Name}
}

// RenameTable gives the table another name, and moves it to another namespace unless To.Namespace
// is "". The caller must check that the name is free. Label is the new name as it was written, if
// it has capitals; only a table with KeepCapitals stores it.
type RenameTable struct {
	To    TablePath
	Label string
}

func (rename *RenameTable) apply(a *alteration) error {
	t := a.t
	to := TablePath{cmp.Or(rename.To.Namespace, t.Namespace), rename.To.Name}
	moves := to.Namespace != t.Namespace
	if t.KeepCapitals && t.Label != rename.Label {
		t.Label, a.acted = rename.Label, true
	}
	switch {
	case !moves && to.Name == t.Name:
		return nil
	case t.ListsFiles() || to.Name == FilesTable:
		return fault.New(fault.Unsupported, "a table cannot be renamed from or to %s, because the "+
			"server stores file records under that name", FilesTable)
	case t.DBAOnly:
		return fault.New(fault.Unsupported, "table %s is a restored copy that only a dba can use, so "+
			"it cannot be renamed; copy its rows with INSERT ... SELECT, or empty the original and run "+
			"RESTORE TABLE without AS", t.FullName())
	case moves && t.Refers():
		return fault.New(fault.Unsupported, "table %s cannot move to another namespace, because "+
			"its FILE columns refer to the files of namespace %s", t.FullName(), t.Namespace)
	case moves && len(t.Policies()) > 0:
		return fault.New(fault.InUse, "table %s cannot move to another namespace, because its "+
			"policies would read other tables there; drop the policies first", t.FullName())
	}
	if a.likeMySQL() {
		t.renameConstraints(cmp.Or(t.Label, string(to.Name)))
	}
	original := t.OriginalPath()
	t.Namespace, t.Name, t.CreatedAs = to.Namespace, to.Name, &original
	a.acted = true
	return nil
}

// renameConstraints makes generated names such as posts_ibfk_1 follow the table, as MySQL does.
// Later migrations drop constraints by these names. A name that is too long or taken stays.
func (t *Table) renameConstraints(to string) {
	renamed := func(name, infix string) (string, bool) {
		suffix, ok := strings.CutPrefix(strings.ToLower(name), string(t.Name)+infix)
		name = to + infix + suffix
		return name, ok && utf8.RuneCountInString(name) <= ident.MaxName
	}
	t.ForeignKeys, t.Checks = slices.Clone(t.ForeignKeys), slices.Clone(t.Checks)
	for i, k := range t.ForeignKeys {
		if name, ok := renamed(k.Name, "_ibfk_"); ok && t.foreignKeyNamed(name) < 0 {
			t.ForeignKeys[i].Name = name
		}
	}
	for i, c := range t.Checks {
		name, ok := renamed(c.Name, "_chk_")
		name = strings.ToLower(name)
		if ok && !slices.ContainsFunc(t.Checks, func(c Check) bool { return c.Name == name }) {
			t.Checks[i].Name, t.Checks[i].Label = name, ""
		}
	}
}

// RenameIndex renames a secondary index. From and To are in lower case; see [Index] for Label.
type RenameIndex struct{ From, To, Label string }

func (rename *RenameIndex) apply(a *alteration) error {
	x := a.t.Index(rename.From)
	if x == nil {
		return (&DropIndex{Name: rename.From}).apply(a) // reports the missing index
	}
	if other := a.t.Index(rename.To); other != nil && other != x {
		return fault.New(fault.AlreadyExists, "table %s already has an index named %s",
			a.t.FullName(), rename.To).WithMySQL(fault.MySQLDuplicateIndex)
	}
	x.Name, x.Label, a.acted = rename.To, rename.Label, true
	return nil
}
