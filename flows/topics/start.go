package topics

import (
	"context"

	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// startAt sets the position of a new group.
func (p *partition) startAt(g *group, from int64) error {
	var end endDoc
	if _, err := p.On(p.shard).Get(catalog.KeptTopicEnds, p.prefix(), &end); err != nil {
		return err
	}
	if g.next = max(from, end.Start); from == ast.TopicLatest {
		g.next = end.Next
	}
	return within(from, end.Next)
}

// startGroup creates a group unless it exists.
func (p *partition) startGroup(ctx context.Context, r *groupReset) error {
	return p.with(ctx, r.Group, func(g *group, exists bool) (bool, []writeset.Write, error) {
		if exists {
			return false, nil, nil
		}
		return true, nil, p.startAt(g, r.To)
	})
}

// startEverywhere creates a new group in the partitions that its first CONSUME did not reach, so
// that their messages count in its backlog. A node of release 0.2 ignores the request.
func (s *Service) startEverywhere(ctx context.Context, t *Topic, take *taking) {
	ctx, cancel := context.WithTimeout(ctx, askedWait) // the consumer's messages are waiting
	defer cancel()
	r := request{Start: &groupReset{take.Group, take.From}}
	if _, err := s.askAllPartitions(ctx, t, r); err != nil {
		s.Logger.Warn("failed to create a consumer group in all partitions; its backlog is "+
			"incomplete until it has read them", "topic", t.Name, "group", take.Group, "error", err)
	}
}
