package schema

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// collationVersions returns the version of the collations for the new columns of a namespace, and
// for those that a statement converts. New columns follow the outdated ones of their namespace, so
// that foreign keys and joins between them work.
func (s *steps) collationVersions(ns ident.NamespaceID) (added, converted uint8) {
	if s.Catalog.Snapshot().HasOutdatedCollation(ns) {
		return 0, ddl.LatestCollationVersion
	}
	return ddl.LatestCollationVersion, ddl.LatestCollationVersion
}

// chooseCollationVersions selects the version of the collations of a new table. A column of a
// foreign key follows its parent.
func (s *steps) chooseCollationVersions(t *ddl.Table) error {
	s.chooseClauseCollations(nil, t)
	if !slices.ContainsFunc(t.Columns, hasOutdatedCollation) {
		return nil
	}
	version, _ := s.collationVersions(t.Namespace)
	t.Columns = slices.Clone(t.Columns)
	for i := range t.Columns {
		if c := &t.Columns[i]; hasOutdatedCollation(*c) {
			if parent := s.referencedType(t, c.ID); parent != nil {
				c.Type.SetCollationVersion(parent.CollationVersion)
			} else {
				c.Type.SetCollationVersion(version)
			}
		}
	}
	return t.Validate() // the labels of an ENUM may have become equal
}

func hasOutdatedCollation(c ddl.Column) bool { return c.Type.HasOutdatedCollation() }

// referencedType returns the type of a column of another table that a column refers to, or nil.
func (s *steps) referencedType(t *ddl.Table, column ident.ColumnID) *ddl.Type {
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		ns, name := t.ParentOf(k)
		n := slices.Index(k.Columns, column)
		parent, err := s.Catalog.Snapshot().Table(ns, string(name))
		if err != nil || n < 0 || n >= len(k.ParentColumns) { // checkForeignKeys reports errors
			continue
		}
		if at := parent.Column(k.ParentColumns[n]); at >= 0 {
			return &parent.Columns[at].Type
		}
	}
	return nil
}

// chooseClauseCollations selects the version for COLLATE in a table's expressions, when it gets the
// first such expression. previous is nil for a new table.
func (s *steps) chooseClauseCollations(previous, next *ddl.Table) {
	if hasCollateClause(next) && (previous == nil || !hasCollateClause(previous)) {
		next.ClauseCollations = ddl.LatestCollationVersion
	}
}

func hasCollateClause(t *ddl.Table) bool {
	has := func(text string) bool { return strings.Contains(strings.ToUpper(text), "COLLATE") }
	return slices.ContainsFunc(t.Checks, func(c ddl.Check) bool { return has(c.Expr) }) ||
		slices.ContainsFunc(t.Columns, func(c ddl.Column) bool {
			return c.Generated != nil && has(c.Generated.Expr) ||
				c.Default != nil && c.Default.Func == ddl.FuncExpression && has(c.Default.Text)
		})
}

// warnOfLanguages warns of each collation for a language that next enforces and old, which may be
// nil, does not.
func warnOfLanguages(c *statement.Call, old, next *ddl.Table) {
	var known []string
	if old != nil {
		known = languageCollations(old)
	}
	for _, name := range languageCollations(next) {
		if !slices.Contains(known, name) {
			warn(c, "collation "+name+" is applied without the rules of its language, so it sorts and "+
				"compares some letters differently than in MySQL; use "+ddl.DefaultCollation+", or "+
				"utf8mb4_0900_as_ci to keep accented letters distinct")
		}
	}
}

// languageCollations lists the collations of t's columns that MySQL adapts to a language.
func languageCollations(t *ddl.Table) (names []string) {
	for _, column := range t.Columns {
		name := column.Type.Collation
		parts := strings.Split(name, "_") // the character set comes first
		if column.Type.Collated && len(parts) > 2 && !slices.Contains(names, name) &&
			!slices.Contains([]string{"0900", "general", "unicode"}, parts[1]) {
			names = append(names, name)
		}
	}
	return names
}
