package ast

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// FlowRef names a flow.
type FlowRef struct {
	Namespace ident.NamespaceID // "" for the one in use
	Flow      string
}

// Object returns the name as it was written.
func (r FlowRef) Object() string {
	if r.Namespace == "" {
		return r.Flow
	}
	return string(r.Namespace) + "." + r.Flow
}

// Ref returns the name itself, for who takes statements about whatever flow.
func (r *FlowRef) Ref() *FlowRef { return r }

// CreateFlow is CREATE FLOW.
type CreateFlow struct {
	FlowRef
	Replace bool
	FlowSource
	When  string // condition, as it was written; "" for none
	As    string // user as whom the steps are run; "" for the row's owner, or who made the flow
	Steps []FlowStep
	FlowOptions
	Text string // the whole statement
}

// FlowSource is what a flow listens to: one of these.
type FlowSource struct {
	Ops    []string // INSERT, UPDATE, DELETE; of Table
	Table  TableRef // also that of a stream
	Stream bool
	Cron   string
	Zone   string
	Action string
	Run    bool // to RUN FLOW only
}

// FlowStep is what a flow does, one after another.
type FlowStep struct {
	Name string // "" for its number
	// One of these is set.
	SQL   string        // a statement, as it was written
	Wait  time.Duration // how long it waits
	Until string        // a SELECT that has rows once it goes on
	HTTP  *FlowCall
	Run   *RunFlow // another flow, whose end it waits for
	// Program says that the steps stand in the program, which has registered them.
	Program bool
	// Timeout is how long an Until waits at most; 0 is for ever.
	Timeout time.Duration
}

// FlowCall is a call over HTTP.
type FlowCall struct {
	Method  string
	URL     string
	Headers map[string]string
	Body    string // an expression, as it was written; "" for none
}

// FlowOptions are what stands behind WITH. nil is what there was, or the default.
type FlowOptions struct {
	Retries     *int
	Backoff     *time.Duration
	Timeout     *time.Duration
	Concurrency *int
	// OwnerConcurrency is how many runs of one owner may be at work at once.
	OwnerConcurrency *int
	Overlap          *Overlap
	Start            *string // now, earliest, or a seq
	Missed           *string // of a schedule: skip or run
	// Secrets are sealed and never shown; an empty one is forgotten.
	Secrets map[string]string
}

// Overlap says what a schedule does when its previous run has not ended.
type Overlap string

// The rules for overlapping runs.
const (
	OverlapSkip  Overlap = "skip"  // leave this time out
	OverlapQueue Overlap = "queue" // start when the previous run has ended
	OverlapAllow Overlap = "allow" // start beside it
)

// AlterFlow is ALTER FLOW f PAUSE | RESUME | SET (...).
type AlterFlow struct {
	FlowRef
	Pause *bool
	Set   FlowOptions
	Cron  *string // with SET (schedule = 'cron')
}

// DropFlow is DROP FLOW [IF EXISTS] f.
type DropFlow struct {
	FlowRef
	IfExists bool
}

// RunFlow is RUN FLOW f [WITH (name = value, ...)].
type RunFlow struct {
	FlowRef
	Args string // "value AS name, ...", as they were written; "" for none
}

// ReplayFlow is REPLAY FLOW f FROM seq.
type ReplayFlow struct {
	FlowRef
	From string // a seq, 'now' or 'earliest'
}

// ShowFlows is SHOW FLOWS.
type ShowFlows struct{}

// ShowFlowRuns is SHOW FLOW RUNS [FOR f].
type ShowFlowRuns struct{ FlowRef } // without a name for all

// ExplainFlowRun is EXPLAIN FLOW RUN 'id'.
type ExplainFlowRun struct{ ID string }

// RetryFlowRun is RETRY FLOW RUN 'id'.
type RetryFlowRun struct{ ID string }

// Object returns the run.
func (n *RetryFlowRun) Object() string { return n.ID }

func (*CreateFlow) node()     {}
func (*AlterFlow) node()      {}
func (*DropFlow) node()       {}
func (*RunFlow) node()        {}
func (*ReplayFlow) node()     {}
func (*ShowFlows) node()      {}
func (*ShowFlowRuns) node()   {}
func (*ExplainFlowRun) node() {}
func (*RetryFlowRun) node()   {}
