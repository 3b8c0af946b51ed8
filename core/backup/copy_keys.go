package backup

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// detachCopies removes the foreign keys that would tie tables restored under another name to other
// namespaces: a delete there would cascade into the copy, or be refused because of it.
func (r *restoring) detachCopies(tables []*ddl.Table) error {
	if !r.isCopy() {
		return nil
	}
	shared, err := r.sharedTables()
	if err != nil {
		return err
	}
	var statements []string
	for _, t := range tables {
		var kept []ddl.ForeignKey
		for _, k := range t.VerifiedForeignKeys() {
			if k.ParentNamespace == "" || r.isOneWay(t, &k, shared) {
				kept = append(kept, k)
			} else {
				statements = append(statements, addKeyStatement(t, &k))
			}
		}
		t.ForeignKeys = kept
	}
	r.noteNames("foreign keys to other namespaces are left out of the copy, so that changes there "+
		"don't affect it; to add them, run", statements)
	return nil
}

// isOneWay reports whether a key leads from a USER to a SHARED table, whose writes ignore it. A
// parent that this server lacks may be restored later, so the backup decides.
func (r *restoring) isOneWay(child *ddl.Table, k *ddl.ForeignKey, shared map[string]bool) bool {
	isShared := shared[catalog.TableKey(k.ParentNamespace, k.Parent)]
	if parent, err := r.Catalog.Snapshot().Table(k.ParentNamespace, string(k.Parent)); err == nil {
		isShared = parent.Kind == ddl.SharedTable
	}
	return child.Kind == ddl.UserTable && isShared
}

// sharedParents is the member that addSharedParents adds.
type sharedParents struct {
	Names []string `json:"shared_parents,omitempty"`
}

// addSharedParents adds to a table's definition the SHARED tables of other namespaces that it
// refers to, because a namespace's backup lacks their definitions.
func (t *taking) addSharedParents(name string, rec *row.Record) error {
	var child ddl.Table
	if err := catalog.KeptTables.Decode(*rec, &child); err != nil {
		return err
	}
	var parents []string
	for _, k := range child.ForeignKeys {
		p, err := t.Catalog.Snapshot().Table(k.ParentNamespace, string(k.Parent))
		if err == nil && p.Kind == ddl.SharedTable {
			parents = append(parents, catalog.TableKey(p.Namespace, p.Name))
		}
	}
	if parents == nil {
		return nil
	}
	return editDocument(catalog.KeptTables, name, rec, func(p *sharedParents) { p.Names = parents })
}

// sharedTables returns the names of the SHARED tables that the backup defines or refers to.
func (r *restoring) sharedTables() (map[string]bool, error) {
	docs, err := decodeDocs[struct {
		ddl.Table
		sharedParents
	}](r.chain, catalog.KeptTables, nil)
	shared := make(map[string]bool)
	for _, d := range docs {
		shared[nameOf(d.pk)] = d.value.Kind == ddl.SharedTable
		for _, parent := range d.value.Names {
			shared[parent] = true
		}
	}
	return shared, err
}

// addKeyStatement returns the ALTER TABLE that gives t a key to another namespace.
func addKeyStatement(t *ddl.Table, k *ddl.ForeignKey) string {
	var columns []string
	for _, at := range t.ForeignKeyColumns(k) {
		columns = append(columns, t.Columns[at].Name)
	}
	s := "ALTER TABLE " + joinQuoted(".", string(t.Namespace), string(t.Name)) +
		" ADD CONSTRAINT " + quote.Ident(k.Name) + " FOREIGN KEY (" + joinQuoted(", ", columns...) +
		") REFERENCES " + joinQuoted(".", string(k.ParentNamespace), string(k.Parent)) +
		" (" + joinQuoted(", ", k.ParentColumns...) + ")"
	if k.OnDelete != "" {
		s += " ON DELETE " + string(k.OnDelete)
	}
	if k.OnUpdate != "" {
		s += " ON UPDATE " + string(k.OnUpdate)
	}
	return s + " ENFORCED"
}

func joinQuoted(separator string, names ...string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote.Ident(name)
	}
	return strings.Join(quoted, separator)
}
