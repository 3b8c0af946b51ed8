package dispatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// The variables that choose whose rows a session uses.
const (
	variableUser  = "kalam_user"
	variableGroup = "kalam_group"
)

// Bounds of a session's user variables.
const (
	maxUserVariables     = 1000
	maxUserVariableBytes = 1 << 20 // of all names and values
	variableOverhead     = 160     // the memory of a variable apart from those
)

// variableValue is the value of a variable. With mysql.exact, text keeps its collation.
type variableValue struct {
	value     value.Value
	collation string
}

// valueOfColumn returns the value that a variable gets from a column of a result.
func valueOfColumn(c *result.Column, v value.Value) variableValue {
	if c.Details == nil {
		return variableValue{value: v}
	}
	return variableValue{v, c.Details.Collation}
}

// actor is a choice of kalam_user and kalam_group. An empty value that is set means none.
type actor struct {
	user              ident.UserID
	group             ident.GroupID
	hasUser, hasGroup bool
}

// over returns base with the values that a has set.
func (a actor) over(base actor) actor {
	if a.hasUser {
		base.user = a.user
	}
	if a.hasGroup {
		base.group = a.group
	}
	return base
}

// identity returns the login's identity when it acts for who. The right to do so is checked for
// every statement, as it is for X-USER-ID.
func (m *mysqlRequest) identity(ctx context.Context, who actor) (session.Identity, error) {
	id := m.login
	if id.Group = cmp.Or(who.group, id.Group); who.user == "" {
		return id, nil
	}
	acting, err := m.manager.Accounts.ActAs(ctx, id, string(who.user))
	if m.manager.Reader.Doubts(err) {
		if err = m.manager.Reader.CatchUp(ctx); err == nil {
			return m.manager.Accounts.ActAs(ctx, id, string(who.user))
		}
	}
	return acting, err
}

// applyVariables derives the session's behaviour from its system variables.
func (m *mysqlState) applyVariables() {
	vars, s := &m.system, &m.settings
	m.autocommit = vars.Known(sysvar.Autocommit).Int() != 0
	m.modes.isolation = vars.Known(sysvar.TransactionIsolation).Str()
	m.modes.readOnly = vars.Known(sysvar.TransactionReadOnly).Int() != 0
	m.lockWait = time.Duration(vars.Known(sysvar.RowLockWait).Int()) * time.Second
	m.maxExecutionTime = time.Duration(vars.Known(sysvar.MaxExecutionTime).Int()) * time.Millisecond
	m.selectLimit = vars.Known(sysvar.SelectLimit).Uint()
	s.SkipForeignKeyChecks = vars.Known(sysvar.ForeignKeyChecks).Int() == 0
	s.DropsAllOwners = vars.Known(sysvar.DropAllOwners).Int() != 0
	s.SafeUpdates = vars.Known(sysvar.SafeUpdates).Int() != 0
	if s.MaxJoinSize = 0; vars.Known(sysvar.BigSelects).Int() == 0 {
		s.MaxJoinSize = vars.Known(sysvar.MaxJoinSize).Int()
	}
	s.NoAutoValueOnZero = vars.HasMode("NO_AUTO_VALUE_ON_ZERO")
	s.AllowUngrouped = !vars.HasMode("ONLY_FULL_GROUP_BY")
	if vars.Exact {
		s.Collation = vars.Known(sysvar.CollationConnection).Str()
	}
	s.ANSIQuotes, m.pipesAsConcat = vars.HasMode("ANSI_QUOTES"), vars.HasMode("PIPES_AS_CONCAT")
	m.syntax = dialect.MySQLSyntax{
		DoubleQuotedStrings: !s.ANSIQuotes, NoBackslashEscapes: vars.HasMode("NO_BACKSLASH_ESCAPES"),
	}
	s.TimeZone = vars.Known(sysvar.TimeZone).Str()
	if s.Zone = sysvar.Zone(s.TimeZone); s.Zone == nil {
		s.TimeZone = ""
	}
}

