package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A CHECK constraint is added while its table is being written, in the same steps as an index:
//
//  1. A new schema version has the constraint, marked as Unverified, and all shards are fenced.
//     From here on every write obeys the constraint, and a write or transaction that was planned
//     without it is rejected.
//  2. All rows are read and verified. A row that changes meanwhile obeys the constraint already,
//     so the scan needs neither a lock nor a single snapshot.
//  3. Another version removes the mark, or the constraint if a row violates it.
//
// After a crash or a change of leader, recovery finds the mark and removes the constraint. The
// constraints that the same statement drops stay in force until step 3, so the statement takes
// effect completely or not at all.
//
// Verifying before the fence would spare writers from errors about a constraint that is then
// rejected, but it would miss the rows that are written during the scan.

// admitChecks refuses a definition with new constraints that can't be enforced.
func (s *steps) admitChecks(ctx context.Context, next *ddl.Table) error {
	if !next.Verifying() {
		return nil
	}
	if s.Verifier == nil || s.Verifier.Checks == nil {
		return fault.New(fault.Unsupported, "this query engine can't verify existing rows against "+
			"a CHECK constraint; declare the constraint in CREATE TABLE")
	}
	recordDialect(next)
	// An existing constraint that this release can't evaluate must not prevent its replacement.
	added := *next
	added.Checks = slices.DeleteFunc(slices.Clone(next.Checks),
		func(c ddl.Check) bool { return !c.Unverified })
	return s.Checks.CompileChecks(ctx, &added)
}

// addChecks runs an ALTER TABLE that adds constraints, and maybe indexes. Other tables may be
// changed while the rows are verified.
func (s *Schema) addChecks(ctx context.Context, c *statement.Call, n *ast.AlterTable) (
	string, error,
) {
	var t *ddl.Table // has the unverified constraints
	message, err := inTurn(s, func(
		in *steps, ctx context.Context, c *statement.Call, n *ast.AlterTable,
	) (string, error) {
		message, err := in.alterTable(ctx, c, n)
		// The new version may be stored despite an error, if a shard could not be fenced.
		now, lookup := c.Table(&n.TableRef)
		if lookup == nil && (now.Verifying() || now.Building()) && s.notBuilding(now) == nil {
			t = now
			s.building.Store(t.ID, struct{}{})
		}
		if err == nil && !n.IfExists {
			err = lookup
		}
		return message, err
	})(ctx, c)
	if t == nil {
		return message, err
	}
	defer s.building.Delete(t.ID)
	ctx = context.WithoutCancel(ctx)
	if err == nil && t.Verifying() {
		err = s.verifyRows(ctx, c, t)
	}
	if err == nil && t.Building() {
		filling, cancel := context.WithTimeout(ctx, buildTimeout)
		err = s.fillIndexes(filling, c, t)
		cancel()
	}
	if err == nil {
		message, err = s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			if t.Building() {
				if err := in.completeIndexes(ctx, t); err != nil || !t.Verifying() {
					return message + "; the index is built and in use", err
				}
			}
			return in.acceptChecks(ctx, t)
		})
	}
	if err == nil {
		return message, nil
	}
	_, undo := s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
		if err := in.rejectChecks(ctx, t); err != nil || !t.Building() {
			return "", err
		}
		return "", in.giveUpIndexes(ctx, t)
	})
	if undo != nil {
		return "", errors.Join(err, fmt.Errorf("remove the unverified CHECK constraint: %w", undo))
	}
	return "", err
}

// verifyRows returns a fault.CheckViolation if a row of t violates a new constraint.
func (s *Schema) verifyRows(ctx context.Context, c *statement.Call, t *ddl.Table) error {
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	v, err := s.Verifier.Verify(ctx, t)
	if v == nil {
		return err
	}
	if v.ForeignKey != "" {
		return orphanError(c, t, v)
	}
	const maxExcerpt = 200
	text := fmt.Sprintf("cannot add CHECK %s (%s) to %s", v.Check,
		fault.Excerpt(v.Expr, maxExcerpt), t.FullName())
	if !mayReadRow(c, t, v.Owner) {
		return fault.New(fault.CheckViolation, "%s: a row that you may not read violates it; run "+
			"the statement as root to see which", text)
	}
	row := describeRow(v.Owner, v.Key)
	problem := row + " violates it"
	if v.Failure != "" {
		problem = fmt.Sprintf("it can't be evaluated for %s (%s)", row, v.Failure)
	}
	return fault.New(fault.CheckViolation,
		"%s: %s; update or delete such rows, then run the statement again", text, problem)
}

// mayReadRow reports whether the error may show the row's owner and key. A service may alter a
// table in which it can't read every owner's rows.
func mayReadRow(c *statement.Call, t *ddl.Table, owner ident.UserID) bool {
	return c.ID.Caller == system.RootUser || c.Rights().CheckTable(t, owner, false) == nil
}

// acceptChecks makes the verified constraints of t permanent.
// REQUIRES: no other change of the catalogue runs.
func (s *steps) acceptChecks(ctx context.Context, t *ddl.Table) (string, error) {
	stored, err := s.storedTable(t)
	if err != nil {
		return "", err
	}
	if stored == nil || stored.Version != t.Version {
		return "", fault.New(fault.TransactionConflict, "another node became the leader of the "+
			"system tables and removed the new CHECK constraint of table %s; run the statement again",
			t.FullName())
	}
	return fmt.Sprintf("table %s changed, its schema version is %d; all rows satisfy its CHECK "+
		"constraints", t.FullName(), t.Version+1), s.settleChecks(applied.Mark(ctx), stored, true)
}

// rejectChecks removes the unverified constraints of t, if it still has any.
// REQUIRES: no other change of the catalogue runs.
func (s *steps) rejectChecks(ctx context.Context, t *ddl.Table) error {
	stored, err := s.storedTable(t)
	if stored == nil || !stored.Verifying() {
		return err
	}
	return s.settleChecks(ctx, stored, false)
}

func (s *steps) settleChecks(ctx context.Context, stored *ddl.Table, accept bool) error {
	next, err := ddl.Alter(stored, []ddl.Action{ddl.SettleChecks{Accept: accept}},
		ddl.Origin{Now: s.Now().UTC(), By: stored.ChangedBy})
	if err != nil {
		return err
	}
	return s.alter(ctx, stored, next)
}

// storedTable returns the stored definition of t, or nil if the table is gone.
func (s *steps) storedTable(t *ddl.Table) (*ddl.Table, error) {
	var stored ddl.Table
	seq, err := s.Get(catalog.KeptTables, catalog.TableKey(t.Namespace, t.Name), &stored)
	if err != nil || seq == 0 || stored.ID != t.ID {
		return nil, err
	}
	return &stored, nil
}
