package route_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/route"
	"github.com/kalamdb/kalamdb-go/core/session"
)

func TestRouter_sharesForwardedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := remote.NewNodes(remote.Options{})
		route.New(t.Context(), route.Options{Nodes: nodes, AtOnce: 2, Here: here(func(_ session.Identity, req exec.Request, _ exec.Sink) error {
			if req.SQL == "SELECT slow" {
				<-t.Context().Done()
			}
			return nil
		})})
		run := func(user ident.UserID, role ident.Role, sql string) error {
			s := &street{leader: 2, second: nodes}
			r := route.New(t.Context(), route.Options{Here: here(away), Places: onlyLeader{s}, Wire: s, Timeout: time.Second})
			return r.Run(t.Context(), session.Identity{Caller: user, Role: role}, exec.Request{SQL: sql}, func(*exec.Result) error { return nil })
		}
		go run("bob", ident.RoleUser, "SELECT slow")
		synctest.Wait()
		err := run("bob", ident.RoleUser, "SELECT 1")
		if !fault.Is(err, fault.RateLimitExceeded) || !strings.Contains(err.Error(), "limits.requests_in_flight") {
			t.Errorf("bob's second request: %v", err)
		}
		if err := run("alice", ident.RoleUser, "SELECT 1"); err != nil {
			t.Errorf("another user's request: %v", err)
		}
		go run("alice", ident.RoleUser, "SELECT slow")
		synctest.Wait()
		if err := run("root", ident.RoleDBA, "SELECT 1"); err != nil {
			t.Errorf("a dba's request at a full node: %v", err)
		}
	})
}

// onlyLeader is a street on which only node 2 has the shard.
type onlyLeader struct{ *street }

func (onlyLeader) Holders(ident.ShardID) []cluster.Node { return []cluster.Node{{ID: 2}} }
