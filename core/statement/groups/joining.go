package groups

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// JoiningStatements returns the statements about invitations, open groups, direct groups and
// blocks.
func JoiningStatements(p Parts) statement.Table {
	g := &groups{p}
	return statement.Table{
		dialect.CreateInvite:     {Change: joiningChange(g, g.createInvite), Tell: tellToken},
		dialect.JoinByInvite:     {Change: joiningChange(g, g.joinByInvite), Tell: tellCreated},
		dialect.DropInvite:       {Change: joiningChange(g, g.dropInvite)},
		dialect.JoinGroup:        {Change: joiningChange(g, g.joinOpen), Tell: tellCreated},
		dialect.OpenDirectGroup:  {Change: joiningChange(g, g.openDirect), Tell: tellCreated},
		dialect.BlockUser:        {Change: joiningChange(g, g.block)},
		dialect.UnblockUser:      {Change: joiningChange(g, g.block)},
		dialect.ShowInvites:      {Run: statement.RowsOf(system.Invites)},
		dialect.ShowOpenGroups:   {Run: statement.RowsOf(system.OpenGroups)},
		dialect.ShowBlockedUsers: {Run: statement.RowsOf(system.BlockedUsers)},
	}
}

// joiningCall is a statement together with its description for package joining.
type joiningCall struct {
	*statement.Call
	request joining.Request
}

func joiningChange[N dialect.Node](
	g *groups, run func(context.Context, joiningCall, N) (string, error),
) func(context.Context, *statement.Call) (string, error) {
	return statement.Change(func(ctx context.Context, c *statement.Call, n N) (string, error) {
		if g.Joining == nil {
			return "", fault.New(fault.Unsupported, "%s is not supported by this program",
				c.Statement.Kind)
		}
		change, err := g.change(c, "", "")
		if err != nil {
			return "", err
		}
		r := joining.Request{By: change.By, At: change.At, ID: change.ID, Hash: change.Hash}
		return run(ctx, joiningCall{c, r}, n)
	})
}

// recordGroup returns the recorded result of a statement that answers with a group's id.
func recordGroup(id ident.GroupID, message string) (string, error) {
	record, err := json.Marshal(created{id, message})
	return string(record), err
}

func (g *groups) createInvite(ctx context.Context, c joiningCall, n *ast.CreateInvite) (
	string, error,
) {
	return g.Joining.CreateInvite(ctx, c.request, n)
}

var tokenColumns = []result.Column{{Name: "token", Kind: value.Text, NotNull: true}}

// tellToken keeps the token out of the message, which programs tend to log.
func tellToken(token string) (*statement.Answer, error) {
	return &statement.Answer{Columns: tokenColumns, Message: "invitation created",
		Rows: result.Given([][]value.Value{{result.Text(token)}})}, nil
}

func (g *groups) joinByInvite(ctx context.Context, c joiningCall, n *ast.JoinByInvite) (
	string, error,
) {
	message, err := g.Joining.JoinByInvite(ctx, c.request, n)
	if err != nil {
		return "", err
	}
	return recordGroup(n.Group, message)
}

func (g *groups) dropInvite(ctx context.Context, c joiningCall, n *ast.DropInvite) (string, error) {
	return g.Joining.DropInvite(ctx, c.request, n)
}

func (g *groups) joinOpen(ctx context.Context, c joiningCall, n *ast.JoinGroup) (string, error) {
	message, err := g.Joining.JoinOpen(ctx, c.request, n.Group)
	if err != nil {
		return "", err
	}
	return recordGroup(n.Group, message)
}

func (g *groups) openDirect(ctx context.Context, c joiningCall, n *ast.OpenDirectGroup) (
	string, error,
) {
	id, err := g.Joining.OpenDirect(ctx, c.request, n.User, joining.Creation{
		Permit: func(create func() (bool, error)) error {
			if err := g.checkNotReserving(c, n.User); err != nil {
				return err
			}
			return g.permitDirect(ctx, c, create)
		},
		AwaitRemoval: func(id ident.GroupID) error {
			job, err := g.erase(ctx, c.Call, id)
			if err == nil {
				_, err = g.Jobs.Wait(ctx, job.ID)
			}
			return err
		},
	})
	if err != nil {
		return "", err
	}
	return recordGroup(id, fmt.Sprintf("direct group %s opened", id))
}

// checkNotReserving refuses a user's direct group with an id that somebody could still sign up
// with. The membership would keep them from doing so.
func (g *groups) checkNotReserving(c joiningCall, peer ident.UserID) error {
	if !g.Signup || c.ID.Role != ident.RoleUser || strings.ContainsAny(string(peer), ":@|") {
		return nil
	}
	account, _, err := g.Accounts.Account(peer)
	if err == nil && account == nil {
		err = fault.New(fault.UserNotFound, "user %s does not exist; check the id", peer)
	}
	return err
}

// permitDirect applies auth.user_groups and limits.user.groups to a new direct group.
func (g *groups) permitDirect(
	ctx context.Context, c joiningCall, create func() (bool, error),
) error {
	if c.ID.Role == ident.RoleUser && !g.Users && !g.Signup {
		return fault.New(fault.PermissionDenied, "users may not create groups on this server, "+
			"including direct groups; set auth.user_groups or auth.signup to allow it")
	}
	if g.Quota == nil || c.request.By.All {
		_, err := create()
		return err
	}
	reserved, err := g.Quota.Reserve(ctx, c.request.By.User, quota.Amount{Groups: 1})
	if err != nil {
		return err
	}
	created, err := create()
	if created {
		reserved.CommitAtMost()
	} else {
		reserved.Cancel()
	}
	return err
}

func (g *groups) block(ctx context.Context, c joiningCall, n *ast.BlockUser) (string, error) {
	message := "user %s is blocked"
	if n.Unblock {
		message = "user %s is not blocked"
	}
	return fmt.Sprintf(message, n.User), g.Joining.SetBlocked(ctx, c.request, n.User, !n.Unblock)
}

// checkJoinOptions refuses a CREATE GROUP or ALTER GROUP with option JOIN until all nodes know it,
// and the creation of a group that could be taken for a direct group.
func (g *groups) checkJoinOptions(c *group.Change) error {
	if c.Kind == group.Create && joining.IsDirectID(c.Group) {
		return fault.New(fault.InvalidParameter, "ids like %s are reserved for direct groups; use "+
			"OPEN DIRECT GROUP, or choose another id", c.Group)
	}
	return nil
}

// changeUnlessBlocked is Groups.Change, except that a user can't add a member who has blocked them.
func (g *groups) changeUnlessBlocked(ctx context.Context, c group.Change) (
	out group.Outcome, err error,
) {
	if c.Kind != group.Add || c.By.All || g.Joining == nil {
		return g.Groups.Change(ctx, c)
	}
	err = g.Joining.UnlessBlocked(ctx, c.By.User, c.Member, func() (err error) {
		out, err = g.Groups.Change(ctx, c)
		return err
	})
	return out, err
}
