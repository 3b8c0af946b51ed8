// Package groups has the statements about groups and their members. What they do is in core/group.
package groups

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Parts are what the statements work with.
type Parts struct {
	Groups   *group.Groups
	Accounts auth.Accounts
	Jobs     *job.Manager
	Now      func() time.Time
	// Users says whether users may create groups.
	Users bool
	// Signup says whether users sign up. They may then create direct groups even without Users.
	Signup bool
	// Quota limits the groups that a user creates; nil for no limit.
	Quota *quota.Ledger
	// Joining runs JoiningStatements; nil refuses them.
	Joining *joining.Service
}

// Statements returns the statements about groups. Who may depends on the group.
func Statements(p Parts) statement.Table {
	g := &groups{p}
	return statement.Table{
		dialect.CreateGroup: {Change: statement.Change(g.create), Tell: tellCreated},
		dialect.AlterGroup:  {Change: statement.Change(g.alter)},
		dialect.DropGroup:   {Change: statement.Change(g.drop)},
		dialect.ShowGroups:  {Run: statement.RowsOf(system.Groups)},
		dialect.ShowMembers: {Run: statement.Run(g.members)},
	}
}

type groups struct{ Parts }

// change returns a change that the caller asks for.
func (g *groups) change(c *statement.Call, k group.Kind, id ident.GroupID) (group.Change, error) {
	request, err := c.Request()
	if err != nil {
		return group.Change{}, err
	}
	out := group.Change{
		Kind: k, Group: id, By: group.AskerOf(c.ID), At: g.Now().UTC(), ID: rand.Text(),
		Payer: c.ID.PaidBy(),
	}
	if request != nil {
		out.ID, out.Hash = request.ID, request.Hash
	}
	if r, ok := c.Runner.(interface{ Depth() int }); ok {
		out.Depth = r.Depth()
	}
	return out, nil
}

// created is what is recorded of a CREATE GROUP.
type created struct {
	ID      ident.GroupID `json:"id"`
	Message string        `json:"message"`
}

func (g *groups) create(ctx context.Context, c *statement.Call, n *ast.CreateGroup) (
	string, error,
) {
	user := c.ID.Role == ident.RoleUser
	switch {
	case user && !g.Users:
		return "", fault.New(fault.PermissionDenied,
			"users may not create groups on this server; set auth.user_groups to allow it")
	case user && n.ID != "":
		return "", fault.New(fault.PermissionDenied,
			"the server generates the id of your group; use CREATE GROUP without an id")
	}
	change, err := g.change(c, group.Create, n.ID)
	if err != nil {
		return "", err
	}
	change.Name, change.Open = n.Name, n.Open
	if err := g.checkJoinOptions(&change); err != nil {
		return "", err
	}
	if n.ID == "" {
		change.Group = idFrom(change.ID)
	}
	out, err := g.createWithinQuota(ctx, c, change)
	if err != nil {
		return "", err
	}
	if !out.Changed && !n.IfNotExists {
		return "", fault.New(fault.AlreadyExists, "%s", out.Message)
	}
	record, err := json.Marshal(created{change.Group, out.Message})
	return string(record), err
}

// idFrom makes the id of a group: the same for the same request, which may come again.
func idFrom(request string) ident.GroupID {
	sum := sha256.Sum256([]byte(request))
	return ident.GroupID(strings.ToLower(base32.StdEncoding.EncodeToString(sum[:15])))
}

var createdColumns = []result.Column{{Name: "id", Kind: value.Text, NotNull: true}}

// tellCreated answers with the id of the group, for programs to read.
func tellCreated(record string) (*statement.Answer, error) {
	var made created
	if err := json.Unmarshal([]byte(record), &made); err != nil {
		return nil, fault.Wrap(fault.Corruption, err, "read the recorded result of CREATE GROUP")
	}
	return &statement.Answer{Columns: createdColumns, Message: made.Message,
		Rows: result.Given([][]value.Value{{result.Text(made.ID)}})}, nil
}

