package ast

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// FlowRef refers to a flow by name.
type FlowRef struct {
	Namespace ident.NamespaceID // "" for the current namespace
	Flow      string
}

// Object returns the flow's name as written.
func (r FlowRef) Object() string {
	if r.Namespace == "" {
		return r.Flow
	}
	return string(r.Namespace) + "." + r.Flow
}

// Ref returns r. It gives access to the FlowRef of any statement that embeds one.
func (r *FlowRef) Ref() *FlowRef { return r }

// CreateFlow is CREATE FLOW.
type CreateFlow struct {
	FlowRef
	Replace bool
	FlowSource
	When  string // condition as written; "" for none
	As    string // user that runs the steps; "" for the row's owner or the flow's creator
	Steps []FlowStep
	FlowOptions
	Text string // text of the whole statement
}

// FlowSource is the trigger of a flow: changes to a table, a stream, a schedule, an
// action, or RUN FLOW. Only the fields of one trigger are set.
type FlowSource struct {
	Ops    []string // operations on Table: INSERT, UPDATE, DELETE
	Table  TableRef // the table or stream
	Stream bool
	Cron   string
	Zone   string
	Action string
	Run    bool // triggered only by RUN FLOW
	// Each makes a schedule start one run for each owner. It is nil for a single run.
	Each *FlowOwners `json:",omitempty"`
	// Signature lets an ON RUN flow be a tool. It is nil for other flows.
	Signature *FlowSignature `json:",omitempty"`
}

// FlowSignature is (name type, ...) [COMMENT 'text'] after ON RUN.
type FlowSignature struct {
	Params  []ProcedureParam `json:",omitempty"`
	Comment string           `json:",omitempty"`
}

// FlowOwners is FOR EACH USER | GROUP | OWNER [IN t].
type FlowOwners struct {
	Users, Groups bool     // both are true for OWNER
	In            TableRef // only owners that have rows in this table; empty for all
}

// FlowStep is one step of a flow. Steps run in order.
type FlowStep struct {
	Name string // "" if the step is identified by its number
	// Exactly one of SQL, Wait, Until, UntilTime, HTTP, Push, Generate, Run, Loop and Program is set.
	SQL   string        // statement to run, as written
	Wait  time.Duration // how long to wait
	Until string        // wait until this SELECT returns rows
	HTTP  *FlowCall
	Run   *RunFlow // run another flow and wait for it to finish
	// Program is true if the steps are Go code that the embedding program has
	// registered.
	Program bool
	// Timeout is the longest time to wait for Until. Zero means no limit.
	Timeout time.Duration
	// UntilTime is an expression for the time to wait for, as written.
	UntilTime string    `json:",omitempty"`
	Loop      *FlowLoop `json:",omitempty"`
	// When is a condition as written. The step is skipped unless it is true.
	When     string        `json:",omitempty"`
	Push     *FlowPush     `json:",omitempty"`
	Generate *FlowGenerate `json:",omitempty"`
}

// FlowGenerate is GENERATE USING model MESSAGES (SELECT ...) [TOOLS (tool, ...) [ROUNDS n]
// [LABEL value]] [SCHEMA 'json'] INTO [ns.]t.column [PARTS column [WITH REASONING]]
// WHERE condition [ON ERROR CONTINUE].
type FlowGenerate struct {
	Model           string
	Messages        string         // query as written
	Tools           []ProcedureRef `json:",omitempty"`
	Rounds          int            `json:",omitempty"` // in which tools may be called; 0 without tools
	Label           string         `json:",omitempty"` // expression as written; "" for the default
	Into            FlowStream     // without a Path
	ContinueOnError bool           `json:",omitempty"`

	Parts  string `json:",omitempty"` // a column of the row, in lower case
	Schema string `json:",omitempty"` // a JSON object
	// Reasoning is WITH REASONING: the parts show the model's reasoning while it arrives.
	Reasoning bool `json:",omitempty"`
	// FlowTools has the names of the Tools that are flows. Names are unique without namespaces.
	FlowTools []string `json:",omitempty"`
	// Approvals has the names of the Tools WITH APPROVAL, and how long a call of each may wait.
	Approvals map[string]time.Duration `json:",omitempty"`
}

// FlowPush is PUSH TO USER value BODY value [TTL 'duration'] [URGENCY 'level'].
type FlowPush struct {
	User    string        // expression as written
	Body    string        // expression as written
	TTL     time.Duration `json:",omitempty"` // zero for the default
	Urgency string        `json:",omitempty"` // very-low, low, normal or high; "" for the default
}

// FlowLoop is FOR EACH name IN (SELECT ...) DO (...). A flow's list of steps is flat: the steps in
// the loop follow the step that has the FlowLoop.
type FlowLoop struct {
	Name  string // steps read the row as EACH.name.column
	Query string // as written
	Steps int    // number of steps in the loop, including those of nested loops
}

