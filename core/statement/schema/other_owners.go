package schema

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/sysvar"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// A MySQL client sees the rows of one owner, but its DROP and TRUNCATE remove those of all. So a
// dump lacks rows, and loading it destroys them.

// hasRowsOfOthers reports whether t has rows of an owner that the statement does not run for.
func (s *Schema) hasRowsOfOthers(ctx context.Context, c *statement.Call, t *ddl.Table) (
	bool, error,
) {
	switch {
	case !t.PerUser():
		return false, nil
	case s.Verifier == nil || s.UpgradedTo04 != nil && !s.UpgradedTo04():
		return false, fault.New(fault.Unsupported, "the search needs CLUSTER UPGRADE")
	}
	return s.Verifier.HasRowsOfOthers(ctx, t, c.ID.Owner())
}

// guardOtherOwners is called before a statement removes all rows of some tables. If a MySQL client
// has not confirmed that it means other owners' rows too, it warns, or with mysql.exact refuses.
//
// It guards against mistakes and is no access check: writes are not blocked while it searches.
func (s *steps) guardOtherOwners(ctx context.Context, c *statement.Call, tables ...*ddl.Table,
) error {
	if c.MySQL == nil || c.MySQL.DropsAllOwners {
		return nil
	}
	const confirm = "to confirm that, run SET " + sysvar.DropAllOwners + " = 1 first, for " +
		"example with mysql --init-command"
	for _, t := range tables {
		switch found, err := s.hasRowsOfOthers(ctx, c, t); {
		case err != nil && c.MySQLExact:
			return fault.Wrap(fault.Internal, err, "could not check whether %s has rows of other "+
				"owners, which would be removed too (%s)", t.FullName(), confirm)
		case found && c.MySQLExact:
			return fault.New(fault.NotEmpty, "table %s has rows of owners other than the current one, "+
				"which this statement would remove and a mysqldump does not contain; %s", t.FullName(),
				confirm)
		case found:
			warn(c, fmt.Sprintf("this also removed the rows of owners other than the current one from "+
				"%s, which a mysqldump does not contain; mysql.exact refuses that", t.FullName()))
		}
	}
	return nil
}

// incompleteDump has no names in it, since one could end the comment.
const incompleteDump = "-- WARNING: this dump LACKS the rows of other users or groups in this " +
	"table.\n-- Loading it into the same database deletes them. Use a backup to copy all rows.\n"

// WithDumpWarning makes the SHOW CREATE TABLE in statements start with a comment if a dump will
// lack other owners' rows. mysqldump shows no warnings, but it copies that text into its output.
func (s *Schema) WithDumpWarning(statements statement.Table) statement.Table {
	row := statements[dialect.ShowCreateTable]
	show := row.Run
	row.Run = func(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
		a, err := show(ctx, c)
		if err != nil || !s.dumpsPartOfTable(ctx, c) {
			return a, err
		}
		rows, err := result.All(ctx, a.Rows)
		if err != nil {
			return nil, err
		}
		rows[0][1] = value.NewText(incompleteDump + rows[0][1].Str())
		a.Rows = result.Given(rows)
		return a, nil
	}
	return statements
}

// dumpsPartOfTable reports whether a SHOW CREATE TABLE is for a dump that is known to lack rows.
// The role user must not learn whether others have rows.
func (s *Schema) dumpsPartOfTable(ctx context.Context, c *statement.Call) bool {
	n, ok := c.Statement.Node.(*ast.ShowCreateTable)
	if !ok || c.MySQL == nil || !c.MySQL.Dumping || c.ID.Role == ident.RoleUser {
		return false
	}
	t, err := c.Table(&n.TableRef)
	if err != nil { // it is a view
		return false
	}
	found, err := s.hasRowsOfOthers(ctx, c, t)
	return err == nil && found
}