// createAs makes a group unless there is an account of its id. Where a dropped group had the id, it
// first has removed what is left of that.
func (g *groups) createAs(ctx context.Context, c *statement.Call, change group.Change) (
	out group.Outcome, err error,
) {
	leave, err := g.Groups.Reserve(ctx, string(change.Group))
	if err != nil {
		return out, err
	}
	defer leave()
	u, _, err := g.Accounts.Account(ident.UserID(change.Group))
	switch {
	case err != nil:
		return out, err
	case u != nil && u.Erased == nil:
		return out, fault.New(fault.AlreadyExists,
			"a user with id %s already exists; choose another id for the group", change.Group)
	}
	switch erasing, _, err := g.Accounts.Account(change.Group.Owner()); {
	case err != nil:
		return out, err
	case erasing != nil:
		return out, fault.New(fault.InUse, "group %s is being erased; create it when "+
			"system.erasures shows erasure %s as completed", change.Group, erasing.Erasure)
	}
	if out, err = g.Groups.Change(ctx, change); err != nil || !out.Leaving {
		return out, err
	}
	rec, err := g.erase(ctx, c, change.Group)
	if err != nil {
		return out, err
	}
	if rec, err = g.Jobs.Wait(ctx, rec.ID); err != nil {
		return out, fault.Wrap(fault.CodeOf(err), err, "the rows of the dropped group %s are "+
			"being removed by job %s; create the group when the job has finished",
			change.Group, rec.ID)
	}
	if out, err = g.Groups.Change(ctx, change); err == nil && out.Leaving {
		err = fault.New(fault.TransactionConflict, "the rows of the dropped group could not be removed: "+
			"job %s is %s; see SHOW JOBS and run the statement again", rec.ID, rec.State)
	}
	return out, err
}

// erase starts the removal of what a dropped group has.
func (g *groups) erase(ctx context.Context, c *statement.Call, id ident.GroupID) (
	job.Record, error,
) {
	request := cleanup.OfOwner(id.Owner())
	request.Owner = c.ID.Caller
	return g.Jobs.Start(ctx, request)
}

func (g *groups) alter(ctx context.Context, c *statement.Call, n *ast.AlterGroup) (string, error) {
	kind := map[ast.GroupChange]group.Kind{ast.AddMember: group.Add, ast.SetMember: group.Set,
		ast.DropMember: group.Remove, ast.SetGroup: group.Rename}[n.Change]
	change, err := g.change(c, kind, n.ID)
	if err != nil {
		return "", err
	}
	change.Member, change.Role = n.Member, n.Role
	if n.Name != nil {
		change.Name = *n.Name
	}
	change.Open, change.SelfPaying = n.Open, n.SelfPaying
	change.KeepName = n.Change == ast.SetGroup && n.Name == nil
	if err := g.checkJoinOptions(&change); err != nil {
		return "", err
	}
	out, err := g.changeUnlessBlocked(ctx, change)
	if err == nil && out.Dropped {
		return g.removeDropped(ctx, c, n.ID, out), nil
	}
	if out.Changed && joining.IsDirectID(n.ID) {
		g.Quota.Invalidate(n.Member) // a blocked creator who leaves has one group less
	}
	if err != nil || n.Change != ast.AddMember || c.ID.Role == ident.RoleUser {
		return out.Message, err // users are not told who has an account
	}
	if u, _, err := g.Accounts.Account(n.Member); err == nil && (u == nil || u.Deleted != nil) {
		return fmt.Sprintf("%s; account %s does not exist yet", out.Message, n.Member), nil
	}
	return out.Message, nil
}

func (g *groups) drop(ctx context.Context, c *statement.Call, n *ast.DropGroup) (string, error) {
	change, err := g.change(c, group.Drop, n.ID)
	if err != nil {
		return "", err
	}
	out, err := g.Groups.Change(ctx, change)
	switch {
	case n.IfExists && fault.Is(err, fault.GroupNotFound):
		return fault.From(err).Message, nil
	case err != nil:
		return "", err
	}
	return g.removeDropped(ctx, c, n.ID, out), nil
}

// removeDropped starts removing the rows of a group that was just dropped, and returns the message.
func (g *groups) removeDropped(
	ctx context.Context, c *statement.Call, id ident.GroupID, out group.Outcome,
) string {
	g.Quota.InvalidateAll() // the creator is not known here, and groups are cheap to count
	// Where the job can't be started now, it is from time to time.
	if rec, err := g.erase(ctx, c, id); err == nil {
		return fmt.Sprintf("%s; job %s is removing its rows", out.Message, rec.ID)
	}
	return out.Message + "; its rows will be removed later"
}

// members answers the rows that system.group_members has of one group.
func (g *groups) members(ctx context.Context, c *statement.Call, n *ast.ShowMembers) (
	*statement.Answer, error,
) {
	t, err := c.Rights().Catalog.Table(system.Namespace, string(system.GroupMembers))
	if err != nil {
		return nil, err
	}
	members, err := g.Groups.Members(ctx, group.AskerOf(c.ID), n.Group)
	if err != nil {
		return nil, err
	}
	return &statement.Answer{
		Columns: statement.Columns(t), Rows: result.Given(group.Rows(members)),
	}, nil
}
