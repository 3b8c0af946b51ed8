package ast

// Savepoint is SAVEPOINT name. The names of savepoints are in lower case.
type Savepoint struct{ Name string }

// RollbackToSavepoint is ROLLBACK TO [SAVEPOINT] name.
type RollbackToSavepoint struct{ Name string }

// ReleaseSavepoint is RELEASE SAVEPOINT name.
type ReleaseSavepoint struct{ Name string }

// The other statements in this file exist only in MySQL mode.

// SetVariables is SET. SET NAMES and SET TRANSACTION are assignments to the variables that they
// stand for.
type SetVariables struct{ Assignments []VariableAssignment }

// VariableAssignment is one assignment of a SET.
type VariableAssignment struct {
	Name  string // in lower case, without @ or a scope
	Scope VariableScope
	Form  ValueForm
	Value string
}

// VariableScope is how a SET names its variable.
type VariableScope uint8

// The scopes of variables.
const (
	ScopeUnspecified VariableScope = iota // x
	ScopeSession                          // SESSION x, @@SESSION.x
	ScopeLocal                            // LOCAL x, @@LOCAL.x
	ScopeTransaction                      // @@x, SET TRANSACTION
	ScopeUser                             // @x
)

// ValueForm is the meaning of [VariableAssignment.Value].
type ValueForm uint8

// The forms of values.
const (
	ValueExpression ValueForm = iota // SQL text for the query engine
	ValueText                        // a bare word, or the content of a string
	ValueInteger                     // decimal digits that fit a BIGINT
	ValueDefault                     // DEFAULT
)

// ShowVariables is SHOW [GLOBAL | SESSION] VARIABLES | STATUS [LIKE pattern | WHERE condition].
type ShowVariables struct {
	Global, Status bool
	Like, Where    string // SQL text; "" if absent
}

// ShowWarnings is SHOW [COUNT(*)] WARNINGS | ERRORS [LIMIT [offset,] count].
type ShowWarnings struct {
	ErrorsOnly, Count bool
	Offset, Limit     int // Limit is -1 if absent
}

// LockTables is LOCK TABLES name READ | WRITE, ...
type LockTables struct{ Tables []TableLock }

// TableLock is one table of a LOCK TABLES.
type TableLock struct {
	Name  string // SQL text
	Write bool
}

// UnlockTables is UNLOCK TABLES.
type UnlockTables struct{}

// Do is DO expression, ...
type Do struct {
	Expressions string // SQL text
}

// MaintenanceHint is a statement that leaves the server nothing to do except for its implicit
// commit: FLUSH TABLES, FLUSH PRIVILEGES, and ALTER TABLE t DISABLE | ENABLE KEYS.
type MaintenanceHint struct {
	Table string // SQL text of the table's name; "" if there is none
}

func (*Savepoint) node()           {}
func (*RollbackToSavepoint) node() {}
func (*ReleaseSavepoint) node()    {}
func (*SetVariables) node()        {}
func (*ShowVariables) node()       {}
func (*ShowWarnings) node()        {}
func (*LockTables) node()          {}
func (*UnlockTables) node()        {}
func (*Do) node()                  {}
func (*MaintenanceHint) node()     {}
