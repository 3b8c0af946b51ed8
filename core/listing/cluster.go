package listing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// nodes are the rows of system.nodes, as this node has them: they are there without a
// majority too.
func (r *Rows) nodes() (rows [][]value.Value, err error) {
	log := r.Log
	nodes, shards, err := r.members()
	if err != nil {
		return nil, err
	}
	files := r.Files.Status()
	for _, n := range nodes {
		missing := value.NullValue
		if own := files.OfNode(n.ID); len(own) > 0 {
			missing = value.NewBigInt(own.Missing())
		}
		has, leads := 0, 0
		for _, sh := range shards {
			if slices.Contains(sh.Has, n.ID) {
				has++
			}
			if leader, _ := r.leader(sh.ID); leader == n.ID {
				leads++
			}
		}
		answers, release, last := r.heard(&n)
		rows = append(rows, []value.Value{
			result.Int(int(n.ID)), result.TextOrNull(n.Raft), result.TextOrNull(n.API),
			result.Text(n.State), answers, release,
			result.Int(has), result.Int(leads), value.NewBool(n.ID == log.Node()),
			result.Time(n.Since), last, missing, result.TextOrNull(r.zone(&n)),
		})
	}
	return rows, nil
}

// leader returns a shard's leader and term, whether or not this node holds it.
func (r *Rows) leader(s ident.ShardID) (ident.NodeID, uint64) {
	if r.Watch == nil || r.Watch.Routes == nil {
		return r.Log.Leader(s)
	}
	return r.Watch.Routes.Leader(s)
}

// lacksMajority reports whether half or more of a shard's voters don't respond to this node.
func (r *Rows) lacksMajority(voters []ident.NodeID) bool {
	return r.Watch != nil && r.Watch.Routes != nil && len(voters) > 0 &&
		!r.Watch.Routes.MajorityAnswers(voters)
}

// stalled reports whether one of the nodes responds, but gets no changes of a shard.
func (r *Rows) stalled(s ident.ShardID, nodes ...ident.NodeID) bool {
	return r.Watch != nil && r.Watch.Routes != nil &&
		slices.ContainsFunc(nodes, func(n ident.NodeID) bool { return r.Watch.Routes.Stalled(n, s) })
}

// zone returns the zone that a node reports, or else its stored one.
func (r *Rows) zone(n *member.Node) string {
	if r.Watch != nil && r.Watch.Routes != nil {
		if zone, reported := r.Watch.Routes.Zone(n.ID); reported {
			return zone
		}
	}
	return n.Zone
}

// heard tells whether a node answers this one, by what release, and when it did last.
func (r *Rows) heard(n *member.Node) (answers, release, last value.Value) {
	watch := r.Watch
	if watch == nil || n.State == member.Gone {
		return value.NewBool(watch == nil), value.NullValue, value.NullValue
	}
	h := watch.Heard(n.ID)
	answers = value.NewBool(h.Err == nil && !r.stalled(ident.SystemShard, n.ID))
	if h.Err == nil && h.Last.IsZero() {
		answers = value.NullValue // it was not asked yet
	}
	return answers, result.TextOrNull(h.Release), result.Time(h.Last)
}

// shards are the rows of system.shards, as this node has them.
func (r *Rows) shards() (rows [][]value.Value, err error) {
	log := r.Log
	_, shards, err := r.members()
	if err != nil {
		return nil, err
	}
	layout := r.DB.Layout()
	status := r.Files.Status()
	for _, sh := range shards {
		files := status.OfShard(sh.ID)
		holds := "users"
		switch {
		case sh.ID > layout.Last():
			holds = "nothing yet"
		case sh.ID == ident.SystemShard:
			holds = "system tables"
		case sh.ID == layout.Shared():
			holds = "shared tables"
		}
		leader, term := r.leader(sh.ID)
		now := value.NullValue
		if leader != 0 {
			now = result.Int(int(leader))
		}
		state := "ready"
		if sh.RecoverOn != 0 {
			state = "recovering"
		} else if leader == 0 && r.lacksMajority(sh.Voters()) {
			state = "unavailable"
		} else if !slices.Equal(sh.Has, sh.Wanted) || sh.Unconfirmed ||
			!slices.Equal(sh.NonVoting, sh.Followers) {
			state = "moving"
		} else if r.stalled(sh.ID, sh.Has...) {
			state = "stalled"
		}
		rows = append(rows, []value.Value{
			result.Int(int(sh.ID)), result.Text(holds), now, value.NewBigInt(int64(term)),
			result.Text(numbers(sh.Has)), result.Text(numbers(sh.Wanted)),
			result.Int(int(sh.Leader)), result.Text(state),
			value.NewBool(log.Holds(sh.ID)), value.NewBigInt(files.Missing()),
			value.NewBigInt(files.Lost()), result.TextOrNull(files.LostFrom()),
			result.Text(numbers(sh.Voters())),
		})
	}
	return rows, nil
}

// members are the documents; for a server alone what they would say.
func (r *Rows) members() (nodes []member.Node, shards []member.Shard, err error) {
	if book := r.Members; book != nil {
		if nodes, err = book.Nodes(); err == nil {
			shards, err = book.Shards()
		}
		return nodes, shards, err
	}
	self := []ident.NodeID{r.Log.Node()}
	for id := ident.SystemShard; id <= r.DB.Layout().Last(); id++ {
		shards = append(shards, member.Shard{ID: id, Wanted: self, Has: self, Leader: self[0]})
	}
	return []member.Node{{ID: self[0], State: member.Present}}, shards, nil
}

func numbers(nodes []ident.NodeID) string {
	var list []string
	for _, n := range nodes {
		list = append(list, fmt.Sprint(n))
	}
	return strings.Join(list, ", ")
}
