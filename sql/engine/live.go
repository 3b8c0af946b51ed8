package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// liveKey identifies a live query as it was written.
type liveKey struct {
	sql, params string
	namespace   ident.NamespaceID
	user        string // the user and the group, if the query calls a function of the session
	call        bool   // Env.InLiveCall
	dialect     int    // Env.Dialect
}

// liveQuery is a compiled live query, which all users share.
type liveQuery struct {
	query     *predicate.Query
	statement *rel.Statement
}

// CompileLive compiles the SELECT of a live query, and returns whose rows it follows. The
// caller's rights are checked each time. The query may be shared with other callers, unless it
// is a Rerun, whose Run functions the caller must set; they run the same text.
//
// A query that can't be kept live fails with LIVE_UNSUPPORTED_QUERY, and one that follows a
// shared table with LIVE_SHARED_TABLE. It reads no rows, so env.View is not used.
func (e *Engine) CompileLive(ctx context.Context, text string, env *result.Env) (
	q *predicate.Query, owner ident.UserID, err error,
) {
	x := e.newExecution(ctx, env)
	err = x.guard(func() error {
		compiled, err := x.liveQuery(text)
		if err != nil {
			return err
		}
		if owner, err = x.liveOwner(); err != nil {
			return err
		}
		q = x.forSubscriber(compiled.query, owner)
		return nil
	})
	if f := fault.From(err); err != nil && f.Code == fault.Unsupported {
		err = cannotLive("%s", f.Message).At(0, f.Position)
	}
	if err != nil {
		return nil, "", err
	}
	return q, owner, nil
}

func cannotLive(format string, args ...any) *fault.Error {
	return fault.New(fault.LiveUnsupportedQuery, format, args...)
}

// liveQuery finds or compiles a live query, and opens its tables.
func (x *execution) liveQuery(sql string) (*liveQuery, error) {
	if !x.cachesText(sql) { // names in the query point into the text
		sql = strings.Clone(sql)
	}
	if err := x.scan(sql); err != nil {
		return nil, err
	}
	params := strconv.AppendBool(strconv.AppendQuote(nil, idParams(x.Env.Params)), x.Env.JSONParams)
	for _, p := range x.Env.Params {
		params = serde.AppendValue(params, p)
	}
	shared := liveKey{sql: sql, params: string(params), namespace: x.Env.Namespace,
		call: x.Env.InLiveCall, dialect: x.Env.Dialect}
	private := shared
	private.user = x.userComment() + x.groupComment()
	for _, key := range [...]liveKey{shared, private} {
		if known, ok := x.engine.live.Get(key); ok && isCurrent(known.statement, x.Env.Catalog) {
			return known, x.openAll(known.statement)
		}
	}
	x.Args = copyArgs(x.Args)
	b, st, err := x.bind()
	if err != nil {
		return nil, err
	}
	q, err := x.compileLive(b, st)
	if err != nil {
		return nil, err
	}
	compiled := &liveQuery{query: q, statement: st}
	q.Sharing.Cost.Compiled = &liveshare.Size{Bytes: x.compiledBytes(b, compiled, x.Args)}
	switch {
	case len(st.SessionCalls) == 0:
		x.engine.live.Put(x.Env.Caller, shared, compiled)
	case q.Table.Bare != nil: // each of the user's groups needs it
		x.engine.live.Put(x.Env.Caller, private, compiled)
	}
	return compiled, nil
}

// copyArgs returns args with strings of their own, which don't keep a request in memory.
func copyArgs(args []value.Value) []value.Value {
	args = slices.Clone(args)
	for i, v := range args {
		args[i] = expr.CopyOf(v)
	}
	return args
}

