package job_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// startAs starts up to most different jobs as a statement of a user would, and returns how many were accepted.
func startAs(t *testing.T, m *job.Manager, user ident.UserID, role ident.Role, kind string, most int) (int, error) {
	var task fair.Task
	task.Init(nil, user, role)
	ctx := new(fair.Context).With(t.Context(), &task)
	for n := range most {
		_, err := m.Start(ctx, job.Request{Kind: kind, Owner: user, Params: map[string]string{"of": fmt.Sprint(user, n)}})
		if err != nil {
			return n, err
		}
		synctest.Wait()
	}
	return most, nil
}

func TestManager_sharesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		m := open(t, newMemory(), job.Options{Running: 1, Queue: 12, PerUser: 3}, g.kind(job.Export, true), g.kind(job.Backup, true))
		for _, c := range []struct {
			user  ident.UserID
			role  ident.Role
			want  int
			limit string
		}{
			{"bob", ident.RoleUser, 3, "limits.user.jobs"},
			{"app", ident.RoleService, 7, "share of jobs.queue"},
			{"alice", ident.RoleUser, 2, "share of jobs.queue"},
			{"carol", ident.RoleUser, 1, "queue is full"},
		} {
			n, err := startAs(t, m, c.user, c.role, job.Export, 100)
			if n != c.want || !fault.Is(err, fault.RateLimitExceeded) || !strings.Contains(err.Error(), c.limit) {
				t.Errorf("%s started %d jobs, then: %v", c.user, n, err)
			}
		}
		if _, err := startAs(t, m, "root", ident.RoleDBA, job.Backup, 1); err != nil || m.AtWork() != 2 {
			t.Errorf("a backup beside a full queue: %v, and %d jobs run", err, m.AtWork())
		}
	})
}

func TestManager_ownersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		m := open(t, newMemory(), job.Options{}, g.kind(job.Export, true))
		for _, user := range []ident.UserID{"a", "b", "c"} {
			if _, err := startAs(t, m, user, ident.RoleUser, job.Export, 3); err != nil {
				t.Fatal(err)
			}
		}
		order := ""
		for range 9 {
			order += (<-g.begun).Params["of"] + " "
			g.let <- nil
		}
		if order != "a0 b0 c0 a1 b1 c1 a2 b2 c2 " {
			t.Errorf("jobs ran in the order %s", order)
		}
	})
}

func TestManager_aUserLeavesATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		m := open(t, newMemory(), job.Options{Running: 2}, g.kind(job.Export, true), g.kind(job.Import, true))
		for _, c := range []struct {
			user    ident.UserID
			kind    string
			running int
		}{{"a", job.Export, 1}, {"a", job.Import, 1}, {"b", job.Import, 2}} {
			if _, err := startAs(t, m, c.user, ident.RoleUser, c.kind, 1); err != nil || m.AtWork() != c.running {
				t.Errorf("after the %s of %s, %d jobs run: %v", c.kind, c.user, m.AtWork(), err)
			}
		}
	})
}

func TestManager_aMigrationGetsAnExtraTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		m := open(t, newMemory(), job.Options{Running: 1},
			g.kind(job.Flush, true), g.kind("insert", true), g.kind("update", true), g.kind(job.Rewrite, true))
		for _, c := range []struct {
			role    ident.Role
			kind    string
			running int
		}{{ident.RoleDBA, job.Flush, 1}, {ident.RoleService, "insert", 1}, {ident.RoleDBA, "update", 2}, {ident.RoleDBA, job.Rewrite, 2}} {
			if _, err := startAs(t, m, ident.UserID(c.role), c.role, c.kind, 1); err != nil || m.AtWork() != c.running {
				t.Errorf("after the %s of a %s, %d jobs run: %v", c.kind, c.role, m.AtWork(), err)
			}
		}
	})
}
