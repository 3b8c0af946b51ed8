package job

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// reservedPlaces is the number of an operator's backups and restores that may wait in addition
// to Options.Queue.
const reservedPlaces = 8

// roleOf returns the role of the statement that starts a job, or "" if no statement does.
func roleOf(ctx context.Context) ident.Role {
	_, role, _ := fair.Caller(ctx)
	return role
}

// ordinary reports whether a statement of a user or a service started the job. The role is not
// stored, so a job that is resumed after a restart is not ordinary.
func (a *actor) ordinary() bool { return a.role == ident.RoleUser || a.role == ident.RoleService }

// reserved reports whether the job may use the capacity that is reserved for operators.
func (a *actor) reserved() bool {
	return !a.ordinary() && (a.kind.Name == Backup || a.kind.Name == Restore)
}

// migrates reports whether the job is a dba's change of all rows of a table. A migration holds the
// app's writes while it waits for such a job.
func (a *actor) migrates() bool {
	return a.role == ident.RoleDBA &&
		slices.Contains([]string{Rewrite, "insert", "update", "delete"}, a.kind.Name)
}

// checkRoomLocked refuses a new job if the queue, or its owner's share of it, is full.
func (m *Manager) checkRoomLocked(a *actor) error {
	var own, ownWaiting int
	for _, other := range m.actors {
		if other.rec.Owner == a.rec.Owner && !other.retired {
			own++
			if !other.holding {
				ownWaiting++
			}
		}
	}
	waiting := len(m.actors) - m.running
	free := m.opts.Queue - waiting
	if a.reserved() {
		free += reservedPlaces
	}
	switch {
	case free <= 0:
		return fault.New(fault.RateLimitExceeded,
			"the job queue is full, with %d jobs waiting (jobs.queue); try again later", waiting)
	case !a.ordinary() || a.rec.Owner == "":
	case a.role == ident.RoleUser && m.opts.PerUser > 0 && own >= m.opts.PerUser:
		return fault.New(fault.RateLimitExceeded, "you already have %d unfinished jobs "+
			"(limits.user.jobs); wait for one to finish, or end one with KILL JOB", own)
	case !fair.Allows(ownWaiting, free):
		return fault.New(fault.RateLimitExceeded, "you already have %d jobs waiting, which is "+
			"your share of jobs.queue; wait for one to start, or end one with KILL JOB", ownWaiting)
	}
	return nil
}

// mayRunLocked reports whether there is a turn for a job. A user or a storage leaves one turn to
// the others, and an operator's backup or restore does not wait for ordinary jobs. Nor does a
// migration wait for other kinds of jobs; these share one extra turn. A split takes no turn.
func (m *Manager) mayRunLocked(a *actor) bool {
	running := m.running
	if split := m.owners[key{Split, 0}]; split != nil && split.holding {
		running--
	}
	switch {
	case a.kind.Name == Split:
		return true
	case !a.begun && m.opts.Held != nil && m.opts.Held(a.kind.Name),
		running >= m.opts.Running && !a.reserved() && !a.migrates():
		return false
	}
	var own, ordinary, migrating, sameStorage int
	for _, other := range m.owners {
		if other.holding && other.rec.Owner == a.rec.Owner {
			own++
		}
		if other.holding && other.ordinary() {
			ordinary++
		}
		if other.holding && other.migrates() {
			migrating++
		}
		if other.holding && a.storage != "" && other.storage == a.storage {
			sameStorage++
		}
	}
	if running >= m.opts.Running {
		return running == m.opts.Running &&
			(a.reserved() && ordinary > 0 || a.migrates() && migrating == 0)
	}
	share := max(1, m.opts.Running-1)
	return sameStorage < share && (a.role != ident.RoleUser || own < share)
}

// rotateLocked moves an owner's waiting jobs to the end of the queue, in their order.
func (m *Manager) rotateLocked(owner ident.UserID) {
	var own []*actor
	m.queue = slices.DeleteFunc(m.queue, func(a *actor) bool {
		if a.rec.Owner == owner {
			own = append(own, a)
		}
		return a.rec.Owner == owner
	})
	m.queue = append(m.queue, own...)
}
