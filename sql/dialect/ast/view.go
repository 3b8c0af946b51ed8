package ast

import "github.com/kalamdb/kalamdb-go/commons/ident"

// CreateView is CREATE [OR REPLACE] VIEW v [(column, ...)] AS query, or ALTER VIEW.
type CreateView struct {
	TableRef
	Label     string `json:"-"` // the name as it was written, if it has capitals
	Replace   bool
	MustExist bool     // ALTER VIEW
	Columns   []string // as written; nil if the query names them
	Algorithm string   // MERGE, TEMPTABLE or ""
	Query     string   // on one line, without comments
}

// DropView is DROP VIEW [IF EXISTS] v, ....
type DropView struct {
	Views    []TableRef // at least one
	IfExists bool
}

// Target returns the first view; see [AboutTable].
func (n *DropView) Target() (ident.NamespaceID, ident.TableName) { return n.Views[0].Target() }

// ShowCreateView is SHOW CREATE VIEW v.
type ShowCreateView struct{ TableRef }

// ShowCatalog is a SHOW or DESCRIBE statement in a form that has MySQL's columns on every
// protocol. The kind of the statement says what it lists.
type ShowCatalog struct {
	// Namespace is "" for the current one. Name is set in statements about one table.
	Namespace ident.NamespaceID
	Name      ident.TableName

	Full        bool
	IfNotExists bool    // of SHOW CREATE DATABASE
	Like        *string // the pattern, or nil
	Where       string  // the condition, or ""
}

func (*CreateView) node()     {}
func (*DropView) node()       {}
func (*ShowCreateView) node() {}
func (*ShowCatalog) node()    {}