// FlowCall is the HTTP request of a flow step.
type FlowCall struct {
	Method  string
	URL     string            // the whole URL, or its beginning if URLRest is set
	Headers map[string]string // the headers whose values are constant
	Body    string            // expression as written; "" for no body
	// URLRest holds the further arguments of CONCAT('https://...', ...).
	URLRest []URLPart `json:",omitempty"`
	// ComputedHeaders maps the names of the other headers to expressions as written.
	ComputedHeaders map[string]string `json:",omitempty"`
	// Accept lists statuses that count as success, in addition to 200 to 299.
	Accept []int       `json:",omitempty"`
	Stream *FlowStream `json:",omitempty"`
}

// URLPart is a part of the URL of a [FlowCall]. One of its fields is set, unless it is empty.
type URLPart struct {
	Text  string `json:",omitempty"` // a string literal's value
	Value string `json:",omitempty"` // any other expression, as written
}

// FlowStream is STREAM 'path' INTO [ns.]t.column WHERE condition.
type FlowStream struct {
	Path   string // JSON path of the text in each event
	Table  TableRef
	Column string
	Where  string // as written
}

// FlowOptions holds the WITH or SET options of a flow. A nil field keeps the current
// value, or selects the default.
type FlowOptions struct {
	Retries     *int
	Backoff     *time.Duration
	Timeout     *time.Duration
	Concurrency *int
	// OwnerConcurrency is the maximum number of concurrent runs per owner.
	OwnerConcurrency *int
	Overlap          *Overlap
	Start            *string // now, earliest, or a seq
	Missed           *string // for a schedule: skip or run
	// Secrets are stored encrypted and never displayed. An empty value deletes the
	// secret.
	Secrets map[string]string
	// Final lists HTTP statuses that are not retried, as written: '400-499, 501'.
	Final *string
	// Rate limits the flow's HTTP calls, as written: '10/s'.
	Rate *string
	// KeepTexts is false if ended runs keep no texts.
	KeepTexts *bool
	// StreamInterval is the time between two writes of a streamed text.
	StreamInterval *time.Duration
}

// Overlap determines what a scheduled flow does if its previous run has not finished.
type Overlap string

// The policies for overlapping runs.
const (
	OverlapSkip  Overlap = "skip"  // skip the new run
	OverlapQueue Overlap = "queue" // start it when the previous run finishes
	OverlapAllow Overlap = "allow" // run both concurrently
)

// AlterFlow is ALTER FLOW f PAUSE | RESUME | SET (...).
type AlterFlow struct {
	FlowRef
	Pause *bool
	Set   FlowOptions
	Cron  *string // from SET (schedule = 'cron')
}

// DropFlow is DROP FLOW [IF EXISTS] f.
type DropFlow struct {
	FlowRef
	IfExists bool
}

// RunFlow is RUN FLOW f [WITH (name = value, ...)].
type RunFlow struct {
	FlowRef
	Args string // arguments as "value AS name, ..."; "" for none
}

// ReplayFlow is REPLAY FLOW f FROM seq.
type ReplayFlow struct {
	FlowRef
	From string // a seq, 'now' or 'earliest'
}

// ShowFlows is SHOW FLOWS.
type ShowFlows struct{}

// ShowFlowRuns is SHOW FLOW RUNS [FOR f].
type ShowFlowRuns struct{ FlowRef } // an empty name means all flows

// ExplainFlowRun is EXPLAIN FLOW RUN 'id'.
type ExplainFlowRun struct{ ID string }

// RetryFlow is RETRY FLOW f [CURRENT VERSION].
type RetryFlow struct {
	FlowRef
	CurrentVersion bool
}

// CancelFlowRun is CANCEL FLOW RUN 'id'.
type CancelFlowRun struct{ ID string }

// Object returns the ID of the run.
func (n *CancelFlowRun) Object() string { return n.ID }

// DecideToolCall is APPROVE TOOL CALL 'id' [SHOWN 'part'] or DENY TOOL CALL 'id'.
type DecideToolCall struct {
	ID      string
	Approve bool
	Shown   *string // the JSON of the part that the user saw; nil without SHOWN
}

// Object returns the ID of the approval, shortened if it is too long to be one.
func (n *DecideToolCall) Object() string { return fault.Excerpt(n.ID, 100) }

// RetryFlowRun is RETRY FLOW RUN 'id' [CURRENT VERSION].
type RetryFlowRun struct {
	ID             string
	CurrentVersion bool
}

// Object returns the ID of the run.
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
func (*RetryFlow) node()      {}
func (*CancelFlowRun) node()  {}
func (*DecideToolCall) node() {}
