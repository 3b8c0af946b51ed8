package exec

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// maxRaised bounds the message of RAISE, in bytes.
const maxRaised = 1000

// invocation is one attempt of a CALL that the caller is allowed to make.
type invocation struct {
	caller    *run // the run of the CALL, which is charged for the memory of all steps
	procedure *procedure.Procedure
	id        session.Identity // the identity that the steps run with
	member    group.Member     // the caller's membership in the request's group, if any
	tx        *commit.Transaction
	live      *liveCall // nil unless the call is subscribed to

	reads    readset.Set  // validated at commit: the reads of policies and a definer's steps
	ownReads *readset.Own // reads made with the caller's rights; nil if not validated
	inserted commit.LastInsert
	params   map[string]value.Value
	outputs  map[string]map[string]value.Value // the first row of each step, by column
	owners   []namedOwner                      // the resolved procedure.Owners, by index
	undo     labels.UndoReport                 // estimated cost of undoing all steps' writes
	warnings []string                          // of the arguments and the steps

	readsHidden  bool  // a step has opened a table that the caller may not read
	writeRefusal error // set if the step's owner is NULL; returned if it writes a row
}

// adjust sets up env for a procedure's statement: it sees the CALL's writes and the caller's user.
func (c *invocation) adjust(env *result.Env, s *reading.State, step *run) {
	groups := c.caller.ownerResolver(s)
	groups.step = step
	env.User, env.Groups = c.caller.id.Acting(), groups
	env.InsertID, env.InProcedure, env.Dialect = 0, true, c.procedure.Dialect
	if c.live != nil { // it commits nothing
		return
	}
	env.Pending, env.Lock, env.Inserted = c.tx.Pending(), c.tx.Lock, c.inserted.Write
	env.Validated, env.ValidatesReads = &c.reads, !c.procedure.Invoker
	env.OwnReads = c.ownReads
}

// runSteps runs list, which is the procedure's first steps or all of them. It adds their writes to
// c.tx, and returns the result of the last one.
func (c *invocation) runSteps(
	ctx context.Context, s *reading.State, args []argument, list []procedure.Step,
) (last *result.Result, err error) {
	p, last := c.procedure, new(result.Result)
	c.caller.memory.Set(0) // release the memory of an earlier attempt
	if err := c.bindArgs(args); err != nil {
		return nil, inContext(err, "procedure "+p.FullName())
	}
	ofArguments := len(c.warnings)
	// Recheck the parameters against the tables, which may have changed since CREATE PROCEDURE.
	rights := c.caller.rights(s)
	rights.ID = c.id
	if err := p.CheckParams(s.Catalog, p.Namespace, rights.MaySee); err != nil {
		return nil, inContext(err, "procedure "+p.FullName())
	}
	c.outputs = make(map[string]map[string]value.Value, len(p.Steps))
	c.owners = make([]namedOwner, len(p.Owners))
	for i := range list {
		step := &list[i]
		if c.live != nil { // the subscription is measured as a whole
			last, err = c.runStep(ctx, s, step, false, nil)
		} else {
			last, err = c.measureStep(ctx, s, step, i == len(list)-1)
		}
		if err == nil && step.Owner != nil {
			err = c.nameOwner(step.Owner, last.Returned.Rows[0][0])
		}
		if err != nil {
			return nil, c.stepError(step, err)
		}
		if !step.Raises {
			continue
		}
		if rows := last.Returned.Rows; len(rows) > 0 {
			return nil, c.raised(rows[0][0])
		}
		last = new(result.Result)
	}
	last.Undo = c.undo
	if c.readsHidden { // the steps' warnings name columns, and quote their values
		c.warnings = append(c.warnings[:ofArguments], sqlwarn.Summaries(c.warnings[ofArguments:])...)
	}
	c.caller.warnings = &c.warnings
	return last, nil
}

// stepError returns the error of a step as the caller may see it.
func (c *invocation) stepError(step *procedure.Step, err error) error {
	return inContext(c.concealValues(err), "procedure "+c.procedure.FullName()+", step "+step.Name)
}

func (c *invocation) raised(message value.Value) error {
	if message.IsNull() || message.Text() == "" {
		return fault.New(fault.Raised, "procedure %s refused the call", c.procedure.FullName())
	}
	return fault.New(fault.Raised, "%s", fault.Excerpt(message.Text(), maxRaised))
}

// inContext prefixes an error's message with the place where it occurred. It drops the position,
// which points into a text that the client did not send.
func inContext(err error, where string) error {
	if replica.IsElsewhere(err) {
		return err
	}
	e := *fault.From(err)
	e.Message, e.Position = where+": "+e.Message, 0
	return &e
}

type argument struct {
	value.Value
	fromJSON bool // the value came from a JSON parameter, so BYTES are in base64
	isObject bool // the value is a JSON object that holds all arguments by name
}

