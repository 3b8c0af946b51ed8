package flows

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A flow has the rights that its creator has now. They are checked at two levels.
//
// A version is suspended while its creator lacks a right that the definition needs. Its cursors
// stay where they are and its runs are held before their next step, so nothing is lost. The state
// is computed from the account, not stored, so every node agrees on it and it ends as soon as the
// right is back. A demotion alone suspends nothing, because a former dba's flow may need no more
// than a service's rights. Whether it does shows only when a step or a row is refused: that sets
// Version.NeedsRole, which suspends the version until the role is back.
//
// A single owner for whom the creator may not act, such as a dba under a service's flow, must not
// stop the flow for everybody. That owner's changes start no runs, and runs that exist already
// become dead letters.
//
// When a suspended flow is replaced, the old steps must not get the new creator's rights. Unread
// changes and runs that have not begun move to the new version instead.

// errSuspended ends an attempt of a run whose flow is suspended. It does not count as a failure.
var errSuspended = errors.New("the flow is stopped because its creator lacks a right")

// rightsPoll is how often a held run checks whether it may continue.
var rightsPoll = retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}

// creatorOf returns the account of a version's creator and, if the version is suspended, the
// reason. The account is nil if it was dropped.
func (s *Service) creatorOf(v *Version) (by *ddl.User, suspended string, err error) {
	by, _, err = s.Accounts.Account(v.By)
	switch {
	case err != nil:
		return nil, "", err
	case by == nil || by.Deleted != nil || v.Account < by.Reused:
		return nil, fmt.Sprintf("the flow's creator %s no longer has an account; run CREATE OR "+
			"REPLACE FLOW as another user", v.By), nil
	case by.Suspended != nil:
		return by, fmt.Sprintf("the flow's creator %s is suspended; run ALTER USER ... ACCOUNT "+
			"UNLOCK, or CREATE OR REPLACE FLOW as another user", v.By), nil
	}
	if needed := v.requiredRole(); !hasRole(by, needed) {
		return by, fmt.Sprintf("the flow needs the role %s, but its creator %s now has the role %s; "+
			"give the role back, or run CREATE OR REPLACE FLOW", needed, by.ID, by.Role), nil
	}
	if v.Table.Name == "" {
		return by, "", nil
	}
	t, missing := s.Catalog.Snapshot().Table(v.Table.Namespace, string(v.Table.Name))
	if missing == nil && !s.mayRead(by, t) {
		return by, unreadableSource(v), nil
	}
	return by, "", nil
}

func unreadableSource(v *Version) string {
	return fmt.Sprintf("table %s does not exist, or %s is not allowed to read it", v.tableName(), v.By)
}

// requiredRole returns the lowest role with which a version can run.
func (v *Version) requiredRole() ident.Role {
	calls := func(s ast.FlowStep) bool { return s.HTTP != nil }
	switch {
	case v.Cron != "" || v.Action != "" || v.As != "" || slices.ContainsFunc(v.Steps, calls),
		v.involvesFlowTools():
		return ident.RoleDBA
	case v.NeedsRole:
		return v.Role
	case !v.Own && !v.Run:
		return ident.RoleService
	}
	return ident.RoleUser
}

// rolesAscending lists the roles that may have flows.
var rolesAscending = []ident.Role{
	ident.RoleUser, ident.RoleService, ident.RoleDBA, ident.RoleSystem,
}

func hasRole(u *ddl.User, least ident.Role) bool {
	return slices.Index(rolesAscending, u.Role) >= slices.Index(rolesAscending, least)
}

// demoted reports whether the creator has a lower role than when the version was created. Versions
// from release 0.2 record only whether that role was user.
func (v *Version) demoted(by *ddl.User) bool {
	return !hasRole(by, v.Role) || !v.Own && !hasRole(by, ident.RoleService)
}

// suspended reports whether a flow's current version is suspended.
func (s *Service) suspended(f *Flow) (bool, error) {
	_, reason, err := s.creatorOf(&f.Version)
	return reason != "", err
}