// compileLive chooses the cheapest way to keep a query's result up to date.
func (x *execution) compileLive(b *expr.Builder, st *rel.Statement) (*predicate.Query, error) {
	if st.Write != nil {
		return nil, cannotLive("a live query must be a SELECT")
	}
	if slices.ContainsFunc(st.Tables, func(t *rel.Table) bool { return t.AsOf != nil }) {
		return nil, cannotLive("AS OF is not supported in a live query; run it as a SELECT")
	}
	for _, call := range st.SessionCalls {
		if call.Name == builtin.FileURL {
			return nil, cannotLive("FILE_URL is not supported in a live query because links expire; "+
				"select the file's id, and get its link with a separate SELECT on the same table").
				At(0, x.text.Offset(call.Pos))
		}
		if call.Name == builtin.Embed || call.Name == builtin.TryEmbed {
			return nil, cannotLive("EMBED is not supported in a live query because each run would call "+
				"the model; get the vector with SELECT EMBED(...), and pass it as a parameter").
				At(0, x.text.Offset(call.Pos))
		}
		if call.Name == syntax.MatchNatural {
			return nil, cannotLive("MATCH is not supported in a live query because every write "+
				"changes the scores of all rows; run the search as a SELECT, or filter with LIKE").
				At(0, x.text.Offset(call.Pos))
		}
		if x.Env.InLiveCall && !isFixedWhileLive(call.Name) {
			return nil, changesInCall(call.Name)
		}
		if call.Name == builtin.IsMember {
			return nil, cannotLive("IS_MEMBER is not supported in a live query because a change of "+
				"members would not update the result; subscribe to system.group_members instead").
				At(0, x.text.Offset(call.Pos))
		}
		if !isFixedWhileLive(call.Name) {
			return nil, cannotLive("function %s is not supported in a live query because its result "+
				"does not depend only on the rows", strings.ToUpper(call.Name)).At(0, x.text.Offset(call.Pos))
		}
	}
	isCall := x.Env.InLiveCall
	if isCall {
		if err := checkCallQuery(st); err != nil {
			return nil, err
		}
		if st.Result.Key == nil {
			st.Result.Key = keyOfJoin(st)
		}
	}
	if st.Views == nil && slices.ContainsFunc(st.Tables, isGroupTable) {
		return x.compileGroupTable(b, st)
	}
	follows, reads, err := liveTables(st)
	if err != nil {
		return nil, err
	}
	q := &predicate.Query{Table: follows[0], Columns: x.columns(st.Outputs), Views: st.Views}
	q.Warnings = slices.Concat(predicate.RenameDuplicates(q.Columns), st.Warnings, x.hintWarnings(st))
	for _, i := range st.Result.Key {
		q.Key = append(q.Key, q.Columns[i].Name)
	}
	if q.Text, err = x.canonicalText(st, q.Columns); err != nil {
		return nil, err
	}
	l := new(liveProgram)
	if members := memberTables(st); members != nil || isCall || !x.compileSingleTable(b, st, q, l) {
		q.Rerun = &predicate.Rerun{Follows: follows, Reads: reads, Ordered: st.Result.Ordered,
			One: st.Result.OneRow, Incremental: x.incremental(b, st, l), Members: members,
			StoredKeys: storedKeys(st)}
		for _, t := range reads {
			q.Text += fmt.Sprintf(" /* %s version %d */", t.SQLName(), t.Version)
		}
		if q.Sharing.Call = isCall; isCall {
			q.Text += fmt.Sprintf(" /* ids %q */", idParams(x.Env.Params))
		} else {
			x.planFamily(b, st, q, l)
		}
	}
	q.Sharing.Private, q.Sharing.Cost = privateReason(st, q.Rerun), l.finish()
	l.warnings.Add(x.Warnings...) // of the constants in ranges of keys
	for _, w := range l.warnings.List() {
		q.Warnings = append(q.Warnings, w.Text)
	}
	for _, c := range q.Columns { // events are compared by their names too
		q.Sharing.Cost.Fixed += len(c.Name)
	}
	for i := range q.Columns {
		if q.Rerun != nil || q.Groups != nil {
			q.Columns[i].Key = slices.Contains(st.Result.Key, i)
		}
	}
	return q, cmp.Or(x.Err(), checkAllGroups(st, q))
}

// privateReason returns why the members of a group can't share a query's result, or "". Grants
// only decide whether a member may read a table at all, which each subscription checks for itself.
func privateReason(st *rel.Statement, r *predicate.Rerun) string {
	switch {
	case userCall(st) != "":
		return fmt.Sprintf("it calls %s()", strings.ToUpper(userCall(st)))
	case r == nil:
		return ""
	case r.Incremental == nil:
		return "it reads deleted rows, whose contents depend on the member"
	case len(r.Members) > 0:
		return "it reads the members' own rows of " + r.Members[0].FullName()
	case len(r.Reads) > 0: // a new subscriber would get the rows as of the last update
		return "it does not follow the changes to the SHARED table " + r.Reads[0].FullName()
	}
	return ""
}

