package memory_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

const mib = 1 << 20

func user(id ident.UserID) memory.Payer { return memory.PayerOf(id, ident.RoleUser, "") }

func open(b *memory.Budget, p memory.Payer) *memory.Account {
	a := new(memory.Account)
	a.Open(b, p)
	return a
}

func openLive(b *memory.Budget, p memory.Payer) *memory.Account {
	a := new(memory.Account)
	a.OpenLive(b, p)
	return a
}

func grow(t *testing.T, a *memory.Account, n int64) {
	t.Helper()
	if err := a.Grow(n); err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, a *memory.Account, n int64, setting string) {
	t.Helper()
	before := a.Used()
	err := a.Grow(n)
	if err == nil || !fault.CodeOf(err).Info().Retryable || !strings.Contains(err.Error(), setting+" (") {
		t.Fatalf("got %v, want a retryable error that names %s", err, setting)
	}
	if a.Used() != before {
		t.Fatalf("a refused charge changed the account from %d to %d", before, a.Used())
	}
}

func TestAccount_Grow_userLimits(t *testing.T) {
	b := memory.NewBudget(memory.Limits{Total: 256 * mib, User: 16 * mib, UserLive: 4 * mib})
	live := openLive(b, user("ann"))
	grow(t, live, 4*mib)
	refused(t, live, 1, "limits.user.live_memory")
	statement := open(b, user("ann"))
	grow(t, statement, 12*mib)
	refused(t, statement, 1, "limits.user.memory")
	refused(t, open(b, memory.PayerOf("app", ident.RoleService, "ann")), mib, "limits.user.memory")
	grow(t, open(b, user("ann")), memory.Allowance)
	grow(t, open(b, user("bob")), 16*mib)
	grow(t, open(b, memory.PayerOf("app", ident.RoleService, "")), 64*mib)

	live.Transfer(user("cy"))
	grow(t, statement, 4*mib)
	refused(t, openLive(b, user("cy")), 1, "limits.user.live_memory")
	if got := b.Stats(); got.Refusals != 4 || got.Live != 4*mib {
		t.Errorf("stats: %+v", got)
	}
}

func TestAccount_Grow_reserve(t *testing.T) {
	b := memory.NewBudget(memory.Limits{Total: 256 * mib})
	live := openLive(b, user("ann"))
	grow(t, live, 128*mib)
	refused(t, live, mib, "limits.memory")
	noisy := open(b, user("bob"))
	grow(t, noisy, 96*mib)
	refused(t, noisy, 1, "limits.memory")
	refused(t, open(b, user("bob")), mib, "limits.memory")
	refused(t, open(b, user("cy")), 3*mib, "limits.memory")

	grow(t, open(b, user("cy")), mib)
	grow(t, openLive(b, user("cy")), mib)
	root := memory.PayerOf("root", ident.RoleDBA, "")
	refused(t, open(b, root), 17*mib, "limits.memory")
	grow(t, open(b, root), 16*mib)
}

func TestAccount_smallWorkIsFree(t *testing.T) {
	b := memory.NewBudget(memory.Limits{Total: 1})
	var a memory.Account
	allocs := testing.AllocsPerRun(10, func() {
		a.Open(b, user("ann"))
		grow(t, &a, memory.Allowance)
		if b.Stats().Used != 0 {
			t.Error("the allowance was drawn from the budget")
		}
		a.Close()
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
	grow(t, nil, 1<<40)
	grow(t, open(nil, user("ann")), 1<<40)
}

func TestAccount_Shrink(t *testing.T) {
	b := memory.NewBudget(memory.Limits{User: 8 * mib})
	a := open(b, user("ann"))
	a.Force(20 * mib)
	if err := a.Resize(10 * mib); err != nil || b.Stats().Used != 10*mib {
		t.Fatalf("shrinking above the limit: %v, %+v", err, b.Stats())
	}
	a.Shrink(10 * mib)
	if got := b.Stats().Used; got != 0 {
		t.Fatalf("%d bytes are still reserved", got)
	}
}

func TestAccount_Close_whileGrowing(t *testing.T) {
	b := memory.NewBudget(memory.Limits{Total: 64 * mib})
	var wg sync.WaitGroup
	for range 200 {
		a := open(b, user("ann"))
		wg.Go(func() {
			for a.Used() < 4*mib && a.Grow(20<<10) == nil {
				a.Shrink(1 << 10)
			}
		})
		wg.Go(a.Close)
	}
	wg.Wait()
	if got := b.Stats().Used; got != 0 {
		t.Fatalf("%d bytes leaked", got)
	}
}