// readVariables gives s the variables that a statement reads.
func (m *mysqlRequest) readVariables(st *dialect.Statement, s *result.MySQLSession) (err error) {
	s.Variables, s.VariableCollations = nil, nil
	class := st.Kind.Info().Class
	create, ok := st.Node.(*ast.CreateTable)
	hasQuery := class == dialect.Read || class == dialect.Write || ok && create.Query != nil
	if len(st.MySQL.Variables) == 0 || !hasQuery {
		return nil
	}
	s.Variables = make(map[string]value.Value, len(st.MySQL.Variables))
	for _, written := range st.MySQL.Variables {
		name, isSystem := strings.CutPrefix(written, "@@")
		if isSystem {
			if s.Variables[written], err = m.systemVariable(name); err != nil {
				return err
			}
			continue
		}
		v := m.userVariables[name[1:]]
		if s.Variables[written] = v.value; v.collation != "" {
			if s.VariableCollations == nil {
				s.VariableCollations = make(map[string]string)
			}
			s.VariableCollations[written] = v.collation
		}
	}
	return nil
}

// systemVariable returns the value of a system variable, whose name may start with a scope.
func (m *mysqlRequest) systemVariable(name string) (value.Value, error) {
	if global, ok := strings.CutPrefix(name, "global."); ok {
		return m.system.Global(global)
	}
	name = strings.TrimPrefix(strings.TrimPrefix(name, "session."), "local.")
	if v, ok := m.computedVariables()[name]; ok {
		return v, nil
	}
	return m.system.Get(name)
}

// computedVariables returns the system variables that reflect other state of the session.
func (m *mysqlRequest) computedVariables() map[string]value.Value {
	who := m.sessionActor
	if m.tx != nil {
		who = m.tx.actor.over(who)
	}
	orNull := func(s string) value.Value {
		if s == "" {
			return value.NullValue
		}
		return value.NewText(s)
	}
	lastInsertID := value.NewUint(value.Uint64, m.settings.LastInsertID)
	return map[string]value.Value{
		variableUser: orNull(string(who.user)), variableGroup: orNull(string(who.group)),
		"identity": lastInsertID, "last_insert_id": lastInsertID,
		"warning_count": value.NewBigInt(int64(len(m.previous))),
		"error_count":   value.NewBigInt(int64(len(onlyErrors(m.previous)))),
	}
}

// setVariables runs SET. It evaluates and checks all values before it assigns any.
func (m *mysqlRequest) setVariables(ctx context.Context, n *ast.SetVariables) error {
	values, err := m.evaluate(ctx, n.Assignments)
	if err != nil {
		return err
	}
	user := make(map[string]variableValue)
	autocommit := m.autocommit
	for i, a := range n.Assignments {
		if a.Scope == ast.ScopeUser {
			user[a.Name] = values[i]
			continue
		}
		if values[i].value, err = m.checkAssignment(ctx, a, values[i].value, autocommit); err != nil {
			return err
		}
		if a.Name == sysvar.Autocommit {
			autocommit = values[i].value.Int() != 0
		}
	}
	defer m.settleVariables() // the commit may fail
	next, err := m.withUserVariables(user)
	if err == nil && autocommit && !m.autocommit {
		err = m.commit(ctx, nil)
	}
	if err != nil {
		return err
	}
	m.userVariables = next
	for i, a := range n.Assignments {
		if err := m.assign(a, values[i].value); err != nil {
			return err
		}
	}
	return nil
}

// evaluate returns the values of assignments; that of DEFAULT is NULL.
func (m *mysqlRequest) evaluate(ctx context.Context, list []ast.VariableAssignment) (
	values []variableValue, err error,
) {
	values = make([]variableValue, len(list))
	var expressions []string
	var positions []int
	for i, a := range list {
		switch a.Form {
		case ast.ValueText:
			values[i] = variableValue{value.NewText(a.Value), m.settings.Collation}
		case ast.ValueInteger:
			if values[i].value, err = value.Parse(value.Int64, a.Value); err != nil {
				return nil, err
			}
		case ast.ValueExpression:
			expressions, positions = append(expressions, "("+a.Value+")"), append(positions, i)
		}
	}
	if len(expressions) == 0 && len(m.req.Params) > 0 {
		return nil, fault.New(fault.InvalidParameter, "wrong number of parameters: expected 0, got %d",
			len(m.req.Params))
	}
	if len(expressions) == 0 {
		return values, nil
	}
	query := "SELECT " + strings.Join(expressions, ", ")
	columns, rows, err := m.queryText(ctx, query, m.req.Params, 1)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 || len(rows[0]) != len(positions) {
		return nil, fault.New(fault.InvalidSQL, "each variable must be set to a single value")
	}
	for i, position := range positions {
		values[position] = valueOfColumn(&columns[i], rows[0][i])
	}
	return values, nil
}