// checkSuspended returns errSuspended while a flow must not read changes or resume runs.
func (s *Service) checkSuspended(f *Flow) error {
	is, err := s.suspended(f)
	if is {
		return errSuspended
	}
	return err
}

// rightsIntact reports whether a version's creator has lost no right since creating it.
func (s *Service) rightsIntact(v *Version) (bool, error) {
	by, reason, err := s.creatorOf(v)
	return err == nil && reason == "" && !v.demoted(by), err
}

func (s *Service) mayRead(u *ddl.User, t *ddl.Table) bool {
	rights := access.Rights{ID: session.Identity{Caller: u.ID, Role: u.Role},
		Catalog: s.Catalog.Snapshot()}
	return rights.CheckTable(t, "", false) == nil
}

// actFor returns the reason why an account may not act for a user, or nil. Rights in a group are
// left to each statement, which checks the membership.
func (s *Service) actFor(by *ddl.User, user ident.UserID) (refused, err error) {
	if _, ofGroup := user.Group(); ofGroup || user == "" || user == by.ID {
		return nil, nil
	}
	u, _, err := s.Accounts.Account(user)
	if err != nil {
		return nil, err
	}
	target := access.Target{ID: user, Role: ident.RoleUser}
	if u != nil {
		target.Role, target.Dropped = u.Role, u.Deleted != nil
	}
	refused = access.ActFor(session.Identity{Caller: by.ID, Role: by.Role}, target)
	if fault.Is(refused, fault.PermissionDenied) {
		refused = fault.New(fault.PermissionDenied, "the flow's creator %s, who has the role %s, may "+
			"not act on behalf of user %s; use a flow that a dba has created", by.ID, by.Role, user)
	}
	return refused, nil
}

// authorize returns the creator's account if the creator may run a step of r now.
func (s *Service) authorize(r *run) (*ddl.User, error) {
	by, reason, err := s.creatorOf(r.of)
	switch {
	case err != nil:
		return nil, err
	case reason != "":
		return nil, errSuspended
	}
	if dropped, err := s.ofDroppedGroup(&r.Event); err != nil {
		return nil, err
	} else if dropped {
		return nil, errGroupDropped
	}
	for _, user := range []ident.UserID{r.Event.Owner, r.of.As} {
		refused, err := s.actFor(by, user)
		if err != nil {
			return nil, err
		}
		if refused != nil {
			return nil, refused
		}
	}
	return by, nil
}

// versionFor returns the version that handles a change, nil for none, or errSuspended if the
// change has to stay unread.
func (t *stream) versionFor(f *Flow, c *feed.Change) (*Version, error) {
	v := f.at(c.Seq)
	if v == nil || !v.follows(c.Table, c.Owner) {
		return nil, nil
	}
	by, reason, err := t.creatorOf(v)
	if err == nil && reason != "" && v != &f.Version {
		if v = &f.Version; !v.follows(c.Table, c.Owner) {
			return nil, nil
		}
		by, reason, err = t.creatorOf(v)
	}
	switch {
	case err != nil:
		return nil, err
	case reason != "":
		return nil, errSuspended
	case v.Action != "" || !v.listensTo(c.Op):
		return v, nil
	}
	// A dropped owner's change gets a run, which can be retried after RESTORE USER.
	refused, err := t.actFor(by, c.Owner)
	switch {
	case err != nil:
		return nil, err
	case !fault.Is(refused, fault.PermissionDenied):
		return v, nil
	case v.Role == "" || !v.demoted(by):
		return nil, nil
	}
	if err := t.requireRole(t.ctx, f.ID, v.Number); err != nil {
		return nil, err
	}
	return nil, errSuspended
}

// requireRole sets NeedsRole in a version.
func (s *Service) requireRole(ctx context.Context, flow, version int) error {
	return s.change(ctx, func() error {
		known := s.flow(flow)
		if known == nil {
			return nil
		}
		f, err := s.read(known.FullName())
		if err != nil || f == nil || f.ID != flow {
			return err
		}
		v := f.version(version)
		if v == nil || v.NeedsRole {
			return s.load()
		}
		v.NeedsRole = true
		return s.save(ctx, f)
	})
}

