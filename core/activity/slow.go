package activity

import (
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Took is what is told of a statement that took long.
type Took struct {
	Running
	Time    time.Duration `json:"time"`
	Outcome string        `json:"outcome"` // success, or the code of the error

	actingUser ident.UserID // ActingFor may be a group instead
	role       ident.Role   // of the sender
}

// keptSlow is how many statements that took long a node remembers. With their texts they take
// 4 MiB at most.
const keptSlow = 1000

// slow has the last statements that took long.
type slow struct {
	mu   sync.Mutex
	ring []Took
	next int // in ring, once that is full
}

func (s *slow) add(p *Process, t Took) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.erased.Load() || p.Parent != nil && p.Parent.erased.Load() {
		return
	}
	for _, user := range p.erasedInRequestID {
		t.redactRequestID(user)
	}
	if len(s.ring) < keptSlow {
		s.ring = append(s.ring, t)
		return
	}
	s.ring[s.next] = t
	s.next = (s.next + 1) % keptSlow
}

// waits reports whether a statement was asked to wait. Its time is neither slow nor a cost.
func waits(s *dialect.Statement) bool {
	if n, ok := s.Node.(*ast.Consume); ok {
		return n.Wait > 0
	}
	return s.Kind == dialect.WaitForJob
}

// noteSlow remembers a statement that took long, and logs it: both without its values, which are
// data of users.
func (b *Board) noteSlow(p *Process, took time.Duration, code fault.Code) {
	t := Took{b.running(p), took, "success", p.ID.As, p.ID.Role}
	if code != "" {
		t.Text = dialect.WithoutValues(p.Statement.Text, maxText, true)
		t.Outcome = string(code)
	}
	b.slow.add(p, textcache.Copy(t))
	b.opts.Logger.Warn("slow statement", "took", took, "id", t.ID, "user", t.User,
		"acting_for", t.ActingFor, "kind", t.Kind, "outcome", t.Outcome, "request_id", t.RequestID,
		"trace_id", t.Trace, "statement", t.Text)
}

// Slow returns the last statements that took long, those of a user or of all for "", the latest
// first.
func (b *Board) Slow(of ident.UserID) (all []Took) {
	b.slow.mu.Lock()
	defer b.slow.mu.Unlock()
	for _, t := range b.slow.ring {
		if of == "" || t.User == of && t.Kind != internalKinds[meter.Procedure] {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(x, y Took) int { return y.Began.Compare(x.Began) })
	return all
}