// checkAssignment returns the canonical form of a system variable's new value. autocommit is that
// variable's value after the earlier assignments of the statement.
func (m *mysqlRequest) checkAssignment(
	ctx context.Context, a ast.VariableAssignment, v value.Value, autocommit bool,
) (_ value.Value, err error) {
	switch {
	case a.Name == variableUser || a.Name == variableGroup:
		inTransaction := !autocommit || m.tx != nil && m.autocommit
		if a.Scope != ast.ScopeSession && !inTransaction {
			return v, fault.New(fault.InvalidSQL, "SET %s lasts until the transaction ends, but none "+
				"is open; send BEGIN first, or use SET SESSION %[1]s on a connection that is not pooled",
				a.Name)
		}
		return m.checkActor(ctx, a.Name, v)
	case isNextTransactionMode(a) && m.tx != nil && m.tx.host != nil:
		return v, fault.New(fault.InvalidSQL, "a transaction's characteristics cannot be changed "+
			"after it has used a table; send SET TRANSACTION before it begins")
	case a.Form == ast.ValueDefault:
		if v, err = m.system.Global(a.Name); err != nil {
			return v, err
		}
	}
	return m.system.Check(a.Name, v)
}

func isNextTransactionMode(a ast.VariableAssignment) bool {
	return a.Scope == ast.ScopeTransaction &&
		(a.Name == sysvar.TransactionIsolation || a.Name == sysvar.TransactionReadOnly)
}

// checkActor checks a value of kalam_user or kalam_group. Membership in the group is checked when
// its rows are used.
func (m *mysqlRequest) checkActor(ctx context.Context, name string, v value.Value) (
	value.Value, error,
) {
	if v.IsNull() {
		return v, nil
	}
	text := strings.Clone(v.Text())
	if name == variableGroup {
		group, err := ident.ParseGroupID(text)
		return value.NewText(string(group)), err
	}
	user, err := ident.ParseUserID(text)
	if err == nil {
		_, err = m.identity(ctx, actor{user: user})
	}
	return value.NewText(string(user)), err
}

// assign gives a system variable a value that checkAssignment has returned.
func (m *mysqlRequest) assign(a ast.VariableAssignment, v value.Value) error {
	switch {
	case a.Scope == ast.ScopeUser:
	case a.Name == variableUser || a.Name == variableGroup:
		target := &m.sessionActor
		if a.Scope != ast.ScopeSession {
			if err := m.beginImplicitly(); err != nil || m.tx == nil {
				return cmp.Or(err, error(transaction.ErrNotOpen))
			}
			target = &m.tx.actor
		}
		if a.Name == variableUser {
			target.user, target.hasUser = ident.UserID(v.Str()), true
		} else {
			target.group, target.hasGroup = ident.GroupID(v.Str()), true
		}
	case isNextTransactionMode(a):
		modes := m.currentModes()
		if a.Name == sysvar.TransactionIsolation {
			modes.isolation = v.Str()
		} else {
			modes.readOnly = v.Int() != 0
		}
		if m.tx != nil {
			m.tx.transactionModes = modes
		} else {
			m.nextModes = &modes
		}
	default:
		m.system.Put(a.Name, v)
		m.applyVariables()
	}
	return nil
}

// withUserVariables returns the session's user variables after some changes. It charges for them,
// so a caller who does not store them must call settleVariables.
func (m *mysqlRequest) withUserVariables(changes map[string]variableValue) (
	map[string]variableValue, error,
) {
	if len(changes) == 0 {
		return m.userVariables, nil
	}
	next := make(map[string]variableValue, len(m.userVariables)+len(changes))
	maps.Copy(next, m.userVariables)
	for name, change := range changes {
		v := change.value
		switch { // without references to the statement or its rows
		case v.IsNull():
			delete(next, name)
			continue
		case v.Kind() == value.Enum:
			v = value.NewText(strings.Clone(v.Text()))
		case v.Kind().Form() == value.FormString:
			v = value.NewString(v.Kind(), strings.Clone(v.Str()))
		}
		next[strings.Clone(name)] = variableValue{v, change.collation}
	}
	if len(next) > maxUserVariables || variableBytes(next, 0) > maxUserVariableBytes {
		return nil, fault.New(fault.QuotaExceeded, "a session can have at most %d user variables with "+
			"%d bytes in total; set those that you no longer need to NULL",
			maxUserVariables, maxUserVariableBytes)
	}
	if m.variableMemory == nil {
		m.variableMemory = new(memory.Account)
		m.variableMemory.Open(m.manager.Transactions.Memory,
			memory.PayerOf(m.login.Caller, m.login.Role, ""))
	}
	return next, m.variableMemory.Resize(variableBytes(next, variableOverhead))
}

