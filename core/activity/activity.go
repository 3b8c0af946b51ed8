// Package activity tracks this node's running and slow statements, and implements KILL QUERY.
// Steps of procedures and updates of live queries pass through it too, and it hands the cost of
// each to the meter. Its listings contain no values, which are users' data.
//
// It owns no goroutine. A Board is safe for concurrent use.
package activity

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Process is a statement that runs. Only Cost and its place on the Board change after Enter.
type Process struct {
	Number    int64            // of the statement, since the node was started
	ID        session.Identity // who has sent it, and for whom
	Statement *dialect.Statement
	Namespace ident.NamespaceID // in use
	Remote    string            // address of the client, "" for none
	RequestID string
	Trace     trace.Context
	Began     time.Time
	Cancel    context.CancelFunc // ends its context
	Parent    *Process           // the CALL of a step; nil for others
	Cost      meter.Call

	killed         atomic.Bool
	erased         atomic.Bool // it is about an erased user, and is not to be remembered
	previous, next *Process
	shared         bool // another goroutine has taken it from its list; guarded by list.mu

	erasedInRequestID []ident.UserID // guarded by the lock of the slow statements
}

// Killed reports whether Kill was called. A nil process never was.
func (p *Process) Killed() bool { return p != nil && p.killed.Load() }

// Reusable reports whether no other goroutine can refer to a process that has left the Board. A
// CALL can also be reached through its steps.
func (p *Process) Reusable() bool { return !p.shared && p.Statement.Kind != dialect.Call }

// internalKinds has the kinds under which work is listed that is not a statement of its own.
var internalKinds = [...]string{meter.Live: "LIVE QUERY", meter.Procedure: "PROCEDURE STEP"}

// Board has the statements that run on a node. Every statement comes by here, so that it is a few
// lists, each with a lock of its own, and all else is left to who looks.
type Board struct {
	// Meter has the totals by statement and by user. It is for the engine's own use.
	Meter *meter.Meter

	opts  Options
	lists [lists]list
	slow  slow
	took  []histogram.Durations // by kind; 0 is for what did not come to a statement
	codes map[fault.Code]*atomic.Int64

	internalTook [len(internalKinds)]histogram.Durations
}

// Options configure a Board.
type Options struct {
	Node   ident.NodeID  // 0 for a server alone
	Slow   time.Duration // what takes longer is remembered and logged; 0 for nothing
	Logger *slog.Logger
}

// lists is how many statements can come or go at once.
const lists = 16

type list struct {
	mu    sync.Mutex
	first *Process
	_     [48]byte // the next one is in another cache line
}

// NewBoard returns an empty Board.
func NewBoard(o Options) *Board {
	b := &Board{
		opts: o, took: make([]histogram.Durations, len(dialect.Kinds())+1),
		codes: make(map[fault.Code]*atomic.Int64), Meter: meter.New(max(o.Node, ident.SingleNode)),
	}
	for _, i := range fault.Table() {
		b.codes[i.Code] = new(atomic.Int64)
	}
	return b
}

// Node returns the node whose statements these are, 0 for a single server.
func (b *Board) Node() ident.NodeID { return b.opts.Node }

func (b *Board) list(number int64) *list { return &b.lists[uint64(number)%lists] }

// Enter adds a statement that begins.
func (b *Board) Enter(p *Process) {
	l := b.list(p.Number)
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.next = l.first; p.next != nil {
		p.next.previous = p
	}
	l.first = p
}

// End removes a statement that has ended, and notes how. code is "" for success.
func (b *Board) End(p *Process, code fault.Code) {
	defer b.Leave(p) // last, so that Erase finds either the process or its records
	took := time.Since(p.Began)
	if source := p.Cost.Source; internalKinds[source] != "" {
		b.internalTook[source].Observe(took)
	} else {
		b.count(p.Statement.Kind, took, code)
	}
	if took -= p.Cost.Waited; waits(p.Statement) {
		took = 0
	}
	if b.opts.Slow > 0 && took > b.opts.Slow {
		b.noteSlow(p, took, code)
	}
	if b.Meter == nil {
		return
	}
	if p.erased.Load() {
		p.Cost.User = ""
	}
	b.Meter.Record(&p.Cost, &meter.Outcome{
		Kind: p.Statement.Kind, Namespace: p.Namespace, Began: p.Began, Took: took, Failed: code != "",
	})
	if p.erased.Load() { // perhaps only since the check above
		b.Meter.Forget(p.Cost.User)
	}
}

// Refuse notes a request that was refused before any statement of it began.
func (b *Board) Refuse(code fault.Code) { b.count(0, 0, code) }

func (b *Board) count(k dialect.Kind, took time.Duration, code fault.Code) {
	b.took[k].Observe(took)
	if code != "" {
		b.codes[code.Info().Code].Add(1)
	}
}

