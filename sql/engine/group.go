package engine

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// This file serves CURRENT_GROUP and IS_MEMBER. Both refer to Env.Group, which in a policy is the
// group of the written row, whichever group the request names.

// groupMembers is an optional interface of Env.Groups.
type groupMembers interface {
	// OpenMembers checks that the caller may know the members of env.Group, and returns a test for
	// them that adds its reads to env.Validated.
	OpenMembers(env *result.Env) (func(ident.UserID) (bool, error), error)
}

func callsFunction(st *rel.Statement, name string) bool {
	return slices.ContainsFunc(st.SessionCalls, func(c syntax.Ident) bool { return c.Name == name })
}

// openGroup prepares the group functions that st calls. It must be called before the first row,
// while the statement can still be planned again after waiting for the group's shard.
func (x *execution) openGroup(st *rel.Statement) (err error) {
	testsMembers := callsFunction(st, builtin.IsMember)
	if !testsMembers && !callsFunction(st, builtin.CurrentGroup) {
		return nil
	}
	if slices.ContainsFunc(st.Tables, func(t *rel.Table) bool {
		return t.Write && t.Owner == syntax.AllOwners
	}) {
		return fault.New(fault.Unsupported, "CURRENT_GROUP and IS_MEMBER are not supported in a "+
			"write for all owners, which runs as a job without a group; use the column _owner, or "+
			"write one group at a time")
	}
	if !testsMembers || x.Env.Group == "" {
		return nil
	}
	groups, ok := x.Env.Groups.(groupMembers)
	if !ok {
		return fault.New(fault.Unsupported, "IS_MEMBER is not supported here")
	}
	x.IsMember, err = groups.OpenMembers(x.Env)
	return err
}

// userCall returns the name of a function of a live query whose result differs between the members
// of a group, or "".
func userCall(st *rel.Statement) string {
	for _, call := range st.SessionCalls {
		if call.Name != builtin.CurrentGroup {
			return call.Name
		}
	}
	return ""
}

// sessionComment identifies the user and the group, as far as a live query's functions return them.
func (x *execution) sessionComment(st *rel.Statement) (comment string) {
	if userCall(st) != "" {
		comment = x.userComment()
	}
	if callsFunction(st, builtin.CurrentGroup) {
		comment += x.groupComment()
	}
	return comment
}

func (x *execution) groupComment() string { return fmt.Sprintf(" /* in group %q */", x.Env.Group) }