// settleVariables sets the charge to what the user variables take now.
func (m *mysqlState) settleVariables() {
	m.variableMemory.Set(variableBytes(m.userVariables, variableOverhead))
}

// variableBytes returns the length of all names and values, plus an overhead for each variable.
func variableBytes(variables map[string]variableValue, overhead int) (size int64) {
	for name, v := range variables {
		size += int64(overhead + len(name) + len(v.value.Str()))
	}
	return size
}

// selectInto runs SELECT ... INTO @a, ...
func (m *mysqlRequest) selectInto(ctx context.Context, st *dialect.Statement) error {
	names := st.MySQL.Into
	columns, rows, err := m.query(ctx, st, m.req.Params, 2)
	switch {
	case err != nil:
		return err
	case len(columns) != len(names):
		return fault.New(fault.InvalidSQL, "the query has %d columns, but INTO lists %d variables",
			len(columns), len(names))
	case len(rows) > 1:
		return fault.New(fault.InvalidSQL, "SELECT ... INTO found more than one row; add LIMIT 1").
			WithMySQL(fault.MySQLTooManyRows)
	case len(rows) == 0:
		m.note(diagnostic{code: fault.MySQLUnknownError,
			message: "SELECT ... INTO found no row, so its variables are unchanged"})
	default:
		changes := make(map[string]variableValue, len(names))
		for i, name := range names {
			changes[name] = valueOfColumn(&columns[i], rows[0][i])
		}
		next, err := m.withUserVariables(changes)
		if err != nil {
			return err
		}
		m.userVariables = next
	}
	m.settings.RowCount = int64(len(rows))
	return m.sink(&Result{Kind: dialect.MySQLControl, Affected: int64(len(rows))})
}

// showVariables runs SHOW VARIABLES and SHOW STATUS.
func (m *mysqlRequest) showVariables(ctx context.Context, n *ast.ShowVariables) (*Result, error) {
	shown, err := m.shownVariables(n)
	if err != nil {
		return nil, err
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		list = append(list, "ROW("+dialect.QuoteString(name)+", "+dialect.QuoteString(shown[name])+")")
	}
	condition := cmp.Or(n.Where, "TRUE")
	if n.Like != "" {
		condition = "variable_name ILIKE " + n.Like
	}
	st, err := m.parseOwn("SELECT variable_name, value FROM (VALUES " + strings.Join(list, ", ") +
		") AS variables (variable_name, value) WHERE (" + condition + ")")
	if err != nil {
		return nil, err
	}
	traits := *st.MySQL
	traits.UsesTables = false // so that it does not begin a transaction
	query := *st
	query.MySQL = &traits
	_, rows, err := m.query(ctx, &query, m.req.Params, len(list))
	return &Result{Kind: dialect.MySQLControl, Rows: result.Given(rows), Columns: []result.Column{
		{Name: "Variable_name", Kind: value.Text, NotNull: true}, {Name: "Value", Kind: value.Text},
	}}, withoutPosition(err)
}

func (m *mysqlRequest) shownVariables(n *ast.ShowVariables) (map[string]string, error) {
	if n.Status {
		var statements int64
		for _, took := range m.manager.Board.Took() {
			statements += took.Total()
		}
		shown := map[string]string{
			"Questions":                     strconv.FormatInt(statements, 10),
			"Innodb_row_lock_current_waits": strconv.FormatInt(m.manager.Transactions.WaitingForLocks(), 10),
		}
		if m.opts.Status != nil {
			maps.Copy(shown, m.opts.Status())
		}
		return shown, nil
	}
	shown, err := m.system.Shown(n.Global)
	if err != nil || n.Global {
		return shown, err
	}
	for name, v := range m.computedVariables() {
		if shown[name] = ""; !v.IsNull() {
			shown[name] = v.Text()
		}
	}
	return shown, nil
}