// liveTables returns the tables whose changes a query follows, and the shared tables that it
// only reads.
func liveTables(st *rel.Statement) (follows, reads []*ddl.Table, err error) {
	for _, t := range st.Tables {
		list, followed := &follows, t.Def
		switch t.Owner {
		case syntax.AllOwners:
			return nil, nil, cannotLive("cannot subscribe to the rows of all owners; query them " +
				"with SELECT, or subscribe to one owner or to ns.@members.t")
		case syntax.GroupMembers:
			followed = t.Stored()
		}
		switch t.Def.Kind {
		case ddl.SystemTable:
			return nil, nil, cannotLive("cannot subscribe to system tables other than " +
				"system.groups and system.group_members; query them with SELECT")
		case ddl.SharedTable:
			list = &reads
		}
		if !slices.ContainsFunc(*list, func(def *ddl.Table) bool { return def.ID == t.Def.ID }) {
			*list = append(*list, followed)
		}
	}
	byID := func(a, b *ddl.Table) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortFunc(follows, byID)
	slices.SortFunc(reads, byID)
	shared := leadingSharedTable(st.Root)
	if len(follows) == 0 && len(reads) > 0 {
		shared = reads[0]
	}
	switch {
	case shared != nil:
		return nil, nil, fault.New(fault.LiveSharedTable, "cannot subscribe to %s because it is a "+
			"SHARED table; query it when you need it, or store the data in a USER table", shared.FullName())
	case len(follows) == 0:
		return nil, nil, cannotLive("a live query must read at least one table")
	}
	return follows, reads, nil
}

// leadingSharedTable returns a SHARED table that comes first in a FROM clause, or that a RIGHT
// JOIN keeps whole. Its rows make up the result, so its changes would have to be followed.
func leadingSharedTable(n *rel.Node) *ddl.Table {
	inputs := n.Inputs
	switch op := n.Op.(type) {
	case *rel.Scan:
		if op.Table.Def.Kind == ddl.SharedTable {
			return op.Table.Def
		}
	case *rel.Join:
		inputs = inputs[:1]
	case *rel.Derived:
		if !op.View {
			return nil
		}
	}
	for _, in := range inputs {
		if def := leadingSharedTable(in); def != nil {
			return def
		}
	}
	return nil
}

// checkAllGroups checks a query over ns.groups.t. It is followed in each group separately, so
// no row of its result may depend on several groups.
func checkAllGroups(st *rel.Statement, q *predicate.Query) error {
	switch {
	case !slices.ContainsFunc(st.Tables, func(t *rel.Table) bool {
		return t.Owner == syntax.AllGroups
	}):
		return nil
	case st.Views != nil:
		return cannotLive("a live query over all groups cannot read a view; name its table instead")
	case q.Rerun != nil || q.Window != nil || q.Groups != nil && !slices.Contains(q.Groups.Keys, 0):
		return cannotLive("a live query over all groups must select plain rows, or aggregates with "+
			"%s in GROUP BY, without ORDER BY or LIMIT; use last_rows to limit the rows of each group",
			system.ColOwner)
	case !slices.Contains(q.Key, system.ColOwner):
		return cannotLive("a live query over all groups must select %s and the primary key (or the "+
			"GROUP BY columns) without aliases, because they identify each row", system.ColOwner)
	}
	return nil
}

// liveOwner returns the one owner of the tables that are followed.
func (x *execution) liveOwner() (ident.UserID, error) {
	var first *scan.Source
	for i := range x.Sources {
		s := &x.Sources[i]
		if s.Table.Def.Kind == ddl.SharedTable {
			continue
		}
		if first = cmp.Or(first, s); s.Owner != first.Owner {
			return "", cannotLive("all tables in a live query must belong to the same user or group")
		}
	}
	return first.Owner, nil
}

// forSubscriber returns a copy of a Rerun, and any other query as it is. Subscriptions with
// equal texts share a result, so the text must say everything that the result depends on.
func (x *execution) forSubscriber(shared *predicate.Query, owner ident.UserID) *predicate.Query {
	if shared.Rerun == nil {
		return shared
	}
	q, rerun := *shared, *shared.Rerun
	if q.Rerun = &rerun; rerun.Incremental != nil {
		rerun.Incremental = new(*rerun.Incremental)
	}
	for i := range x.Sources {
		if s := &x.Sources[i]; s.Redacts {
			q.Text += fmt.Sprintf(" /* %s redacted */", s.Table.Def.SQLName())
		}
		if x.Sources[i].CurrentOnly {
			q.Text += " /* as a reader */" + x.userComment()
			q.Sharing.Private, q.Sharing.Family = "it reads another user's rows through READERS", ""
		}
	}
	if _, ok := owner.Group(); ok && q.Sharing.Private != "" {
		q.Text += x.userComment()
	}
	return &q
}

func (x *execution) userComment() string {
	return fmt.Sprintf(" /* by %q for %q */", x.Env.Caller, x.Env.User)
}
