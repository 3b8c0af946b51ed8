package owner

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// An export is a read and an import is a write, so grants and policies bind them as they would
// bind the statements of the caller who asked for them.

// exportGrantee returns the grantee as which a caller exports an owner, or "" if no rules apply.
func exportGrantee(id session.Identity, owner ident.UserID) ddl.Grantee {
	if !access.BoundByRules(id, owner) {
		return ""
	}
	if _, ofGroup := owner.Group(); ofGroup {
		return ddl.AdminGrantee // other members may not export a group
	}
	return ddl.UserGrantee
}

// withheldTables returns the tables that one of the grantees may not read. It does not look at
// their rows, because even their presence is hidden.
func withheldTables(tables *catalog.Snapshot, grantees ...ddl.Grantee) (names []string) {
	for _, t := range tables.All() {
		lacks := func(g ddl.Grantee) bool { return !t.Grant(g, ddl.SelectPrivilege).Allowed }
		if t.State == ddl.Ready && !t.DBAOnly && slices.ContainsFunc(grantees, lacks) {
			names = append(names, t.FullName())
		}
	}
	return names
}

// withheldNote returns the end of an export job's message, or "" if the export is complete.
func (o *Owners) withheldNote(export string) (string, error) {
	var e Export
	if _, err := o.Get(catalog.KeptExports, export, &e); err != nil {
		return "", err
	}
	grantees := []ddl.Grantee{e.Grantee}
	if e.Grantee == ddl.UserGrantee && !e.OwnOnly { // it includes what the user wrote in groups
		grantees = ddl.Grantees()
	}
	names := withheldTables(o.Catalog.Snapshot(), grantees...)
	if len(names) == 0 {
		return "", nil
	}
	return "; left out where SELECT is not granted: " + strings.Join(names, ", "), nil
}

// importingUser returns the user whose rules bind a caller's import, or "" if none do.
func importingUser(id session.Identity, to ident.UserID) ident.UserID {
	if access.BoundByRules(id, to) {
		return id.Acting()
	}
	return ""
}

// checkReadable refuses an import into a table that the user may not read. Its comparison with the
// stored rows would reveal them.
func (m *tableImport) checkReadable(ctx context.Context) error {
	if m.t.Rules == nil || m.from.BoundUser == "" {
		return nil
	}
	req := exec.Request{SQL: "SELECT 1 FROM " + nameOf(m.t) + " LIMIT 0"}
	return m.Run(ctx, importer(m.from), req, func(*exec.Result) error { return nil })
}
