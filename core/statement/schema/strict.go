package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// In a STRICT namespace, a statement is completed with ENFORCED and OWNERS before it becomes a
// definition, so nothing that reads or writes rows depends on the namespace. Parsed statements may
// be shared, so they are copied. See docs/adr/0113-strict-namespaces.md.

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

// checkStrictKey checks a new foreign key of a table in a STRICT namespace.
func checkStrictKey(c *statement.Call, link *ddl.Link) error {
	k, child, parent := link.Key, link.Child, link.Parent
	acts := func(a ddl.ReferentialAction) bool { return a != "" && a != ddl.NoAction }
	// A mysqldump, which skips keys, may have one from before the namespace became strict.
	if parent.Kind != child.Kind && (acts(k.OnDelete) || acts(k.OnUpdate)) && !skipsKeys(c) {
		return refuseIgnored(c, child.Namespace, "ON DELETE and ON UPDATE have no effect on a foreign "+
			"key from a USER table to the SHARED table "+parent.FullName())
	}
	if child.Owners != parent.Owners && child.Owners != ddl.BothOwners &&
		parent.Owners != ddl.BothOwners {
		warn(c, fmt.Sprintf("foreign key %s links the rows of one owner, but %s is for %s and %s for "+
			"%s; give both tables the same OWNERS", k.Name, child.FullName(), child.Owners,
			parent.FullName(), parent.Owners))
	}
	return nil
}

// idleGrantWarnings reports a GRANT of privileges that a grantee already has in t, if it leaves out
// writes that they also have. Its author probably expects those to be forbidden.
func idleGrantWarnings(t *ddl.Table, grant *ddl.SetGrants) (warnings []string) {
	for _, g := range grant.Grantees {
		idle := t.Owners.Admits(g)
		listed := []ddl.Privilege{ddl.SelectPrivilege}
		for _, p := range grant.Privileges {
			had := t.Grant(g, p.Privilege)
			idle, listed = idle && had.Allowed && len(had.Except) == 0, append(listed, p.Privilege)
		}
		var others []string
		for _, p := range ddl.Privileges() {
			if !slices.Contains(listed, p) && t.Grant(g, p).Any() {
				others = append(others, string(p))
			}
		}
		if idle && others != nil {
			warnings = append(warnings, fmt.Sprintf("this GRANT restricts nothing: %s already has these "+
				"privileges, and also %s; to forbid those, run REVOKE %[2]s ON %s FROM %[1]s", g,
				strings.Join(others, ", "), t.SQLName()))
		}
	}
	return warnings
}
