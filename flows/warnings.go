package flows

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// nameChecker is the part of the query engine that resolves a statement's names without running
// it. Host.Checks implements it.
type nameChecker interface {
	CheckNames(ctx context.Context, sql string, env *result.Env) error
}

// warnings returns the first problem of each step that would fail if it ran now, such as a table,
// column or function that does not exist. These are not errors, because an earlier step or a later
// statement of a schema file may create the table or column. f must have passed check.
//
// Names are resolved with the creator's rights, so a table that the creator may not know of gives
// the same warning as a missing one.
func (s *Service) warnings(ctx context.Context, c *statement.Call, f *Flow) ([]string, error) {
	checker, ok := s.Checks.(nameChecker)
	if !ok {
		return nil, nil
	}
	rights := c.Rights()
	rights.Seen = nil // no rows are read, so there is nothing to audit
	env := &result.Env{Catalog: rights.Catalog, Namespace: f.Namespace, Rights: rights,
		Caller: rights.ID.Caller}
	var source *ddl.Table
	if f.Table.Name != "" {
		var err error
		if source, err = env.Catalog.Table(f.Table.Namespace, string(f.Table.Name)); err != nil {
			return nil, err
		}
	}
	var warnings []string
	for i := range f.Steps {
		names := &nameResolver{service: s, version: &f.Version, namespace: f.Namespace, step: i,
			inSource: hasColumn(source), skipMissing: true}
		sql, err := queryOf(names, &f.Steps[i])
		if err == nil && sql != "" {
			err = checker.CheckNames(ctx, sql, env)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if failsForAnyValues(err) {
			warnings = append(warnings, fmt.Sprintf("step %s would fail now: %s", f.Steps[i].Name,
				fault.From(err).Message))
		}
	}
	return warnings, nil
}

// queryOf returns what a step sends to the query engine, with parameters in place of the flow's
// values, or "" if it sends nothing.
func queryOf(names *nameResolver, step *ast.FlowStep) (string, error) {
	text := textOf(step)
	if text == "" {
		return "", nil
	}
	if step.HTTP != nil || step.Run != nil {
		text = "SELECT " + text
	}
	params := 0
	sql, err := names.rewrite(text, func(string, []string) (string, error) {
		params++
		return "$" + strconv.Itoa(params), nil
	})
	if err != nil {
		return "", err
	}
	parsed, err := dialect.Parse(sql, dialect.Limits{})
	if err != nil || len(parsed) != 1 {
		return "", err
	}
	switch parsed[0].Kind {
	case dialect.Select, dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete:
		return parsed[0].Text, nil
	}
	return "", nil
}

// failsForAnyValues reports whether an error of CheckNames is about the statement's text. Others,
// such as a type mismatch, may come from the stand-ins for the flow's values.
func failsForAnyValues(err error) bool {
	if absent, ok := errors.AsType[*catalog.Absent](err); ok && absent.Table == ddl.FilesTable {
		return false // it is created at its first use
	}
	return fault.Is(err, fault.NamespaceNotFound) || fault.Is(err, fault.TableNotFound) ||
		fault.Is(err, fault.ColumnNotFound) || fault.Is(err, fault.InvalidSQL)
}
