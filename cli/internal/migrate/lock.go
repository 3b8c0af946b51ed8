package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// A file locks tables with the namespace option kalam_locked, and the app's writes then wait. A run
// keeps these invariants for the steps under a lock:
//
//  1. The lock is held without a gap from the fill to the end of the switch. Otherwise the old app
//     could write a value that the fill has not seen, and the switch would drop it.
//  2. After a failure, the lock is released if the old app can work with what has been done. The
//     constraints since the lock are undone, and because of (1), the record goes back to the step
//     that took the lock.
//  3. A handwritten step that has changed rows is not sent again, unless that can't make a
//     difference or its author allows it. The record remembers such steps when it goes back.
//
// Undoing and unlocking are recorded and sent like steps. So a run may die between any two of them,
// and another run can't take the lock while they are on their way.

// partlyApplied is in a record's Ran if the step that failed may have changed rows.
const partlyApplied = "partly"

var errLockLost = errors.New("migrate: somebody has removed the lock")

// lockChange returns the tables of a namespace that are locked after a step, if it changes that.
func (s *step) lockChange() (namespace string, tables []string, ok bool) {
	if !s.defines() {
		return "", nil, false
	}
	t := s.tokens()
	verb := t.word()
	if !t.accept("namespace", "database", "schema") {
		return "", nil, false
	}
	t.skip("if", "not", "exists")
	namespace = t.word()
	for i := range t {
		if t[i].Value == migrationlock.Option && t.is(i+1, "=") && i+2 < len(t) {
			return namespace, slices.Sorted(strings.FieldsFuncSeq(t[i+2].Value,
				func(r rune) bool { return r == ',' || r == '\'' })), true
		}
	}
	return namespace, nil, verb == "drop"
}

// isNeutral reports whether a step only selects a namespace or sets the lock.
func (s *step) isNeutral() bool {
	_, _, locks := s.lockChange()
	return locks && s.verb() == "ALTER" || s.verb() == "USE" || s.rolledBack
}

// derive returns a step that is not in the file, but belongs to s.
func (s *step) derive(purpose, sql string) *step {
	return &step{statements: []shell.Statement{{Text: sql, Line: s.line()}}, namespace: s.namespace,
		exact: checksum(purpose + sql)}
}

// planLocks notes the locks that each step runs under, and prepares first passes. In a generated
// file, it adds steps that lock all tables which a handwritten statement names.
func (f *File) planLocks() error {
	var steps []step
	held, added := make(schemadiff.Locks), make(map[string]bool)
	push := func(s step) {
		s.held = maps.Clone(held)
		if namespace, tables, ok := s.lockChange(); ok && tables == nil {
			delete(held, namespace)
		} else if ok {
			held[namespace] = tables
		}
		steps = append(steps, s)
	}
	setLock := func(near *step, namespace string, tables []string) {
		s := near.derive("lock", schemadiff.LockSQL(namespace, tables))
		if s.isAdded = true; steps != nil {
			s.checksum = steps[len(steps)-1].checksum
		}
		push(*s)
	}
	unlockAdded := func(near *step) {
		for _, namespace := range slices.Sorted(maps.Keys(added)) {
			setLock(near, namespace, nil)
		}
		clear(added)
	}
	for _, s := range f.steps {
		namespace, _, locks := s.lockChange()
		switch {
		case locks:
			delete(added, namespace)
		case s.writes() && !s.rolledBack && f.format == lockingFormat:
			wanted := maps.Clone(held)
			for _, table := range s.tables() {
				wanted.Add(table.namespace, table.name)
			}
			for _, namespace := range slices.Sorted(maps.Keys(wanted)) {
				if held[namespace] == nil {
					added[namespace] = true
				}
				if !slices.Equal(held[namespace], wanted[namespace]) {
					setLock(&s, namespace, wanted[namespace])
				}
			}
		case s.defines() && !s.inFill && len(held) == len(added):
			unlockAdded(&s)
		}
		push(s)
	}
	if steps != nil {
		unlockAdded(&steps[len(steps)-1])
	}
	f.steps = steps
	for i := range steps {
		if len(steps[i].held) == 0 && i+1 < len(steps) && len(steps[i+1].held) > 0 {
			f.prepareLock(i)
		}
	}
	return cmp.Or(f.checkRepeatable(), f.checkRounding(), f.checkTimes(), f.checkExposure())
}

