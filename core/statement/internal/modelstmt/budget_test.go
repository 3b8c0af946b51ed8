package modelstmt_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// budgetFixture has a granted model, and a clock that stands still.
type budgetFixture struct {
	*fixture
	host engine.Host
	move func(time.Duration)
}

func openWithLimit(t *testing.T, limit int) *budgetFixture {
	f := new(budgetFixture)
	o := engine.Options{Models: engine.ModelOptions{CallsPerHour: limit}, FlushCheck: 20 * time.Millisecond,
		Flows: func(_ context.Context, h engine.Host) (flows.Flows, error) {
			f.host = h
			return nil, nil
		}}
	o.Now, f.move = enginetest.Clock(time.Now())
	f.fixture = openGranted(t, o)
	return f
}

func (f *budgetFixture) restart(limit int) {
	f.Close()
	f.Opts.Models.CallsPerHour = limit
	f.Open()
}

func (f *budgetFixture) charge(id engine.Identity, n int) error {
	h, err := f.host.Models.Open(f.t.Context(), engine.ModelCaller{Rights: root, Payer: id}, "mini")
	if err != nil {
		return err
	}
	return h.Charge(f.t.Context(), n)
}

// useUp checks that exactly n calls are left, and takes them.
func (f *budgetFixture) useUp(id engine.Identity, n int) {
	f.t.Helper()
	if err := f.charge(id, n); err != nil {
		f.t.Fatalf("%s has fewer than %d calls left: %v", id.Caller, n, err)
	}
	if err := f.charge(id, 1); !fault.Is(err, fault.RateLimitExceeded) {
		f.t.Fatalf("%s has more than %d calls left: %v", id.Caller, n, err)
	}
}

func (f *budgetFixture) storedBudgets() (n int) {
	v := f.host.DB.View()
	defer v.Release()
	for _, shard := range v.Layout().Users() {
		err := catalog.KeptModelBudgets.On(shard).EachOwner(f.host.DB, v,
			func(ident.UserID, func(any) error) error { n++; return nil })
		if err != nil {
			f.t.Fatal(err)
		}
	}
	return n
}

func userNamed(name ...any) engine.Identity {
	return engine.Identity{Caller: ident.UserID(fmt.Sprint(name...)), Role: ident.RoleUser}
}

// With a limit of 60, a budget regains one call a minute, so whole numbers can model it.
func TestBudget_randomCharges(t *testing.T) {
	t.Parallel()
	const limit = 60
	f, r := openWithLimit(t, limit), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	payers := []engine.Identity{alice, bob, userNamed(principal.Visitor), {Caller: "app", Role: ident.RoleService, Group: "g"}}
	used := make([]int, len(payers))
	for step := range 300 {
		if step%100 == 50 {
			f.restart(limit)
		}
		if r.IntN(10) == 0 {
			minutes := r.IntN(1 + r.IntN(90))
			f.move(time.Duration(minutes) * time.Minute)
			for i := range used {
				used[i] = max(used[i]-minutes, 0)
			}
		}
		i, n := r.IntN(len(payers)), 1+r.IntN(1+r.IntN(limit))
		err := f.charge(payers[i], n)
		want := time.Duration(used[i]+n-limit) * time.Minute
		if want <= 0 && err == nil {
			used[i] += n
		} else if !fault.Is(err, fault.RateLimitExceeded) || want <= 0 ||
			(fault.From(err).RetryAfter-want).Abs() > time.Millisecond {
			t.Fatalf("step %d: %d calls after %d: %v", step, n, used[i], err)
		}
	}
	if err := f.charge(alice, limit+1); !fault.Is(err, fault.QuotaExceeded) {
		t.Errorf("more calls than the limit: %v", err)
	}
}

