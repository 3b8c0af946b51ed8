// Package meter adds up the cost of statements by their text and by user, in bounded memory. Its
// totals are the rows of system.statement_stats and system.user_stats. It stores no values, and a
// user's id only in that user's row. It enforces no limits.
//
// It owns no goroutine. A Meter is safe for concurrent use.
package meter

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Source is what made a statement run.
type Source uint8

// The sources. Nodes exchange these numbers.
const (
	Request Source = iota
	Live
	Flow
	Procedure // a step; its cost is also part of the CALL
	numSources
)

// String returns the value of the column source.
func (s Source) String() string {
	return [...]string{"request", "live", "flow", "procedure", "unknown"}[min(s, numSources)]
}

// Call is one execution of a statement. Only the goroutine that runs it may use it, but Source
// never changes.
type Call struct {
	cost.Usage
	Source Source
	Name   *Name        // nil to derive it from Usage
	User   ident.UserID // who is charged; "" for nobody
}

// Outcome describes a Call that has ended.
type Outcome struct {
	Kind      dialect.Kind
	Namespace ident.NamespaceID
	Began     time.Time
	Took      time.Duration // without deliberate waits
	Failed    bool
}

// Totals are the sums over some calls.
type Totals struct {
	Calls        int64         `json:"calls"`
	Errors       int64         `json:"errors,omitempty"`
	Time         time.Duration `json:"time"`
	MaxTime      time.Duration `json:"max_time"`
	RowsRead     int64         `json:"read,omitempty"`
	RowsReturned int64         `json:"returned,omitempty"`
	RowsWritten  int64         `json:"written,omitempty"`
}

func (t *Totals) add(o *Totals) {
	t.Calls += o.Calls
	t.Errors += o.Errors
	t.Time += o.Time
	t.MaxTime = max(t.MaxTime, o.MaxTime)
	t.RowsRead += o.RowsRead
	t.RowsReturned += o.RowsReturned
	t.RowsWritten += o.RowsWritten
}

// Statement is a row of system.statement_stats.
type Statement struct {
	Totals
	Node      ident.NodeID `json:"node"`
	Text      string       `json:"text"`
	Source    Source       `json:"source"`
	Namespace string       `json:"namespace,omitempty"`
	FirstSeen time.Time    `json:"first_seen"`
	Plan      string       `json:"plan,omitempty"`
	PlanAt    time.Time    `json:"plan_at,omitzero"`

	planRows int64 // read by the call that Plan is from
}

// User is a row of system.user_stats.
type User struct {
	Calls     int64         `json:"calls"`
	Time      time.Duration `json:"time"`
	RowsRead  int64         `json:"read"`
	Node      ident.NodeID  `json:"node"`
	ID        ident.UserID  `json:"id"`
	FirstSeen time.Time     `json:"first_seen"`

	// privilegedRows is the part of RowsRead that procedures and flows read. It would show the user
	// whether a step found a row that the user may not read.
	privilegedRows int64
}

const (
	maxStatements = 1024
	maxUsers      = 8192
	// maxNamespace bounds a listed namespace, in bytes. A request may name one that can't exist.
	maxNamespace = 256
	// planLifetime is the age at which a statement's plan is replaced by that of the next call.
	planLifetime = 10 * time.Second
)

// Meter has the totals of one node. Use New.
type Meter struct {
	node       ident.NodeID
	seed       maphash.Seed
	started    time.Time
	names      nameCache
	statements topTable[Statement]
	users      topTable[User]

	mu      sync.Mutex // taken after that of a bucket
	evicted [numSources]Totals
}

// New returns an empty Meter.
func New(node ident.NodeID) *Meter {
	return &Meter{
		node: node, seed: maphash.MakeSeed(), started: time.Now(),
		statements: newTopTable[Statement](maxStatements), users: newTopTable[User](maxUsers),
	}
}

func (m *Meter) hash(s string) uint64 { return maphash.String(m.seed, s) }

// Record adds a call to the totals. It doesn't allocate for a known statement and user.
func (m *Meter) Record(c *Call, o *Outcome) {
	m.recordStatement(c, o)
	if c.User != "" {
		m.recordUser(c, o)
	}
}

func (m *Meter) recordStatement(c *Call, o *Outcome) {
	call := Totals{1, 0, o.Took, o.Took, c.RowsRead, c.RowsReturned, c.RowsWritten}
	if o.Failed {
		call.Errors, call.RowsWritten = 1, 0
	}
	name := m.nameOf(c, o)
	key := name.hash + uint64(c.Source)
	namespace := string(o.Namespace)
	if len(namespace) > maxNamespace {
		namespace = ""
	}
	if namespace != "" {
		key += 31 * m.hash(namespace)
	}
	b := m.statements.lock(key)
	row, isNew := b.charge(key, o.Took, o.Began)
	if isNew {
		m.mu.Lock()
		m.evicted[row.Source].add(&row.Totals)
		m.mu.Unlock()
		*row = Statement{Node: m.node, Text: name.text, Source: c.Source, FirstSeen: o.Began,
			Namespace: strings.Clone(namespace)}
	}
	row.add(&call)
	// A much more expensive call may have another plan, and that is the one to look at.
	needsPlan := c.Plan != nil && (o.Began.Sub(row.PlanAt) > planLifetime ||
		c.RowsRead > 2*row.planRows)
	b.mu.Unlock()
	if !needsPlan {
		return
	}
	plan := strings.Clone(c.Plan.String())
	b.mu.Lock()
	defer b.mu.Unlock()
	if row := b.find(key); row != nil {
		row.Plan, row.PlanAt, row.planRows = plan, o.Began, c.RowsRead
	}
}

func (m *Meter) recordUser(c *Call, o *Outcome) {
	key := m.hash(string(c.User))
	b := m.users.lock(key)
	defer b.mu.Unlock()
	row, isNew := b.charge(key, o.Took, o.Began)
	if isNew { // the id may be a part of a statement's text
		*row = User{Node: m.node, ID: ident.UserID(strings.Clone(string(c.User))), FirstSeen: o.Began}
	}
	row.Calls++
	row.Time += o.Took
	row.RowsRead += c.RowsRead
	if o.Kind == dialect.Call || c.Source == Flow {
		row.privilegedRows += c.RowsRead
	}
}

// Statements returns the totals by statement. The row (other) of requests is always there, so that
// a reader can see which nodes have answered.
func (m *Meter) Statements() []Statement {
	rows := m.statements.rows()
	m.mu.Lock()
	defer m.mu.Unlock()
	for source := range numSources {
		if totals := m.evicted[source]; totals.Calls > 0 || source == Request {
			rows = append(rows, Statement{
				Totals: totals, Node: m.node, Text: "(other)", Source: source, FirstSeen: m.started,
			})
		}
	}
	return rows
}

// Users returns the totals that a user may see, or those of all users for "".
func (m *Meter) Users(viewer ident.UserID) []User {
	if viewer == "" {
		return m.users.rows()
	}
	key := m.hash(string(viewer))
	b := m.users.lock(key)
	defer b.mu.Unlock()
	row := b.find(key)
	if row == nil {
		return nil
	}
	own := *row
	own.RowsRead -= own.privilegedRows
	return []User{own}
}

// Forget removes a user's totals.
func (m *Meter) Forget(user ident.UserID) { m.users.remove(m.hash(string(user))) }