// prepareLock derives the steps that belong to the one which takes a lock.
func (f *File) prepareLock(start int) {
	var passes []*step
	all, leading := make(schemadiff.Locks), true
	for i := start + 1; i < len(f.steps) && len(f.steps[i].held) > 0; i++ {
		s := &f.steps[i]
		maps.Copy(all, s.held)
		// A later statement may depend on one that has no first pass.
		leading = leading && (s.isNeutral() || s.repeatable && !s.isTransaction() && s.writes())
		if leading && !s.isNeutral() {
			pass := s.derive(fmt.Sprint("pass ", i), s.statements[0].Text)
			pass.repeatable, passes = true, append(passes, pass)
		}
	}
	var unlock []string
	for _, namespace := range slices.Sorted(maps.Keys(all)) {
		unlock = append(unlock, schemadiff.LockSQL(namespace, nil))
	}
	f.steps[start].unlock = f.steps[start].derive("unlock", strings.Join(unlock, "; "))
	// The first pass precedes the constraints, so that it can repair the rows that violate them.
	for i := start; i >= 0 && (i == start || f.steps[i].addsConstraint()); i-- {
		f.steps[i].firstPass = passes
	}
}

func (s *step) addsConstraint() bool {
	t := s.tokens()
	return len(s.held) == 0 && t.is(0, "alter") && t.after("add").is(0, "unique", "constraint") &&
		t.after("add").index("drop", "column") == len(t.after("add"))
}

// nextPass returns the repeatable statement that is due before the next step, or nil. After a
// failure they all run again, since the file or the rows may have changed.
func (f *File) nextPass(r record) *step {
	passes := f.steps[r.StepsDone].firstPass
	done := slices.IndexFunc(passes, func(s *step) bool { return s.exact == r.StepChecksum })
	switch {
	case r.State == stateFailed:
		done = -1
	case done < 0 && r.StepsDone > 0 && f.steps[r.StepsDone-1].firstPass != nil:
		return nil
	}
	if done+1 < len(passes) {
		return passes[done+1]
	}
	return nil
}

// lockStart returns the index of the step that took the lock under which step i runs.
func (f *File) lockStart(i int) int {
	for i > 0 && len(f.steps[i].held) > 0 {
		i--
	}
	return i
}

// switchStart returns the first step under the current lock that the old app can't work with, among
// those before end. It returns nil if there is none, so that the lock may be released.
func (f *File) switchStart(end int) *step {
	for i := f.lockStart(max(end-1, 0)); i < end; i++ {
		if s := &f.steps[i]; !s.isNeutral() && s.undo == nil && !f.keepsOldApp(s) {
			return s
		}
	}
	return nil
}

// checkLock returns errLockLost if the lock for the next step is gone, and the file can go back to
// where it was taken.
func (m *Migrator) checkLock(ctx context.Context, f *File, r record) error {
	if r.StepsDone == len(f.steps) {
		return nil
	}
	s := &f.steps[r.StepsDone]
	if len(s.held) == 0 ||
		r.State == stateSent && (!r.isAt(f) || f.switchStart(r.StepsDone+1) == nil) {
		return nil
	}
	locks, err := schemadiff.ReadLocks(ctx, m.Client)
	if err != nil {
		return err
	}
	var missing []string
	changed, after, _ := s.lockChange()
	for _, namespace := range slices.Sorted(maps.Keys(s.held)) {
		needed := s.held[namespace]
		if namespace == changed { // the step may have run
			needed = slices.DeleteFunc(slices.Clone(needed), func(t string) bool {
				return !slices.Contains(after, t)
			})
		}
		isUnlocked := func(t string) bool { return !slices.Contains(locks[namespace], t) }
		if slices.ContainsFunc(needed, isUnlocked) {
			missing = append(missing, schemadiff.LockSQL(namespace, s.held[namespace]))
		}
	}
	switch {
	case missing == nil:
		return nil
	case r.State != stateSent && f.switchStart(r.reached()) == nil:
		return errLockLost
	}
	return m.history.explain(ctx, r.with(f, r.StepsDone), refuse("%s is at line %d, but its lock was "+
		"removed, so the app may have written values that the earlier statements have not seen. "+
		"Lock the tables again, check the rows whose _updated is recent, and then run kalam migrate: %s",
		f.Name, s.line(), strings.Join(missing, "; ")))
}

// awaitImports waits before a lock for the imports of user data that have begun. The lock
// would make them fail halfway.
func (m *Migrator) awaitImports(ctx context.Context, f *File, s *step) error {
	jobs, err := m.Client.Query(ctx, "SELECT job_id FROM system.jobs "+
		"WHERE kind IN ('import', 'copy') AND status IN ('queued', 'running', 'retrying')")
	if err != nil {
		return err
	}
	for _, job := range jobs.Rows {
		m.warn(f, s, "waiting for job "+job.Text(0)+", which imports a user's data; KILL JOB ends it")
		if _, err := m.waitForJob(ctx, job.Text(0)); err != nil {
			return err
		}
	}
	return nil
}

// reached returns the number of steps that may have had an effect.
func (r *record) reached() int {
	if slices.Contains(r.Ran, partlyApplied) {
		return r.StepsDone + 1
	}
	return r.StepsDone
}

