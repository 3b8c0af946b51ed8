package topics

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// FollowersOf returns the topics that have t as a source, as in "topic orders".
func (s *Service) FollowersOf(t *ddl.Table) (names []string) {
	for _, topic := range s.definitions() {
		if topic.follows(t) {
			names = append(names, "topic "+topic.Name)
		}
	}
	return names
}

// Lagging returns the seq of the last Changed, and a topic of t that has not yet sent the changes
// up to another seq, or "".
func (f *Feed) Lagging(t *ddl.Table, upTo clock.Seq) (seen clock.Seq, topic string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, tail := range f.tails {
		if def := f.defs[id]; def != nil && def.follows(t) && tail.read < min(upTo, tail.target) {
			return f.seen, "topic " + def.Name
		}
	}
	return f.seen, ""
}
