package flows

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Bounds on all of a user's own flows together, on one node. Each flow keeps its assured room, so
// one that is stuck does not stop the user's others.
const (
	userWorkers      = 8        // runs that execute a step
	userBytes        = 8 << 20  // of runs in memory
	userResults      = 32 << 20 // that steps have added to them
	userWaiting      = 250_000  // runs that are only stored
	userWaitingBytes = 1 << 30
	assuredOwnWait   = 100 // stored runs that each flow may have beyond that
)

// userBudget is what the flows of one ordinary user share. A nil budget has no limits.
type userBudget struct {
	reading chan struct{} // has a token while one of the flows reads changes or stored runs
	working chan struct{} // has a token for each run that executes a step

	mu   sync.Mutex // is taken after a stream's lock
	used usage
}

// updateBudget gives a budget to a user who has own flows, and removes that of a user who has none.
// An existing budget is retained with its usage. REQUIRES: d is not published yet.
func (d *definitions) updateBudget(user ident.UserID) {
	for f := range d.createdBy(user) {
		if !f.Own {
			continue
		}
		if _, ok := d.budgets.Get(user); !ok {
			d.budgets.Set(user, &userBudget{reading: make(chan struct{}, 1),
				working: make(chan struct{}, userWorkers)})
		}
		return
	}
	d.budgets.Delete(user)
}

// budgetOf returns the budget that a flow draws from, nil for a flow of a dba or a service.
func (d *definitions) budgetOf(flow int) *userBudget {
	if f := d.flow(flow); f != nil && f.Own {
		b, _ := d.budgets.Get(f.By)
		return b
	}
	return nil
}

func (b *userBudget) add(d usage, sign int) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.used.add(d, sign)
	}
}

func (b *userBudget) usage() usage {
	if b == nil {
		return usage{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

func (b *userBudget) hasMemory() bool { return b.usage().bytes < userBytes }

// mayStore reports whether a flow whose share has the given usage may start more runs.
func (b *userBudget) mayStore(of usage) bool {
	u := b.usage()
	return u.waiting < userWaiting && u.waitingBytes < userWaitingBytes ||
		of.waiting < assuredOwnWait && of.waitingBytes < assuredBytes
}

// checkPending refuses RUN FLOW for a user who has too many stored runs. Unlike a change, the
// statement can't wait in the history.
func (s *Service) checkPending(f *Flow) error {
	u := s.defs.Load().budgetOf(f.ID).usage()
	if u.waiting < userWaiting && u.waitingBytes < userWaitingBytes {
		return nil
	}
	return fault.New(fault.RateLimitExceeded, "the flows of %s have reached the limit of %d pending "+
		"runs or %d bytes; try again when some have ended, or use DROP FLOW",
		f.By, userWaiting, userWaitingBytes)
}

// useBudget moves the stream's runs to a budget; nil releases them.
func (t *stream) useBudget(b *userBudget) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b != t.budget {
		t.budget.add(t.used, -1)
		t.budget = b
		t.budget.add(t.used, 1)
	}
}

// grow counts the result of a step that is added to a run, or refuses it. REQUIRES: t.mu is held.
func (t *stream) grow(r *run, bytes int) error {
	if size := r.Size() + bytes; size > maxRunBytes {
		return errTooLarge(size)
	}
	if r.used.results+bytes > largeValue && t.budget.usage().results-r.used.results > userResults {
		return fault.New(fault.RateLimitExceeded, "other runs of this user's flows hold more than %d "+
			"bytes of results in memory; select smaller values, or lower owner_concurrency", userResults)
	}
	t.resize(r, bytes)
	return nil
}

// resize is grow without the limits, and also takes a negative number. REQUIRES: t.mu is held.
func (t *stream) resize(r *run, bytes int) {
	more := usage{bytes: bytes, results: bytes}
	r.used.add(more, 1)
	t.count(r.share, more, 1)
}

// userDefinitionBytes bounds a user's own flows with their earlier versions and secrets, all of
// which every node keeps in memory.
const userDefinitionBytes = 16 << 20

// checkDefinitionSize refuses a change that makes a user's own flows grow past their limit.
func (s *Service) checkDefinitionSize(f *Flow) error {
	size := f.size()
	if old := s.flow(f.ID); !f.Own || old != nil && size <= old.size() {
		return nil
	}
	for other := range s.defs.Load().createdBy(f.By) {
		if other.Own && other.ID != f.ID {
			size += other.size()
		}
	}
	if size <= userDefinitionBytes {
		return nil
	}
	return fault.New(fault.QuotaExceeded, "your flows and their earlier versions would take %d "+
		"bytes, but the limit is %d per user; DROP FLOW removes a flow with its versions",
		size, userDefinitionBytes)
}

// size returns about how many bytes a definition takes.
func (f *Flow) size() int {
	const stepOverhead = 128
	n := len(f.Text)
	for _, v := range append([]Version{f.Version}, f.Past...) {
		n += len(v.When)
		for i := range v.Steps {
			n += stepOverhead + len(v.Steps[i].Name) + len(textOf(&v.Steps[i]))
		}
	}
	for name, secret := range f.Secrets {
		n += len(name) + len(secret)
	}
	return n
}

// Beside each step, this much of a user's own flow counts as one request. Without that, a flow in
// which each run inserts many rows that trigger it again would multiply the user's rate.
const (
	rowsPerRequest  = 10       // written by a step
	bytesPerRequest = 64 << 10 // of stored runs
)

// pay waits until limits.user.requests allows the next step of an ordinary user's flow. The step
// first pays for the rows and bytes of the flow's earlier steps.
func (t *stream) pay(r *run) error {
	by, _, err := t.Accounts.Account(r.of.By)
	if err != nil {
		return err
	}
	due := 1 + t.unpaid.Swap(0)
	for by != nil && by.Role == ident.RoleUser && due > 0 {
		if wait := t.Charge(by.ID); wait == 0 {
			due--
		} else if err := retry.Sleep(r.ctx, wait); err != nil {
			return err
		}
	}
	return nil
}
