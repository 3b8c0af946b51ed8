package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// found starts a new database on new nodes.
func (e *Env) found(ctx context.Context, count int) (err error) {
	nodes := make([]*Node, count)
	for i := range nodes {
		if nodes[i], err = e.newNode(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if count > 1 {
			n.configure(nodes, false)
		}
	}
	e.members.Store(&nodes)
	if err := e.StartAll(ctx); err != nil {
		return err
	}
	e.token = e.Bearer(blackbox.RootUser, "dba") // it is cheaper to check than a password
	return e.Settle(ctx)
}

// Bearer returns the Authorization header of a token that outlasts all steps of the clock.
func (e *Env) Bearer(user, role string) string {
	claims := blackbox.AccessClaims(user, e.Now().Add(time.Second)) // newer than the account
	claims.Role, claims.ExpiresAt = role, e.Now().Add(2*slices.Max(clockSteps)).Unix()
	return "Bearer " + blackbox.Sign(claims, blackbox.JWTSecret)
}

// ReplaceServers kills all nodes and starts an empty single server. It is for Hooks.Finish.
func (e *Env) ReplaceServers(ctx context.Context) error {
	e.killAll()
	return e.found(ctx, 1)
}

// StartAll starts the members that were stopped or killed, and waits until all serve statements.
func (e *Env) StartAll(ctx context.Context) error { return e.startNodes(ctx, e.Members()...) }

func (e *Env) startNodes(ctx context.Context, nodes ...*Node) error {
	options := func(id int) blackbox.Options { return e.options(e.created[id-1]) }
	if err := clusterOf(nodes).Start(ctx, options); err != nil {
		i := slices.IndexFunc(nodes, (*Node).exited)
		if i >= 0 && nodes[i].wasKilled(context.WithoutCancel(ctx)) { // by Start, which gave up
			nodes[i].Kill()
		}
		return err
	}
	e.HTTP.CloseIdleConnections()
	return nil
}

// Settle waits until all shards are on their nodes and have their wanted leaders.
func (e *Env) Settle(ctx context.Context) error {
	nodes := slices.DeleteFunc(e.Members(), func(n *Node) bool { return n.cluster == nil })
	root := func(id int) *blackbox.Client { return e.Root(e.created[id-1]) }
	return clusterOf(nodes).Settle(ctx, Patience, root)
}

// operate runs a statement of an operator.
func (e *Env) operate(ctx context.Context, format string, args ...any) error {
	sql := fmt.Sprintf(format, args...)
	_, err := e.Client(fmt.Sprint("operator", e.faults.Load()), "").Rows(ctx, sql)
	if HasCode(err, "ALREADY_EXISTS") { // an attempt without an answer took effect
		e.Executed(sql)
		return nil
	}
	return err
}

// grow adds nodes until there are count of them. A single server first becomes a cluster of one.
func (e *Env) grow(ctx context.Context, count int) error {
	if err := e.upgrade(ctx); err != nil { // the manual forbids changes of members before that
		return err
	}
	if n := e.Members()[0]; n.cluster == nil {
		n.configure(e.Members(), false)
		if err := errors.Join(n.Stop(), e.StartAll(ctx)); err != nil {
			return err
		}
	}
	for len(e.Members()) < count {
		if err := e.addNode(ctx, "CLUSTER JOIN"); err != nil {
			return err
		}
	}
	return e.Settle(ctx)
}

// addNode announces a new node with a statement that ends in its address, and starts it.
func (e *Env) addNode(ctx context.Context, statement string) error {
	n, err := e.newNode()
	if err != nil {
		return err
	}
	members := append(e.Members(), n)
	n.configure(members, true)
	if err := e.operate(ctx, "%s '%s'", statement, n.Address()); err != nil {
		return err
	}
	if err := e.startNodes(ctx, n); err != nil {
		return err
	}
	e.members.Store(&members)
	return nil
}

// takeOldest removes the oldest node from the members, so that clients no longer choose it.
func (e *Env) takeOldest() *Node {
	members := e.Members()
	e.members.Store(new(members[1:]))
	return members[0]
}

// leave retires the oldest node, and deletes its disk as soon as the manual allows that.
func (e *Env) leave(ctx context.Context) error {
	if err := e.grow(ctx, Replicas+1); err != nil {
		return err
	}
	n := e.takeOldest()
	if err := e.operate(ctx, "CLUSTER LEAVE %d", n.ID); err != nil {
		return err
	}
	return e.wipeWhenGone(ctx, n)
}

// replace loses the oldest node without warning, and gives its shards to a new one.
func (e *Env) replace(ctx context.Context) error {
	if err := e.grow(ctx, Replicas); err != nil {
		return err
	}
	n := e.takeOldest()
	n.Kill()
	if err := e.addNode(ctx, fmt.Sprintf("CLUSTER REPLACE %d WITH", n.ID)); err != nil {
		return err
	}
	return e.wipeWhenGone(ctx, n)
}

func (e *Env) wipeWhenGone(ctx context.Context, n *Node) error {
	c := e.Client("operator", "")
	err := Eventually(ctx, func() error {
		rows, err := c.Rows(ctx, fmt.Sprint("SELECT state FROM system.nodes WHERE node = ", n.ID))
		if err == nil && (len(rows) != 1 || rows[0][0] != "gone") {
			err = fmt.Errorf("node %d is %v, want gone", n.ID, rows)
		}
		return err
	})
	n.Kill()
	return errors.Join(err, os.RemoveAll(n.DataDir))
}

// changeRelease upgrades a node or rolls it back. The scenario's last change completes the upgrade.
func (e *Env) changeRelease(ctx context.Context, phase int, n *Node) error {
	switch {
	case e.Upgraded() || !slices.Contains(e.Faults[phase+1:], Release):
		return e.upgrade(ctx)
	case n.binary == e.config.Former:
		return e.install(ctx, n, e.config.Binary)
	}
	return e.install(ctx, n, e.config.Former)
}

func (e *Env) install(ctx context.Context, n *Node, binary string) error {
	if n.binary == binary {
		return nil
	}
	e.Logf("-- node %d runs %s", n.ID, binary)
	n.binary = binary
	return errors.Join(n.Stop(), e.StartAll(ctx))
}

// upgrade completes a rolling upgrade, unless that was done.
func (e *Env) upgrade(ctx context.Context) error {
	if e.Upgraded() {
		return nil
	}
	for _, n := range e.Members() {
		if err := e.install(ctx, n, e.config.Binary); err != nil {
			return err
		}
	}
	err := errors.Join(e.Settle(ctx), e.operate(ctx, "CLUSTER UPGRADE"))
	e.upgraded.Store(err == nil)
	return err
}

// moveLeader hands the system tables to a node, truncates the logs and spreads the leaders again.
func (e *Env) moveLeader(ctx context.Context, n *Node) error {
	return errors.Join(e.operate(ctx, "CLUSTER TRANSFER LEADER OF 0 TO %d", n.ID), e.Settle(ctx),
		e.operate(ctx, "CLUSTER SNAPSHOT"), e.operate(ctx, "CLUSTER REBALANCE"))
}