// evaluateArgs evaluates arguments with the caller's own rights, in the nested run n, which holds
// their memory. It comes before the call queues, so that a slow argument delays nobody else.
func (r *run) evaluateArgs(ctx context.Context, n *run, call *ast.Call) ([]argument, error) {
	texts := call.Args
	if len(texts) == 0 && len(r.req.Params) > 0 {
		return nil, fault.New(fault.InvalidParameter, "wrong number of parameters: expected 0, got %d",
			len(r.req.Params))
	}
	if len(texts) == 0 {
		return nil, nil
	}
	n.st = &dialect.Statement{
		Kind: dialect.Select, Text: "SELECT (" + strings.Join(texts, "), (") + ")",
	}
	var planned *result.Result
	s, err := r.onState(ctx, func(s *reading.State) (err error) {
		planned, err = n.plan(ctx, s)
		return err
	})
	if r.auditedUses = n.auditedUses; err != nil {
		return nil, inContext(err, "arguments")
	}
	defer s.Release()
	rows, err := n.readRows(ctx, planned.Rows, false, &n.memory)
	if err == nil && planned.Warnings != nil {
		err = steps.CheckArguments(*planned.Warnings)
	}
	if err != nil {
		return nil, inContext(err, "arguments")
	}
	if len(rows) != 1 || len(rows[0]) != len(texts) {
		return nil, fault.New(fault.InvalidSQL, "each argument must be a single value")
	}
	args := make([]argument, len(texts))
	for i, v := range rows[0] {
		args[i] = argument{Value: planned.Columns[i].AsParam(v),
			fromJSON: r.req.JSONParams && isPlaceholder(texts[i])}
	}
	args[0].isObject = call.ByName
	return args, nil
}

func (c *invocation) bindArgs(args []argument) error {
	params := c.procedure.Params
	if len(args) == 1 && args[0].isObject {
		size := procedure.DecodingSize(args[0].Value)
		if err := c.caller.memory.Grow(size); err != nil {
			return err
		}
		members, err := c.procedure.NamedArguments(args[0].Value)
		c.caller.memory.Shrink(size)
		if err != nil {
			return err
		}
		args = make([]argument, len(members))
		for i, v := range members {
			args[i] = argument{Value: v, fromJSON: true}
		}
	}
	defaults, err := c.procedure.OmittedArguments(len(args))
	if err != nil {
		return err
	}
	args = slices.Clip(args) // make append copy, since a retry reuses the caller's args
	for _, v := range defaults {
		args = append(args, argument{Value: v})
	}
	c.params = make(map[string]value.Value, len(params))
	for i, param := range params {
		v, err := c.procedure.ConvertArgument(i, args[i].Value, args[i].fromJSON)
		if err != nil {
			return err
		}
		if sqlchanges.LostDigits(args[i].Value, v) {
			c.warnings = append(c.warnings,
				"parameter "+param.Name+" is "+param.Type.SQL()+": "+sqlchanges.Rounded)
		}
		if args[i].IsID() && v.Kind() == value.Text {
			v = value.NewID(v.Str())
		}
		c.params[param.Name] = v
	}
	return nil
}

func isPlaceholder(arg string) bool {
	return arg == "?" || arg[0] == '$' && strings.Trim(arg[1:], "0123456789") == ""
}

// runStep runs a step, and returns its result without writes. Unless it is the last step, the
// result has only the first row.
func (c *invocation) runStep(
	ctx context.Context, s *reading.State, step *procedure.Step, isLast bool, usage *cost.Usage,
) (*result.Result, error) {
	r := c.caller
	n, err := c.newStepRun(step)
	if err != nil {
		return nil, err
	}
	defer n.memory.Close()
	n.usage = usage
	before, readBytes := c.tx.Size(), c.reads.Bytes()
	c.writeRefusal = nil
	planned, err := n.plan(ctx, s)
	c.noteTableUses(n.auditedUses)
	if err != nil {
		return nil, err
	}
	rows, err := n.readRows(ctx, planned.Rows, isLast, &r.memory)
	// In a RAISE or a sign-in procedure, a failed conversion is an error instead of a warning, so
	// that a malformed argument can't pass a check.
	if err == nil && planned.Warnings != nil && (step.Raises || c.signingIn() != "") {
		err = steps.CheckArguments(*planned.Warnings)
	}
	if err != nil {
		return nil, err
	}
	if planned.Warnings != nil {
		c.warnings = append(c.warnings, *planned.Warnings...)
	}
	c.warnings = append(c.warnings, planned.HintWarnings...)
	out := &result.Result{Affected: int64(len(rows))}
	if planned.Writes != nil {
		if c.writeRefusal != nil && planned.Writes.Len() > 0 {
			return nil, c.writeRefusal
		}
		origin, err := c.stepOrigin(planned)
		if err != nil {
			return nil, err
		}
		c.undo.Add(planned.Undo)
		r.warnOfUndo(&c.undo, planned.Writes, origin)
		st := commit.Statement{View: s.View, Planned: planned, User: c.id.Acting(),
			Writer: r.writer(), Payer: r.payer(), Owner: r.id.Owner(), Origin: origin}
		if _, err := r.x.Commits.Add(ctx, c.tx, &st, false); err != nil {
			return nil, err
		}
		if out.Affected = planned.Affected; step.Statement.Kind == dialect.Insert {
			c.inserted.Keep(planned)
		}
	}
	c.keepOutput(step, planned.Columns, rows, out)
	after := c.tx.Size()
	after.Bytes += c.reads.Bytes() - readBytes
	added := transaction.PendingSize(after.Rows-before.Rows, after.Bytes-before.Bytes)
	return out, r.memory.Grow(max(0, added))
}

