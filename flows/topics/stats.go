package topics

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

const (
	maxLabelledTopics = 100
	otherTopics       = "_other" // the label of the rest
)

// counters count the events of a partition on this node; see topics.Stats.
type counters struct{ stored, delivered, acked, failed, givenUp atomic.Int64 }

// Stats returns this node's metrics. It reads only the local store. The oldest topics have an entry
// each, so that creating a topic never takes the label from another; the rest share the last entry.
func (s *Service) Stats() []topics.Stats {
	defs := s.definitions()
	var all []topics.Stats
	for i, id := range slices.Sorted(maps.Keys(defs)) {
		if i < maxLabelledTopics {
			all = append(all, topics.Stats{Topic: defs[id].Name})
		} else if i == maxLabelledTopics {
			all = append(all, topics.Stats{Topic: otherTopics})
		}
		stats := &all[len(all)-1]
		s.addCounters(stats, defs[id])
		if err := s.addGauges(stats, defs[id]); err != nil {
			s.Logger.Warn("failed to read a topic's state; its metrics are incomplete",
				"topic", defs[id].Name, "error", err)
		}
	}
	return all
}

func (s *Service) addCounters(stats *topics.Stats, t *Topic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range t.Partitions {
		if p := s.partitions[place{t.ID, i}]; p != nil {
			stats.Stored += p.counters.stored.Load()
			stats.Delivered += p.counters.delivered.Load()
			stats.Acked += p.counters.acked.Load()
			stats.Failed += p.counters.failed.Load()
			stats.GivenUp += p.counters.givenUp.Load()
		}
	}
}

func (s *Service) addGauges(stats *topics.Stats, t *Topic) (err error) {
	for _, f := range s.openFeeds() {
		if f.failure(t.ID) != nil {
			stats.BlockedShards++
		}
	}
	backlogs := make(map[string]int64) // by group
	for i := range t.Partitions {
		if on := topics.ShardOf(t.ID, i, s.DB.Shards()); s.Leads(on) {
			err = errors.Join(err, s.addPartition(stats, backlogs, on, place{t.ID, i}))
		}
	}
	for _, n := range backlogs {
		stats.Lag = max(stats.Lag, n)
	}
	return err
}

// addPartition adds the groups and dead letters of a partition, up to mostListed of each.
func (s *Service) addPartition(
	stats *topics.Stats, backlogs map[string]int64, on ident.ShardID, at place,
) error {
	v := s.DB.View()
	defer v.Release()
	first, end, err := s.storedRange(v, on, at)
	if err != nil {
		return err
	}
	scan := func(k *catalog.Kept, f func(rest string, decode func(any) error) error) error {
		count := 0
		err := k.On(on).Between(s.DB, v, at.prefix(), behind(at.prefix()), false,
			func(name string, _ clock.Seq, decode func(any) error) error {
				if count++; count > mostListed {
					return errEnough
				}
				return f(name[len(at.prefix()):], decode)
			})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}
	now, oldest := s.Now(), end
	err = scan(catalog.KeptTopicGroups, func(group string, decode func(any) error) error {
		var d topicdoc.Group
		if err := decode(&d); err != nil {
			return err
		}
		g := groupOf(&d)
		count, from := g.backlog(first, end)
		backlogs[group] += count
		oldest = min(oldest, from)
		stats.InFlight += int64(g.inFlight(now))
		return nil
	})
	if err == nil && oldest < end {
		err = at.each(s.DB, v, catalog.KeptTopicMessages.On(on), oldest, func(_ int64, m *stored) bool {
			stats.OldestAge = max(stats.OldestAge, now.Sub(m.Seq.Time()))
			return false
		})
	}
	return errors.Join(err, scan(catalog.KeptTopicLetters, func(string, func(any) error) error {
		stats.DeadLetters++
		return nil
	}))
}

// storedRange returns the offset of a partition's oldest stored message and that of its next one.
// They are equal if it has no messages.
func (s *Service) storedRange(v *store.View, on ident.ShardID, at place) (
	first, end int64, err error,
) {
	var doc endDoc
	if _, err := catalog.KeptTopicEnds.On(on).Get(s.DB, v, at.prefix(), &doc); err != nil {
		return 0, 0, err
	}
	first = doc.Next
	err = catalog.KeptTopicMessages.On(on).Between(s.DB, v, at.prefix(), behind(at.prefix()), false,
		func(name string, _ clock.Seq, _ func(any) error) (err error) {
			if first, err = strconv.ParseInt(name[len(at.prefix()):], 10, 64); err != nil {
				return err
			}
			return errEnough
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return first, doc.Next, err
}

// backlog counts the messages from first to below end that the group has not acknowledged, and
// returns the offset of the oldest one, or end. Dead letters don't count.
func (g *group) backlog(first, end int64) (count, oldest int64) {
	oldest = min(max(g.next, first), end)
	count = end - oldest
	for i := range g.items {
		if it := &g.items[i]; !it.letter && it.offset >= first {
			count, oldest = count+1, min(oldest, it.offset)
		}
	}
	return count, oldest
}
