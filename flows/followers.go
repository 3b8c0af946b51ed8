package flows

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// FollowersOf returns the flows and topics whose source is t, as in "flow chat.notify". The engine
// calls it before it renames or copies a table.
func (s *Service) FollowersOf(t *ddl.Table) []string {
	names := s.topics.FollowersOf(t)
	for _, f := range s.flowsOf(t) {
		names = append(names, "flow "+f.FullName())
	}
	slices.Sort(names)
	return names
}

func (s *Service) flowsOf(t *ddl.Table) (list []*Flow) {
	for _, f := range s.defs.Load().all() {
		if f.Table.Namespace == t.Namespace && f.Table.Name == t.Name {
			list = append(list, f)
		}
	}
	return list
}

// LaggingFollower returns a flow or topic that may still have to read changes of t up to a seq, in
// a shard that this node leads. It returns "" if there is none.
func (s *Service) LaggingFollower(t *ddl.Table, id ident.ShardID, upTo clock.Seq) string {
	followers := s.FollowersOf(t)
	if len(followers) == 0 {
		return ""
	}
	sh := s.loadedShard(id)
	if sh == nil {
		return followers[0]
	}
	seen, topic := sh.feed.Lagging(t, upTo)
	switch {
	case topic != "":
		return topic
	case seen < upTo:
		sh.queue.RequireJournal(upTo) // the commit at upTo may have changed no row
		return followers[0]
	}
	for _, f := range s.flowsOf(t) {
		if stream := s.streamIn(id, f.ID); stream != nil {
			if at, behind := stream.position(seen); behind && at.Oldest() < upTo {
				return "flow " + f.FullName()
			}
		}
	}
	return ""
}