// newStepRun returns the run of a step. The caller must close its memory account.
func (c *invocation) newStepRun(step *procedure.Step) (*run, error) {
	if err := c.caller.x.Deny.Check(c.id.Role, step.Statement.Kind, step.Statement.Node); err != nil {
		return nil, err
	}
	params, err := c.values(step)
	if err != nil {
		return nil, err
	}
	n := c.caller.nested()
	n.id, n.st, n.stepOf, n.auditedUses, n.inLiveCall = c.id, &step.Statement, c, nil, c.live != nil
	n.req = &dispatch.Request{Namespace: c.procedure.Namespace, Params: params}
	return n, nil
}

// values returns the values for the $1, $2 and so on of a step.
func (c *invocation) values(step *procedure.Step) ([]value.Value, error) {
	list := make([]value.Value, len(step.References))
	for i, ref := range step.References {
		row := c.params
		if ref.Of == steps.Prefix {
			row = c.outputs[strings.ToLower(ref.Path[0])]
		}
		v, ok := row[ref.Column()]
		if !ok {
			return nil, procedure.NoColumn(ref)
		}
		if list[i] = v; v.Kind() == value.Enum { // an ENUM's index means nothing in another type
			list[i] = value.NewText(v.Text())
		}
	}
	return list, nil
}

// keepOutput stores a step's first row for later steps, and puts its rows into out.
func (c *invocation) keepOutput(
	step *procedure.Step, columns []result.Column, rows [][]value.Value, out *result.Result,
) {
	if len(columns) == 0 {
		return
	}
	out.Columns, out.Returned = slices.Clone(columns), &result.Returned{Rows: rows}
	labels := columnLabels(columns)
	first := make(map[string]value.Value, len(columns))
	for i, name := range step.ColumnNames(labels) {
		if first[name] = value.NullValue; len(rows) > 0 {
			first[name] = columns[i].AsParam(rows[0][i])
		}
		if strings.HasPrefix(labels[i], "$") {
			out.Columns[i].Name = name
		}
	}
	c.outputs[step.Name] = first
}

func columnLabels(columns []result.Column) []string {
	labels := make([]string, len(columns))
	for i := range columns {
		labels[i] = columns[i].Name
	}
	return labels
}

// readRows returns all rows or only the first, and closes them. It always reads to the end, since
// a later row may fail the step or be locked by it.
func (r *run) readRows(ctx context.Context, rows result.Rows, all bool, payer *memory.Account) (
	list [][]value.Value, err error,
) {
	defer func() { err = errors.Join(err, rows.Close()) }()
	source := &statementRows{Rows: rows, ctx: ctx, run: r}
	for {
		row, err := source.Next(ctx)
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err == nil && (all || len(list) == 0) {
			list = append(list, slices.Clone(row))
			err = payer.Grow(rowCopySize(row) + int64(len(row)*value.NullValue.Size()))
		}
		if err != nil {
			return nil, err
		}
	}
}

// noteTableUses adds a step's uses of other owners' rows to the caller's audit entries. A member's
// use of their own group is left out.
func (c *invocation) noteTableUses(uses []tableUse) {
	r := c.caller
	for _, a := range uses {
		if c.member.Role != "" && a.user == r.id.Group.Owner() {
			a.user = r.actingFor()
		}
		if a.user != "" && !slices.Contains(r.auditedUses, a) {
			r.auditedUses = append(r.auditedUses, a)
		}
	}
}

// watchTables sets c.readsHidden when a step opens, with the definer's rights, a table that the
// caller may not read. That table's values can reach the errors of this step and all later ones.
func (c *invocation) watchTables(step *access.Rights) {
	if c.procedure.Invoker || c.readsHidden {
		return
	}
	caller, audit := *step, step.Seen
	caller.ID, caller.Seen = c.caller.id, nil
	step.Seen = func(t *ddl.Table, owner ident.UserID) {
		if owner == access.EveryOwner {
			c.readsHidden = c.readsHidden || caller.CheckOwners(t, result.AllOwners, false) != nil
		} else {
			c.readsHidden = c.readsHidden || caller.CheckTable(t, owner, false) != nil
		}
		if audit != nil {
			audit(t, owner)
		}
	}
}

// concealValues removes the values from a step's error if the caller may not read them. RAISE is
// the way for a procedure to give a reason.
func (c *invocation) concealValues(err error) error {
	if !c.readsHidden {
		return err
	}
	return privacy.ConcealValues(err, "the procedure's tables")
}
