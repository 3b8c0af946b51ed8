package e2e_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestClient_joining(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	room, host, guest := n.ns+"-room", n.ns+"-host", n.ns+"-guest"
	as := func(user string) *client.Groups {
		return n.client(func(o *client.Options) {
			o.TokenSource = func(context.Context, string) (string, error) {
				return blackbox.Sign(blackbox.AccessClaims(user, time.Now()), blackbox.JWTSecret), nil
			}
		}).Groups()
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	awaitRows := func(v *client.View, rows int) {
		t.Helper()
		for {
			state, err := v.Next(ctx)
			if must(err); len(state.Rows) == rows {
				return
			}
		}
	}
	hosts, guests := as(host), as(guest)
	testkit.Must(t, n.server.Root(), "CREATE GROUP '"+room+"'; ALTER GROUP '"+room+"' ADD MEMBER '"+host+"' ROLE admin")
	list, err := guests.LiveList(ctx)
	must(err)
	defer list.Close()
	members, err := hosts.LiveMembers(ctx, room)
	must(err)
	defer members.Close()

	link, err := hosts.Invite(ctx, room, client.InviteOptions{})
	must(err)
	must(hosts.DropInvite(ctx, link))
	token, err := hosts.Invite(ctx, room, client.InviteOptions{Role: "reader", Expires: time.Hour, Uses: 1, User: guest})
	must(err)
	invites, err := guests.Invites(ctx)
	must(err)
	if len(invites) != 1 || time.Until(invites[0].Expires) > time.Hour || invites[0] != (client.Invite{
		Token: token, Group: room, Role: "reader", User: guest, UsesLeft: 1, Expires: invites[0].Expires, CreatedBy: host}) {
		t.Errorf("the invitations are %+v", invites)
	}
	if id, err := guests.JoinByInvite(ctx, token); id != room {
		t.Fatalf("joined %q, %v", id, err)
	}
	awaitRows(list, 1)
	awaitRows(members, 2)

	must(hosts.SetOpen(ctx, room, true))
	must(as(n.ns+"-third").Join(ctx, room))
	if open, err := guests.ListOpen(ctx); !slices.Contains(open, client.OpenGroup{ID: room, Role: "reader", Members: 3}) {
		t.Errorf("the open groups are %+v, %v", open, err)
	}

	testkit.Must(t, n.server.Root().WithUser(host), "OPEN DIRECT GROUP WITH '"+guest+"'")
	awaitRows(list, 2)
	must(guests.Block(ctx, host))
	if blocked, err := guests.Blocked(ctx); !slices.Equal(blocked, []string{host}) {
		t.Errorf("the blocked users are %v, %v", blocked, err)
	}
	if _, err := hosts.OpenDirect(ctx, guest); !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("a blocked user opens the group: %v", err)
	}
	must(guests.Unblock(ctx, host))
	_, err = hosts.OpenDirect(ctx, guest)
	must(err)
}
