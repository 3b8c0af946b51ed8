package schema

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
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
	case s.Verifier == nil:
		return false, fault.New(fault.Unsupported, "this database can't search for other owners")
	}
	return s.Verifier.HasRowsOfOthers(ctx, t, c.ID.Owner())
}

// actsForOwner reports whether a statement was sent for one user or group.
func actsForOwner(c *statement.Call) bool { return c.ID.As != "" || c.ID.Group != "" }

// loadsDump reports whether the session has the settings with which a mysqldump starts.
func loadsDump(s *result.MySQLSession) bool { return s.SkipForeignKeyChecks && s.NoAutoValueOnZero }

// guardOtherOwners is called before a statement removes all rows of some tables. It refuses to
// remove other owners' rows on behalf of one owner, in a dump, or over MySQL with mysql.exact.
// Other MySQL clients get a warning. A MySQL client can confirm that it means those rows too.
//
// It guards against mistakes and is no access check: writes are not blocked while it searches.
func (s *steps) guardOtherOwners(ctx context.Context, c *statement.Call, tables ...*ddl.Table,
) error {
	refuses := actsForOwner(c)
	confirm := "run it without X-USER-ID, X-Group-ID and EXECUTE"
	switch {
	case c.MySQL == nil && !refuses, c.MySQL != nil && c.MySQL.DropsAllOwners:
		return nil
	case c.MySQL != nil:
		refuses = refuses || c.MySQLExact || loadsDump(c.MySQL)
		confirm = "run SET " + sysvar.DropAllOwners + " = 1 first, for example with mysql --init-command"
	}
	for _, t := range tables {
		switch found, err := s.hasRowsOfOthers(ctx, c, t); {
		case err != nil && refuses:
			return fault.Wrap(fault.Internal, err, "could not check whether %s has rows of other "+
				"owners, which would be removed too (to confirm that, %s)", t.FullName(), confirm)
		case found && refuses:
			return fault.New(fault.NotEmpty, "table %s has rows of owners other than the current one, "+
				"which this statement would remove; use DELETE for one owner's rows, or to remove all, %s",
				t.FullName(), confirm)
		case err != nil:
			warn(c, fmt.Sprintf("this also removed any rows of other owners from %s, which a mysqldump "+
				"does not contain; the search for them failed: %s", t.FullName(), fault.From(err).Message))
		case found:
			warn(c, fmt.Sprintf("this also removed the rows of owners other than the current one from "+
				"%s, which a mysqldump does not contain; mysql.exact refuses that", t.FullName()))
		}
	}
	return nil
}

// These comments have no names in them, since one could end the comment.
const (
	incompleteDump = "-- WARNING: this dump LACKS the rows of other users or groups in this " +
		"table.\n" + dumpAdvice
	uncheckedDump = "-- WARNING: this dump lacks any rows of other users or groups in this table; " +
		"the search for them failed.\n" + dumpAdvice
	dumpAdvice = "-- Loading it into the same database deletes them. Use a backup or kalam dump to " +
		"copy all rows.\n"
)

// WithDumpWarning makes the SHOW CREATE TABLE in statements start with a comment if a dump will
// lack other owners' rows. mysqldump shows no warnings, but it copies that text into its output.
func (s *Schema) WithDumpWarning(statements statement.Table) statement.Table {
	row := statements[dialect.ShowCreateTable]
	show := row.Run
	row.Run = func(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
		a, err := show(ctx, c)
		if err != nil {
			return nil, err
		}
		warning := s.dumpWarning(ctx, c)
		if warning == "" {
			return a, nil
		}
		rows, err := result.All(ctx, a.Rows)
		if err != nil {
			return nil, err
		}
		rows[0][1] = value.NewText(warning + rows[0][1].Str())
		a.Rows = result.Given(rows)
		return a, nil
	}
	return statements
}

// dumpWarning returns the comment for a SHOW CREATE TABLE of a dump that may lack rows, or "". The
// role user must not learn whether others have rows.
func (s *Schema) dumpWarning(ctx context.Context, c *statement.Call) string {
	n, ok := c.Statement.Node.(*ast.ShowCreateTable)
	if !ok || c.MySQL == nil || !c.MySQL.Dumping || c.ID.Role == ident.RoleUser {
		return ""
	}
	t, err := c.Table(&n.TableRef)
	if err != nil { // it is a view
		return ""
	}
	switch found, err := s.hasRowsOfOthers(ctx, c, t); {
	case err != nil:
		return uncheckedDump
	case found:
		return incompleteDump
	}
	return ""
}
