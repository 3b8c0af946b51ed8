package fair_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

var (
	errShared  = errors.New("shared")
	errPerUser = errors.New("per user")
)

func newSlots(shared, perUser int) *fair.Slots {
	return fair.NewSlots(fair.Limits{
		Shared: shared, PerUser: perUser, Reserved: 4, Wait: time.Second, ErrShared: errShared, ErrPerUser: errPerUser,
	})
}

func user(id ident.UserID) fair.Claim { return fair.Claim{User: id, Role: ident.RoleUser} }

// takeAll acquires slots until a claim is refused.
func takeAll(t *testing.T, s *fair.Slots, c fair.Claim) (held []fair.Slot, refusal error) {
	for {
		slot, err := s.Acquire(t.Context(), c)
		if err != nil {
			return held, err
		}
		held = append(held, slot)
	}
}

func TestSlots_shares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(512, 0)
		var got []int
		for i := range 8 {
			held, err := takeAll(t, s, user(ident.UserID(fmt.Sprint(i))))
			if got = append(got, len(held)); err != errShared {
				t.Errorf("refused with %v", err)
			}
		}
		if want := []int{384, 96, 24, 6, 1, 1, 0, 0}; !slices.Equal(got, want) {
			t.Errorf("users got %v slots, want %v", got, want)
		}
		for _, role := range []ident.Role{ident.RoleDBA, ident.RoleMonitor} {
			if held, _ := takeAll(t, s, fair.Claim{User: ident.UserID(role), Role: role}); len(held) == 0 {
				t.Errorf("no slot is reserved for %s", role)
			}
		}
	})
}

func TestSlots_perUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(8, 2)
		socket := fair.Claim{User: "a", Role: ident.RoleUser, Unshared: true}
		held, err := takeAll(t, s, socket)
		if len(held) != 2 || err != errPerUser {
			t.Fatalf("%d slots, then %v", len(held), err)
		}
		if _, err := s.Acquire(t.Context(), user("a")); err != errPerUser {
			t.Errorf("a shared claim of the same user: %v", err)
		}
		if held, _ := takeAll(t, s, fair.Claim{User: "app", Role: ident.RoleService}); len(held) != 6 {
			t.Errorf("a service got %d of 8 slots", len(held))
		}
		takeAll(t, s, user("b"))
		takeAll(t, s, user("c"))
		time.AfterFunc(time.Millisecond, held[0].Release)
		if _, err := s.Acquire(t.Context(), socket); err != nil {
			t.Errorf("an unshared claim while no shared slot is free: %v", err)
		}
	})
}

// A lone user with as many requests as there are slots is served completely.
func TestSlots_waitsInsteadOfRefusing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(512, 256)
		var wg sync.WaitGroup
		for range 512 {
			wg.Go(func() {
				for range 3 {
					slot, err := s.Acquire(t.Context(), user("a"))
					if err != nil {
						t.Error(err)
					}
					<-time.After(100 * time.Millisecond)
					slot.Release()
				}
			})
		}
		wg.Wait()
	})
}

func TestSlots_usersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fair.NewSlots(fair.Limits{Shared: 1})
		held, _ := s.Acquire(t.Context(), user("z"))
		order := make(chan ident.UserID, 8)
		for _, id := range []ident.UserID{"a", "a", "gone", "a", "b", "b"} {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				slot, err := s.Acquire(ctx, user(id))
				if fault.Is(err, fault.Cancelled) {
					return
				}
				order <- id
				slot.Release()
			}()
			synctest.Wait()
			if id == "gone" {
				cancel()
				synctest.Wait()
			}
		}
		held.Release()
		held.Release()
		synctest.Wait()
		got := ""
		for len(order) > 0 {
			got += string(<-order)
		}
		if got != "ababa" {
			t.Errorf("served in the order %s", got)
		}
	})
}

func TestSlots_allocatesNothing(t *testing.T) {
	s := newSlots(8, 2)
	n := testing.AllocsPerRun(1000, func() {
		slot, _ := s.Acquire(t.Context(), user("a"))
		slot.Release()
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}
