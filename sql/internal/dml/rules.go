package dml

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Grants are checked once for a statement, before it reads anything, so that a refusal does not
// depend on the rows. Policies are checked for each row, by what happens to that row: an upsert
// meets the INSERT policies for a new key, and the UPDATE policies for an existing one.
//
// A policy's subqueries see the statement's earlier rows, as if each row had its own statement.
// Otherwise one INSERT of six rows would pass a limit of three.

// Policy evaluates a policy during one statement.
type Policy interface {
	// Allows reports whether the condition is true. stored includes the system columns. It is nil
	// for an INSERT, and written is nil for a DELETE.
	Allows(stored, written []value.Value) (bool, error)
	// ReadsTables reports whether the condition has a subquery on a table.
	ReadsTables() bool
	// Reads reports whether it has one on a certain table.
	Reads(ident.TableID) bool
	// See makes the subqueries run again, with pending in place of the transaction's writes.
	See(pending *writeset.Set) error
	Close() error
}

// OpenPolicy prepares a policy for a grantee's writes to an owner's rows.
type OpenPolicy func(
	f *expr.Frame, t *ddl.Table, p *ddl.Policy, owner ident.UserID, grantee ddl.Grantee,
) (Policy, error)

// checkGrants finds out which rules bind the statement, and refuses it if a privilege is missing.
func (s *statement) checkGrants() error {
	for _, t := range s.targets {
		if t.def.Rules == nil {
			continue
		}
		grantee, err := s.x.Env.Grantee(t.def, s.x.Sources[t.Table.Number].Owner)
		if err == nil && grantee != "" {
			s.checksUpdates = slices.ContainsFunc(t.def.Policies(), func(p ddl.Policy) bool {
				return p.Applies(grantee, ddl.UpdatePrivilege)
			})
			err = s.requirePrivileges(t, grantee)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *statement) requirePrivileges(t *target, grantee ddl.Grantee) error {
	var err error
	require := func(p ddl.Privilege, because string, columns ...int) {
		if err != nil {
			return
		}
		if err = t.def.Require(grantee, p, columns...); err != nil && because != "" {
			err = fault.New(fault.PermissionDenied, "%s, and %s", because, detail.MessageOf(err))
		}
	}
	assigned, reads := make([]int, len(t.Set)), s.Filtered
	for i, a := range t.Set {
		assigned[i] = a.Column
		reads = reads || a.Value != nil && a.Value.Free.Overlaps(t.Table.Regs())
	}
	switch s.Kind {
	case rel.Insert:
		require(ddl.InsertPrivilege, "", s.namedColumns()...)
	case rel.Update:
		require(ddl.UpdatePrivilege, "", assigned...)
	case rel.Delete:
		require(ddl.DeletePrivilege, "")
	}
	switch s.Conflict.Action {
	case rel.Replace:
		require(ddl.DeletePrivilege, "REPLACE deletes the row that it replaces")
	case rel.UpdateOnDuplicate, rel.DoUpdate:
		require(ddl.UpdatePrivilege, "", assigned...)
		reads = true // the number of affected rows reveals the stored values
	}
	if reads || s.Returning != nil {
		require(ddl.SelectPrivilege, "the statement reads the rows that it writes")
	}
	if s.x.Env.Binds {
		require(ddl.DeletePrivilege, "a bound row is deleted when the connection ends")
	}
	return err
}

// namedColumns returns the columns that an INSERT gives values for.
func (s *statement) namedColumns() []int {
	if len(s.rows) == 1 && len(s.rows[0]) == 0 { // VALUES ()
		return nil
	}
	return s.Columns
}

// checkPolicies refuses the write of a row unless all policies that apply to it are true.
func (w *writer) checkPolicies(event ddl.Privilege, stored, written []value.Value) error {
	if w.grantee == "" {
		return nil
	}
	policies := w.def.Policies()
	for i := range policies {
		p := &policies[i]
		if !p.Applies(w.grantee, event) {
			continue
		}
		allowed, err := w.evaluate(i, stored, written)
		if err != nil {
			return err
		}
		if !allowed {
			return fault.New(fault.PermissionDenied, "policy %s of table %s does not allow this %s, "+
				"so nothing was changed; it requires %s", p.Name, w.def.FullName(), event,
				fault.Excerpt(p.Expr, maxPolicyExcerpt))
		}
	}
	return nil
}

const maxPolicyExcerpt = 200

func (w *writer) evaluate(policy int, stored, written []value.Value) (_ bool, err error) {
	if w.policies == nil {
		w.policies = make([]Policy, len(w.def.Policies()))
	}
	if w.policies[policy] == nil {
		w.policies[policy], err = w.openPolicy(&w.x.Frame, w.def, &w.def.Policies()[policy],
			w.source.Owner, w.grantee)
		if err != nil {
			return false, err
		}
	}
	if p := w.policies[policy]; w.set.Len() > 0 && w.readsWrites(p) {
		if err := cmp.Or(p.See(w.earlierWrites()), w.x.Err()); err != nil {
			return false, err
		}
	}
	allowed, err := w.policies[policy].Allows(stored, written)
	if err != nil && w.policies[policy].ReadsTables() { // the caller needs no right to those
		err = privacy.ConcealValues(err, "the tables in policy "+w.def.Policies()[policy].Name)
	}
	return allowed, err
}

// readsWrites reports whether a policy, which may be nil, reads a table that the statement changes.
func (w *writer) readsWrites(p Policy) bool {
	return p != nil && (p.Reads(w.def.ID) || slices.ContainsFunc(w.targets, func(t *target) bool {
		return t.def.Rules != nil && p.Reads(t.def.ID)
	}))
}

// earlierWrites returns the writes of the transaction, and those of the statement so far.
func (s *statement) earlierWrites() *writeset.Set {
	pending := s.x.Env.Pending
	if pending == nil || pending.Len() == 0 {
		return &s.set
	}
	if s.merged == nil {
		s.x.Grow(pending.Len() * writeOverhead)
		s.merged = pending.Clone()
		s.merged.Merge(&s.set)
	}
	return s.merged
}

func (w *writer) closePolicies() (err error) {
	for _, p := range w.policies {
		if p != nil {
			err = errors.Join(err, p.Close())
		}
	}
	return err
}

// checkReplace checks the rows that a REPLACE overwrites. It could get around the rules for UPDATE
// or for DELETE, so it has to meet both.
func (in *inserter) checkReplace(conflicts []*storedRow) error {
	if in.grantee == "" {
		return nil
	}
	for _, old := range conflicts {
		var changed []int
		for i, v := range in.vals {
			if v != old.vals[i] {
				changed = append(changed, i)
			}
		}
		if err := in.def.Require(in.grantee, ddl.UpdatePrivilege, changed...); err != nil {
			return fault.New(fault.PermissionDenied, "REPLACE changes an existing row, and %s",
				detail.MessageOf(err))
		}
		if err := in.checkPolicies(ddl.UpdatePrivilege, old.vals, in.vals); err != nil {
			return err
		}
		if err := in.checkPolicies(ddl.DeletePrivilege, old.vals, nil); err != nil {
			return err
		}
	}
	return in.checkPolicies(ddl.InsertPrivilege, nil, in.vals)
}

// checkBound checks the deletion of a row that is being bound to a connection. The deletion
// itself cannot be refused later, since nobody would learn of it.
func (w *writer) checkBound(vals []value.Value) error {
	if w.grantee == "" || !w.x.Env.Binds {
		return nil
	}
	return w.checkPolicies(ddl.DeletePrivilege, vals, nil)
}
