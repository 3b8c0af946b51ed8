package builtin

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// The names of the functions about Env.Group.
const (
	CurrentGroup = "current_group"
	IsMember     = "is_member"
)

var groupFunctions = []Def{
	ofSession(CurrentGroup, userIDType, currentGroup),
	// Volatile keeps the call from being evaluated while planning, since all users share a plan,
	// or on a forked frame, which can't record what it reads.
	fixed(expr.Func{Name: IsMember, Call: isMember, Volatile: true, AcceptsNull: true},
		expr.Bool, 1, 1, expr.Text),
}

func currentGroup(f *expr.Frame, _ []value.Value) value.Value {
	if f.Env.Group == "" {
		return value.NullValue
	}
	return value.NewText(string(f.Env.Group))
}

// isMember never returns NULL, which would pass RAISE ... WHEN NOT IS_MEMBER(x). Without a group it
// fails, because false would pass a policy with NOT IS_MEMBER(x).
func isMember(f *expr.Frame, args []value.Value) value.Value {
	if f.IsMember == nil {
		return f.Failf(fault.InvalidParameter, "IS_MEMBER needs a group; send X-Group-ID, or use "+
			"EXECUTE IN GROUP 'id' (...). In a policy, the written row must belong to a group")
	}
	if args[0].IsNull() {
		return value.NewBool(false)
	}
	user, invalid := ident.ParseUserID(args[0].Str())
	if f.RowsRead++; invalid != nil || !f.Poll() {
		return value.NewBool(false)
	}
	reads := f.Env.Validated
	before := reads.Bytes()
	found, err := f.IsMember(user)
	f.Grow(max(0, reads.Bytes()-before))
	return f.Check(value.NewBool(found), err)
}
