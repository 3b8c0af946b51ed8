package engine_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// caller is who runs a statement.
type caller struct {
	id    ident.UserID
	role  ident.Role
	as    ident.UserID
	group ident.GroupID
}

var alice = caller{id: "alice", role: ident.RoleUser}

// rights are those of a caller: their own rows and those of whom they act for,
// shared tables to read, and to write as an operator.
type rights struct{ caller }

func (r rights) CheckTable(t *ddl.Table, owner ident.UserID, write bool) error {
	_, ofGroup := owner.Group()
	switch {
	case ofGroup: // everybody is a member
	case t.Kind == ddl.UserTable && owner != r.id && (r.as == "" || owner != r.as):
		return fault.New(fault.PermissionDenied, "you may not act for another user")
	case t.Kind == ddl.SharedTable && write && r.role == ident.RoleUser:
		return fault.New(fault.PermissionDenied, "role %s may only read", r.role)
	}
	return nil
}

// memberships are the groups that a caller belongs to.
type memberships []ident.GroupID

func (m memberships) List() ([]ident.GroupID, error)    { return m, nil }
func (m memberships) Has(g ident.GroupID) (bool, error) { return slices.Contains(m, g), nil }

// calledBy returns a copy of w whose statements c runs.
func (w *world) calledBy(c caller) *world {
	out := *w
	out.env.Caller, out.env.Role, out.env.User, out.env.Group, out.env.Rights = c.id, c.role, c.as, c.group, rights{c}
	return &out
}

// outcome runs a statement without applying its writes, and describes all that it led to.
// Generated ids are the same for each call.
func (w *world) outcome(sql string, params ...any) (string, []writeset.Write) {
	w.t.Helper()
	env := w.envWith(params)
	env.Gen = clock.NewGenerator(func() time.Time { return testNow }, 1, 0)
	res, err := w.execute(context.Background(), sql, env)
	if fault.Is(err, fault.Internal) {
		w.t.Errorf("%s with %v: %v", sql, params, err)
	}
	if err != nil {
		format, _ := fault.From(err).Template()
		return templateAddress.ReplaceAllLiteralString(fmt.Sprintf("error %v %+v", err, *fault.From(err)), format), nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, "columns %+v, affected %d\n", res.Columns, res.Affected)
	for _, r := range res.rows {
		for _, v := range r {
			fmt.Fprintf(&b, "%s:%q ", v.Kind(), v.Text())
		}
		b.WriteByte('\n')
	}
	for _, x := range res.writes {
		fmt.Fprintf(&b, "%s %s op %d key %x expect %d payload %x\n", x.Table.Name, x.User, x.Op, x.PK, x.Expect, x.Payload)
	}
	return b.String(), res.writes
}

func anyOf(vals []value.Value) (params []any) {
	for _, v := range vals {
		params = append(params, v)
	}
	return params
}

var templateAddress = regexp.MustCompile(`template:0x\w+`)
