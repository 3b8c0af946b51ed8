package storedstate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

var anyName = named(`.*`)

func named(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?s)^(?:` + pattern + `)$`) }

var byTable = mustIndex(kinds)

// mustIndex groups kinds by table. It panics if one is invalid or a stored system table has none,
// so a program with such a mistake does not start.
func mustIndex(kinds []*Kind) map[ident.TableID][]*Kind {
	index := make(map[ident.TableID][]*Kind)
	for i, k := range kinds {
		if problem := k.problem(); problem != "" {
			panic(fmt.Sprintf("storedstate: correct kind %d in kinds.go: %s", i, problem))
		}
		if k.Table != nil {
			id := k.Table.Table().ID
			index[id] = append(index[id], k)
		}
	}
	for _, table := range catalog.AllKept() {
		if def := table.Table(); index[def.ID] == nil {
			panic(fmt.Sprintf("storedstate: declare the table %s in kinds.go", def.Name))
		}
	}
	return index
}

func (k *Kind) problem() string {
	switch {
	case k.Names == nil, k.Owner == 0, k.Since == 0, k.Backup == 0, k.Export == 0,
		k.Erasure == 0, k.Drop == 0, k.Split == 0, k.Sealed == "":
		return "every field needs a value"
	case (k.Restore.way == 0) == (k.Restore.Reason == ""):
		return "it needs either a way to restore it or the reason why there is none"
	case k.Backup == NoBackup && k.Restore.way != 0:
		return "a restore needs a backup"
	case k.Sealed != NoSecrets && (k.Restore == Copied || k.Restore == CopiedWithDatabase):
		return "another server can't decrypt copied secrets"
	case k.Owner.InKey() && (k.Split != Moves || k.Drop == NotDropped):
		return "an owner's state must move and be dropped with the owner"
	case k.Erasure == EraseRows && k.Drop != DropWithOwner:
		return "EraseRows needs DropWithOwner"
	}
	return ""
}

// OfRows returns the kind of a table's rows, or nil for a system table.
func OfRows(t *ddl.Table) *Kind { return rowKinds[t.Kind] }

// InTable returns the kinds in a stored system table, and none for any other table.
func InTable(id ident.TableID) []*Kind { return byTable[id] }

// OfDocument returns the kind of a document, given the owner in its key, or nil if it has none.
func OfDocument(table ident.TableID, owner ident.UserID, name string) *Kind {
	for _, k := range byTable[table] {
		if (k.Owner != NamedGroup || owner == "") && (k.Names == anyName || k.Names.MatchString(name)) {
			return k
		}
	}
	return nil
}

// Tables returns the stored system tables with a matching kind, in the order of the declarations.
func Tables(match func(*Kind) bool) (tables []*catalog.Kept) {
	for _, k := range kinds {
		if k.Table != nil && match(k) && !slices.Contains(tables, k.Table) {
			tables = append(tables, k.Table)
		}
	}
	return tables
}

// Tables returns the stored system tables that a step of an erasure covers.
func (e Erasure) Tables() []*catalog.Kept {
	return Tables(func(k *Kind) bool { return k.Erasure == e })
}

// MovesByContent reports whether a split moves documents of a table whose keys have no owner.
func MovesByContent(table ident.TableID) bool {
	return slices.ContainsFunc(byTable[table], func(k *Kind) bool {
		return k.Split == Moves && !k.Owner.InKey()
	})
}

// NamespaceOf returns the namespace that owns a document, or "" if none does.
func (k *Kind) NamespaceOf(name string, decode func(doc any) error) (ident.NamespaceID, error) {
	switch k.Owner {
	case Namespace:
		if namespace, _, ok := strings.Cut(name, "."); ok || k.Table == catalog.KeptNamespaces {
			return ident.NamespaceID(namespace), nil
		}
	case NamespaceField:
		var doc struct{ Namespace ident.NamespaceID }
		err := decode(&doc)
		return doc.Namespace, err
	}
	return "", nil
}