func TestBudget_isExactForConcurrentCharges(t *testing.T) {
	t.Parallel()
	const limit, users = 40, 4
	f := openWithLimit(t, limit)
	var granted [users]atomic.Int32
	var callers sync.WaitGroup
	split := f.Job(root, "CLUSTER SPLIT")
	for i := range 2 * limit * users {
		callers.Go(func() {
			if err := f.charge(userNamed("u", i%users), 1); err == nil {
				granted[i%users].Add(1)
			} else if !fault.Is(err, fault.RateLimitExceeded) {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	f.contains(f.Rows(root, "WAIT FOR JOB '"+split+"'"), "completed")
	for i := range granted {
		if f.useUp(userNamed("u", i), 0); granted[i].Load() != limit {
			t.Errorf("user %d got %d calls", i, granted[i].Load())
		}
	}
}

func TestBudget_followsTheLimitAndTheClock(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 100)
	f.useUp(alice, 100)
	f.restart(120)
	f.useUp(alice, 20)
	f.restart(6)
	f.useUp(alice, 0)
	f.move(fault.From(f.charge(alice, 2)).RetryAfter)
	f.useUp(alice, 2)
	f.move(1000 * time.Hour)
	f.useUp(alice, 6)
	f.move(-1000 * time.Hour)
	f.useUp(alice, 0)
	f.move(10 * time.Minute)
	f.useUp(alice, 1)
	f.restart(-1)
	f.Run(alice, usesModel)
}

func TestBudget_countsInEveryTransaction(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 4)
	reader := alice
	reader.ReadOnly = true
	f.Run(reader, usesModel)
	f.Run(alice, "BEGIN; "+usesModel+"; COMMIT")
	f.Run(alice, "BEGIN; INSERT INTO app.notes VALUES (1, '', NULL); "+
		"UPDATE app.notes SET e = EMBED('mini', 'a'); ROLLBACK")
	f.useUp(alice, 1)
}

func TestBudget_ofVisitors(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 2)
	f.Run(root, "CREATE PROCEDURE app.definer() DO (SELECT EMBED('mini', 'a') IS NOT NULL)")
	f.Run(root, "GRANT EXECUTE ON PROCEDURE app.definer TO visitor")
	anyone := userNamed(principal.Visitor)
	f.Want(anyone, "true", "CALL app.definer()")
	f.restart(2)
	f.Run(anyone, "CALL app.definer()")
	f.contains(f.Fails(anyone, fault.RateLimitExceeded, "CALL app.definer()"), "limits.user.model_calls")
	f.wantCalls(2)
}

func TestBudget_isRemoved(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 2)
	const name = "zebediah_quux"
	f.Run(root, "CREATE USER '"+name+"' WITH API KEY; CREATE USER 'dropped' WITH API KEY; CREATE GROUP 'g'")
	for _, id := range []engine.Identity{userNamed(name), userNamed("dropped"), alice,
		{Caller: "app", Role: ident.RoleService, Group: "g"}} {
		f.useUp(id, 2)
	}
	f.Complete("ERASE USER '" + name + "'")
	if files := enginetest.FilesContaining(t, f.Dir, name); len(files) > 0 || f.storedBudgets() != 3 {
		t.Errorf("%d budgets are left, and the erased user is in %v", f.storedBudgets(), files)
	}
	f.Run(root, "DROP USER 'dropped'; CREATE USER 'dropped' WITH API KEY; DROP GROUP 'g'")
	testkit.Eventually(t, "the dropped owners' budgets go", func() bool { return f.storedBudgets() == 1 })

	f.move(50 * time.Minute)
	f.useUp(bob, 2)
	f.move(20 * time.Minute)
	if err := f.host.Models.SweepEntry().Run(t.Context()); err != nil || f.storedBudgets() != 1 {
		t.Errorf("a sweep left %d budgets: %v", f.storedBudgets(), err)
	}
	f.useUp(bob, 0)
	testkit.Eventually(t, "the schedule removes the last budget", func() bool {
		f.move(time.Hour)
		return f.storedBudgets() == 0
	})
}

func TestBudget_isRestored(t *testing.T) {
	t.Parallel()
	f := openGranted(t, engine.Options{CredentialsKey: strings.Repeat("k", 32), Models: engine.ModelOptions{CallsPerHour: 1}})
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f.Run(root, storage+`; CREATE PROCEDURE app.p() DO (SELECT EMBED('mini', 'a'));
		GRANT EXECUTE ON PROCEDURE app.p TO visitor`)
	f.Run(alice, usesModel)
	f.Complete("BACKUP DATABASE TO STORAGE safe")
	f.Run(userNamed(principal.Visitor), "CALL app.p()")
	f.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	next := enginetest.New(t, t.TempDir(), f.Opts)
	next.Run(root, storage)
	next.Complete("RESTORE DATABASE FROM STORAGE safe PATH 'backups'")
	if _, err := next.DB.Query(t.Context(), alice, usesModel); !fault.Is(err, fault.RateLimitExceeded) {
		t.Errorf("a call beyond the restored budget: %v", err)
	}
}
