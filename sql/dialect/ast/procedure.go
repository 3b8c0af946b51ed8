package ast

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// ProcedureRef refers to a procedure by name.
type ProcedureRef struct {
	Namespace ident.NamespaceID // "" for the current namespace
	Name      string            // in lower case
}

// Object returns the procedure's name as written.
func (r ProcedureRef) Object() string {
	if r.Namespace == "" {
		return r.Name
	}
	return string(r.Namespace) + "." + r.Name
}

// CreateProcedure is CREATE PROCEDURE.
type CreateProcedure struct {
	ProcedureRef
	Replace bool
	Params  []ProcedureParam
	Invoker bool // SQL SECURITY INVOKER
	// CommitOnReturn refuses calls in an open transaction.
	CommitOnReturn bool
	Comment        *string // nil without COMMENT
	Steps          []ProcedureStep
	Definition     string // the text after the name, from the opening parenthesis on
}

// ProcedureParam is a parameter of a procedure.
type ProcedureParam struct {
	Name     string // in lower case
	Type     ddl.Type
	TypeText string // as written
	// Default is a literal or NULL for a call that omits the argument. It is nil if that is required.
	Default *ddl.Default `json:",omitempty"`
}

// ProcedureStep is a step of a procedure. Either SQL or Raise is set.
type ProcedureStep struct {
	Name   string // in lower case; "" without STEP
	SQL    string // a SELECT, INSERT, UPDATE, DELETE or REPLACE
	Raise  string // the expression of RAISE's message
	When   string // the condition of RAISE; "" for always
	Offset int    // byte offset of the step in the statement
}

// DropProcedure is DROP PROCEDURE.
type DropProcedure struct {
	ProcedureRef
	IfExists bool
}

// Call is CALL.
type Call struct {
	ProcedureRef
	Args []string // expressions as written
	// ByName is set for USING. Args is then one JSON object with the arguments.
	ByName bool
}

// ExecuteGrant is GRANT EXECUTE or REVOKE EXECUTE.
type ExecuteGrant struct {
	ProcedureRef
	Revoke   bool
	Grantees []string // user, reader, writer, admin or visitor
}

// ShowProcedures is SHOW PROCEDURES.
type ShowProcedures struct {
	Namespace ident.NamespaceID // "" for all
}

// ShowProcedure is SHOW CREATE PROCEDURE or SHOW GRANTS ON PROCEDURE.
type ShowProcedure struct{ ProcedureRef }

func (*CreateProcedure) node() {}
func (*DropProcedure) node()   {}
func (*Call) node()            {}
func (*ExecuteGrant) node()    {}
func (*ShowProcedures) node()  {}
func (*ShowProcedure) node()   {}