// holdIfSuspended is called after each attempt of a run, with its outcome. If the creator's loss of
// a right ended the attempt, it waits until the run can continue and reports true. Otherwise it
// returns the outcome to record.
func (t *stream) holdIfSuspended(r *run, outcome error) (again bool, err error) {
	switch {
	case errors.Is(outcome, errSuspended):
	case r.of.Role == "",
		// A table that the creator may not read is reported as missing.
		!fault.Is(outcome, fault.PermissionDenied) && !fault.Is(outcome, fault.TableNotFound):
		return false, outcome
	default:
		by, _, err := t.creatorOf(r.of)
		if err != nil || by == nil || !r.of.demoted(by) {
			return false, errors.Join(outcome, err)
		}
		if err := t.requireRole(t.ctx, r.Flow, r.Version); err != nil {
			return false, errors.Join(outcome, err)
		}
	}
	err = t.hold(r)
	return err == nil, err
}

// hold keeps a run in its lane, so that the owner's runs stay in order, until it can continue.
func (t *stream) hold(r *run) error {
	t.mu.Lock()
	r.State = flowrun.Queued
	t.mu.Unlock()
	// The hold may outlast the request ids that keep finished steps from being repeated.
	if err := t.record(r); err != nil {
		return err
	}
	for polls := 1; ; polls++ {
		if err := retry.Sleep(r.ctx, rightsPoll.Delay(polls)); err != nil {
			return err
		}
		if f := t.flow(r.Flow); f != nil {
			if err := t.release(r, f); !errors.Is(err, errSuspended) {
				return err
			}
		}
	}
}

// release prepares a held run to continue, in its own version or in the one that replaced it.
func (t *stream) release(r *run, f *Flow) error {
	v := f.version(r.Version)
	if v == nil {
		return errForgotten
	}
	_, reason, err := t.creatorOf(v)
	if err != nil {
		return err
	}
	if reason != "" {
		if err := t.checkSuspended(f); err != nil {
			return err
		}
		begun := r.Step > 0 || len(r.Steps) > 0
		if v.source() != f.source() || begun && !reflect.DeepEqual(v.Steps, f.Steps) {
			return errStuck(fmt.Sprintf("the creator of version %d of the flow lost a right, and "+
				"version %d has other steps or another source; use RETRY FLOW RUN once %s has the "+
				"right again, or REPLAY FLOW", v.Number, f.Number, v.By))
		}
		v = &f.Version
	}
	t.mu.Lock()
	moved := r.Version != v.Number
	r.Version, r.of = v.Number, v
	t.mu.Unlock()
	if moved {
		return t.record(r)
	}
	return nil
}

// mayInspect reports whether a user who is not a dba may see and repair a run of their flow. A run
// holds values and errors that were read with its creator's rights, so the user must be that
// creator and still have those rights.
func (s *Service) mayInspect(user ident.UserID, r *run) (bool, error) {
	if r.of == nil || r.of.By != user {
		return false, nil
	}
	by, reason, err := s.creatorOf(r.of)
	if err != nil || reason != "" || r.of.demoted(by) {
		return false, err
	}
	refused, err := s.actFor(by, r.Event.Owner)
	return refused == nil && err == nil, err
}

// viewerOf returns the value of question.Viewer for a caller.
func viewerOf(id session.Identity) ident.UserID {
	if manages(id) {
		return ""
	}
	return id.User()
}

// checkViewer answers for a run that the viewer may not inspect as for one that does not exist.
func (s *Service) checkViewer(shard ident.ShardID, q *question) error {
	id := q.Explain + q.Retry + q.Cancel
	if q.Viewer == "" || id == "" {
		return nil
	}
	r, _, err := s.one(shard, id)
	if err != nil {
		return err
	}
	if ok, err := s.mayInspect(q.Viewer, r); ok || err != nil {
		return err
	}
	return errNoRun(id)
}