// Took tells how long the statements took that have ended, by their kinds. Those that never ran
// are of kind 0. Each statement is there once.
func (b *Board) Took() map[dialect.Kind]histogram.Counts {
	all := make(map[dialect.Kind]histogram.Counts)
	for k := range b.took {
		if c := b.took[k].Counts(); c.Total() > 0 {
			all[dialect.Kind(k)] = c
		}
	}
	return all
}

// Durations is Took by the names of the kinds, including live queries and the steps of procedures.
func (b *Board) Durations() map[string]histogram.Counts {
	all := make(map[string]histogram.Counts)
	for kind, c := range b.Took() {
		all[kind.String()] = c
	}
	for source, kind := range internalKinds {
		if c := b.internalTook[source].Counts(); c.Total() > 0 {
			all[kind] = c
		}
	}
	return all
}

// Failed tells how many statements ended with an error, by its code. Codes of faults of the server
// are there from the start, so that the first of them is seen as an increase.
func (b *Board) Failed() map[fault.Code]int64 {
	all := make(map[fault.Code]int64)
	for code, n := range b.codes {
		if n := n.Load(); n > 0 || code.Info().HTTP >= http.StatusInternalServerError {
			all[code] = n
		}
	}
	return all
}

// Leave removes a statement that was not run here in the end.
func (b *Board) Leave(p *Process) {
	l := b.list(p.Number)
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.next != nil {
		p.next.previous = p.previous
	}
	if p.previous != nil {
		p.previous.next = p.next
	} else {
		l.first = p.next
	}
	p.previous, p.next = nil, nil
}

// Running is what is told of a statement that runs.
type Running struct {
	ID        ident.QueryID     `json:"id"`
	Node      ident.NodeID      `json:"node"`
	User      ident.UserID      `json:"user"`
	ActingFor string            `json:"acting_for,omitempty"` // another user, or a group
	Kind      string            `json:"kind"`
	Text      string            `json:"text"` // without its values
	Namespace ident.NamespaceID `json:"namespace,omitempty"`
	Remote    string            `json:"remote,omitempty"`
	RequestID string            `json:"request_id,omitempty"`
	Trace     string            `json:"trace,omitempty"` // its id
	Began     time.Time         `json:"began"`
}

// maxText bounds the text of a statement in what is told, in bytes.
const maxText = 2048

// maxNamespace bounds a listed namespace, in bytes. A request may name one that can't exist.
const maxNamespace = 256

// processes returns the running statements of a user, or all for "". A user's own don't include
// steps, since the right to call a procedure is not the right to read it.
func (b *Board) processes(of ident.UserID) (found []*Process) {
	for i := range b.lists {
		l := &b.lists[i]
		l.mu.Lock()
		for p := l.first; p != nil; p = p.next {
			if of == "" || p.ID.Caller == of && p.Parent == nil {
				found, p.shared = append(found, p), true
			}
		}
		l.mu.Unlock()
	}
	return found
}

// List returns the statements of a user that run, or all for "", the oldest first.
func (b *Board) List(of ident.UserID) (all []Running) {
	for _, p := range b.processes(of) {
		all = append(all, b.running(p))
	}
	slices.SortFunc(all, func(x, y Running) int {
		if c := x.Began.Compare(y.Began); c != 0 {
			return c
		}
		return strings.Compare(string(x.ID), string(y.ID))
	})
	return all
}

func (b *Board) running(p *Process) Running {
	return Running{
		ID: ident.NewQueryID(b.opts.Node, p.Number), Node: max(b.opts.Node, ident.SingleNode),
		User: p.ID.Caller, ActingFor: actingFor(p.ID),
		Kind:      cmp.Or(internalKinds[p.Cost.Source], p.Statement.Kind.String()),
		Text:      dialect.WithoutValues(p.Statement.Text, maxText, false),
		Namespace: ident.NamespaceID(fault.Excerpt(string(p.Namespace), maxNamespace)),
		Remote:    p.Remote, RequestID: p.RequestID, Trace: p.Trace.ID(), Began: p.Began,
	}
}

// actingFor returns the group or the other user that an identity acts for, "" for none.
func actingFor(id session.Identity) string {
	switch {
	case id.Group != "":
		return string(id.Group)
	case id.As != id.Caller:
		return string(id.As)
	}
	return ""
}

// Kill ends a statement of this node, if may allows it for who has sent it, and returns that user.
// It does not wait for the end. ok is false where there is none, or may has refused.
func (b *Board) Kill(id ident.QueryID, may func(ident.UserID) bool) (of ident.UserID, ok bool) {
	l := b.list(id.Number())
	l.mu.Lock()
	p := l.first
	for p != nil && ident.NewQueryID(b.opts.Node, p.Number) != id {
		p = p.next
	}
	if p != nil {
		p.shared = true
	}
	l.mu.Unlock()
	if p == nil || !may(p.ID.Caller) {
		return "", false
	}
	p = cmp.Or(p.Parent, p)
	p.killed.Store(true)
	p.Cancel()
	return p.ID.Caller, true
}