// release undoes the constraints since the lock was taken, and then the lock.
// REQUIRES: the next step runs under a lock, and the switch has not begun.
func (m *Migrator) release(ctx context.Context, f *File, r record, reason string) (record, error) {
	start, ran := f.lockStart(r.StepsDone), []string(nil)
	for i := start; i < r.reached(); i++ {
		if s := &f.steps[i]; s.writes() && !f.canRunAgain(s) {
			ran = append(ran, s.fingerprint())
		}
	}
	ran = append(ran, slices.DeleteFunc(r.Ran, func(s string) bool { return s == partlyApplied })...)
	for i := r.StepsDone - 1; i >= start; i-- {
		s := f.steps[i].undo
		if i == start {
			s = f.steps[i].unlock
		}
		if s == nil {
			continue
		}
		next := r.with(f, i)
		next.Ran, next.Error = ran, reason
		var err error
		if r, err = m.sendNew(ctx, f, next, s); err != nil {
			return r, err
		}
	}
	return r, nil
}

// checkRunsOnce refuses to go on if a step that has changed rows would change them again.
func (f *File) checkRunsOnce(r record) error {
	const repeatable = "If it may run any number of times, write -- repeatable on the line above it."
	if s := &f.steps[r.StepsDone]; slices.Contains(r.Ran, partlyApplied) && !s.repeatable {
		return refuse("the statement at line %d of %s has changed some rows before it failed, so it is "+
			"not run again. %s Otherwise undo its changes, or limit it to the other rows, and pass "+
			"--assume not-applied", s.line(), f.Name, repeatable)
	}
	for i := r.StepsDone; i < len(f.steps) && len(r.Ran) > 0; i++ {
		// An edit gives a statement another fingerprint, but does not take back what it has done.
		s := &f.steps[i]
		if s.writes() && !f.canRunAgain(s) && !slices.Contains(r.Ran, partlyApplied) &&
			(slices.Contains(r.Ran, s.fingerprint()) || !f.hasAll(r.Ran)) {
			return refuse("line %d of %s has already run, but the lock was released since, so it has "+
				"missed the app's latest writes. %s Otherwise undo its changes, for example by setting the "+
				"new column to NULL or emptying the new table, and pass --assume not-applied", s.line(),
				f.Name, repeatable)
		}
	}
	return nil
}

// hasAll reports whether the file has a step for each fingerprint.
func (f *File) hasAll(fingerprints []string) bool {
	return !slices.ContainsFunc(fingerprints, func(wanted string) bool {
		return !slices.ContainsFunc(f.steps, func(s step) bool { return s.fingerprint() == wanted })
	})
}

// handleFailure releases the lock if it can, and adds the state of the tables to a run's error.
func (m *Migrator) handleFailure(ctx context.Context, f *File, at record, err error) error {
	if !slices.ContainsFunc(f.steps, func(s step) bool {
		return schemadiff.IsGuard(s.statements[0].Text)
	}) {
		return err
	}
	failure, inStatement := errors.AsType[*StatementError](err)
	state := m.releaseAfter(ctx, f, at, err)
	if inStatement {
		failure.closed = state
		failure.MayBeApplied = failure.MayBeApplied && state != released
		return err
	}
	if state == "" {
		return err
	}
	return fault.New(fault.CodeOf(err), "%s. %s", fault.From(err).Message, state)
}

const released = "The lock was released, and the app works as before. The next run starts " +
	"again at the lock, so you can edit everything below it."

// releaseAfter releases the lock after a failure if it can, and describes the outcome.
func (m *Migrator) releaseAfter(ctx context.Context, f *File, at record, err error) string {
	why := ""
	r, failed := m.history.reload(ctx, at.Ordinal)
	failure, _ := errors.AsType[*StatementError](err)
	if failed == nil && r.State != stateSent && r.StepsDone == at.StepsDone && !isTemporary(err) &&
		!IsRefusal(err) && r.StepsDone < len(f.steps) && len(f.steps[r.StepsDone].held) > 0 &&
		// Such a definition needs --assume applied, which could not reach it from the lock.
		(failure == nil || !failure.MayBeApplied || f.steps[r.StepsDone].writes()) {
		if s := f.switchStart(r.reached()); s != nil {
			why = fmt.Sprintf("The old app can't work after line %d. ", s.line())
		} else if _, failed = m.release(ctx, f, r, r.Error); failed == nil {
			return released
		} else if !errors.Is(failed, errOvertaken) {
			why = "The lock could not be released: " + fault.From(failed).Message + ". "
		}
	}
	const advice = " To open them, complete the migration."
	s, failed := schemadiff.Read(ctx, m.Client)
	if failed != nil {
		return "Tables may still be closed to users' writes; the check failed: " + failed.Error() + "." +
			advice
	}
	if closed := s.Closed(); closed != nil {
		return why + "Still closed to users' writes: " + strings.Join(closed, ", ") + "." + advice
	}
	return ""
}
