package owner

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
)

// Anybody can edit an archive, so its AUTHOR values prove nothing. An ordinary user's import adds
// rows and files only under that user's name, as an INSERT would.

// requiredAuthor returns the only author that a caller may import for an owner, or "" for any.
func requiredAuthor(id session.Identity, to ident.UserID) ident.UserID {
	if _, ofGroup := to.Group(); ofGroup || id.Role == ident.RoleUser {
		return id.Acting()
	}
	return ""
}

// importer returns the identity that adds the rows and files of an import. It is the author of
// those that name none.
func importer(from *ownerdata.Import) session.Identity {
	id := As(from.Owner)
	if id.Group != "" {
		id.As = from.Author
	} else {
		id.As = from.BoundUser
	}
	id.ExemptFromRules = from.BoundUser == ""
	if !id.ExemptFromRules {
		id.Claims = string(tokenclaim.Deferred)
	}
	return id
}

// authorInFile returns the position of the AUTHOR column in the archive's rows, or -1.
func (m *tableImport) authorInFile() int { return slices.Index(m.columns, m.t.AuthorColumn()) }

// adoptAuthor makes the importing user the author of a row that the exported user wrote, so that
// users can move their data to another id.
func (m *tableImport) adoptAuthor(row []value.Value) {
	i, manifest := m.authorInFile(), manifestOf(m.from.Manifest)
	if i >= 0 && m.from.Author != "" && !manifest.Group && row[i] == text(manifest.Owner) {
		row[i] = text(string(m.from.Author))
	}
}

// checkAuthor refuses to add a row under another user's name.
func (m *tableImport) checkAuthor(row []value.Value) error {
	i := m.authorInFile()
	if i < 0 || m.from.Author == "" || row[i].IsNull() || row[i] == text(string(m.from.Author)) {
		return nil
	}
	return fault.New(fault.PermissionDenied, "the row of table %s with the key %s has the AUTHOR "+
		"%.100q, but you may only add rows as %s; ask a service or dba to import the data",
		m.t.FullName(), shown(row, m.key), row[i].Str(), m.from.Author)
}

// sign fills in the author of a row that an ordinary user adds without one.
func (m *tableImport) sign(row []value.Value) []value.Value {
	if i := m.authorInFile(); i >= 0 && m.from.Author != "" && row[i].IsNull() {
		row = slices.Clone(row)
		row[i] = text(string(m.from.Author))
	}
	return row
}

// aliasOf returns the name under which an exported author's rows are added to a group: an alias if
// the user was erased after the export, or if the id has gone to another account since.
func (m *tableImport) aliasOf(author string) (string, error) {
	exported := manifestOf(m.from.Manifest).At
	e, err := m.Erasures.Last(ident.UserID(author))
	if err != nil {
		return "", err
	}
	if e != nil && (e.Ended == nil || !exported.After(*e.Ended)) {
		return e.Author(), nil
	}
	u, _, err := m.Accounts.Account(ident.UserID(author))
	if u != nil && u.Reused != 0 && exported.Before(u.Created) {
		return ownerdata.DroppedAlias(u.Reused), err
	}
	return author, err
}

// sameRow reports whether a stored row is a row of the archive, as it was exported or as an import
// writes it, with a missing author filled in and generated columns computed.
func (m *tableImport) sameRow(stored, row []value.Value) bool {
	for i, c := range m.columns {
		signed := c == m.t.AuthorColumn() && row[i].IsNull() &&
			stored[i] == text(string(importer(m.from).User()))
		if stored[i] != row[i] && !signed && !m.recomputes(c) {
			return false
		}
	}
	return true
}
