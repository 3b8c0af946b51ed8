package schema

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// In a STRICT namespace, a statement is completed with ENFORCED and OWNERS before it becomes a
// definition, so nothing that reads or writes rows depends on the namespace. Parsed statements may
// be shared, so they are copied. See docs/adr/0113-strict-namespaces.md.

// admitStrict refuses a STRICT namespace while release 0.4, which would drop the mark, may run.
func (s *Schema) admitStrict(ctx context.Context, namespaces ...*ddl.Namespace) error {
	if !slices.ContainsFunc(namespaces, func(n *ddl.Namespace) bool { return n.Strict }) {
		return nil
	}
	return upgrade.Release05.Require(ctx, s.Tables, "STRICT namespaces")
}

func (s *Schema) isStrict(name ident.NamespaceID) bool {
	ns, ok := s.Catalog.Snapshot().Namespace(name)
	return ok && ns.Strict
}

// strictTable is n.TableIn for a STRICT namespace.
func strictTable(c *statement.Call, n ast.CreateTable, ns *ddl.Namespace) (*ddl.Table, error) {
	n.Columns, n.ForeignKeys = slices.Clone(n.Columns), slices.Clone(n.ForeignKeys)
	for i := range n.Columns {
		enforceCollation(&n.Columns[i])
	}
	for i, k := range n.ForeignKeys {
		n.ForeignKeys[i] = enforcedKey(*k)
	}
	// MySQL's form of SHOW CREATE TABLE names the binary collation for a table that has none.
	n.Collated = n.Collated || n.Collation != "" && n.Collation != ddl.BinaryCollation
	n.CollationWarnings = nil
	t, warnings, err := n.TableIn(ns)
	if err != nil {
		return nil, err
	}
	// The table of files serves all tables of the namespace, including those of groups.
	if !n.OwnersStated && t.PerUser() && !n.Temporary && !t.ListsFiles() {
		t.Owners = ddl.UserOwners
	}
	return t, refuseIgnored(c, ns.Name, slices.Concat(n.Ignored, warnings)...)
}

// strictAlter returns an ALTER TABLE of t as it applies in a STRICT namespace.
func strictAlter(c *statement.Call, t *ddl.Table, n ast.AlterTable) (*ast.AlterTable, error) {
	n.Actions, n.CollationWarnings = slices.Clone(n.Actions), nil
	for i, action := range n.Actions {
		switch action := action.(type) {
		case *ddl.AddColumn:
			add := *action
			enforceCollation(&add.Column)
			n.Actions[i] = &add
		case *ddl.ModifyColumn:
			modify := *action
			enforceCollation(&modify.Column)
			n.Actions[i] = &modify
		case *ddl.AddForeignKey:
			n.Actions[i] = enforcedKey(*action)
		case *ddl.SetCollation:
			if !t.Collated {
				return nil, fault.New(fault.Unsupported, "table %s was created without a default "+
					"collation; use MODIFY COLUMN ... COLLATE name", t.FullName())
			}
		}
	}
	return &n, refuseIgnored(c, t.Namespace, n.Ignored...)
}

func enforceCollation(c *ddl.Column) { c.Type.Collated = c.Type.Collation != "" }

func enforcedKey(k ddl.AddForeignKey) *ddl.AddForeignKey {
	k.Enforced = true
	return &k
}

// refuseIgnored returns an error if the parser or the caller has found a clause without effect.
func refuseIgnored(c *statement.Call, ns ident.NamespaceID, ignored ...string) error {
	if c.Statement != nil && c.Statement.Warnings != nil {
		ignored = slices.Concat(*c.Statement.Warnings, ignored)
	}
	if len(ignored) == 0 {
		return nil
	}
	return fault.New(fault.Unsupported, "namespace %s is STRICT, so remove the clause that would be "+
		"ignored: %s", ns, ignored[0])
}
