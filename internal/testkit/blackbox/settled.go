package blackbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// CheckSettled returns the reason why a cluster has not settled from one node's point of view, or
// nil if all nodes respond and every shard has its replicas and its wanted leader. c must be a
// dba's client of that node.
func (c *Client) CheckSettled(ctx context.Context, node int) error {
	shards, err := c.SQL(ctx,
		"SELECT shard, state, replicas, held, leader, wanted_leader FROM system.shards")
	if err != nil {
		return err
	}
	if len(shards.Rows) == 0 {
		return errors.New("the shards have not been assigned to nodes")
	}
	for _, row := range shards.Strings() {
		shard, state, replicas, held := row[0], row[1], row[2], row[3] == "true"
		leader, wantedLeader := row[4], row[5]
		isMember := slices.Contains(strings.Split(replicas, ", "), strconv.Itoa(node))
		switch {
		case state != "ready" || held != isMember:
			return fmt.Errorf("shard %s is %s on nodes %s, held here: %t", shard, state, replicas, held)
		case held && leader != wantedLeader: // a node knows the leaders of its own shards only
			return fmt.Errorf("the leader of shard %s is %s, want %s", shard, leader, wantedLeader)
		}
	}
	away, err := c.SQL(ctx, "SELECT node FROM system.nodes WHERE NOT answers AND state <> 'gone'")
	if err == nil && len(away.Rows) > 0 {
		err = fmt.Errorf("nodes %v are not responding", away.Strings())
	}
	return err
}
