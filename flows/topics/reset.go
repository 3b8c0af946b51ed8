package topics

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// groupReset moves a consumer group in one partition.
type groupReset struct {
	Group string `json:"group"`
	To    int64  `json:"to"` // an offset, ast.TopicEarliest or ast.TopicLatest
}

func (s *Service) resetGroup(ctx context.Context, n *ast.ResetConsumerGroup) (string, error) {
	t, err := s.find(ctx, n.Topic, n.Partition)
	if err != nil {
		return "", err
	}
	if n.Partition < 0 && t.Partitions > 1 && n.To > 0 {
		return "", needsPartition(t, n.To)
	}
	r := request{Reset: &groupReset{n.Group, n.To}}
	if n.Partition >= 0 {
		_, err = s.askPartition(ctx, t, n.Partition, &r)
	} else {
		_, err = s.askAllPartitions(ctx, t, r)
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("consumer group %s of topic %s reset", n.Group, t.Name), nil
}

func (s *Service) dropGroup(ctx context.Context, n *ast.DropConsumerGroup) (string, error) {
	t, err := s.find(ctx, n.Topic, -1)
	if err != nil {
		return "", err
	}
	dropped, err := s.askAllPartitions(ctx, t, request{DropGroup: n.Group})
	switch {
	case err != nil:
		return "", err
	case dropped > 0:
		return fmt.Sprintf("consumer group %s of topic %s dropped", n.Group, t.Name), nil
	case n.IfExists:
		return fmt.Sprintf("topic %s has no consumer group %s", t.Name, n.Group), nil
	}
	return "", fault.New(fault.NotFound,
		"topic %s has no consumer group %s; see system.topic_offsets", t.Name, n.Group)
}

// askAllPartitions sends a request to one partition after another, and adds up their counts.
func (s *Service) askAllPartitions(ctx context.Context, t *Topic, r request) (
	count int, err error,
) {
	for p := range t.Partitions {
		a, err := s.askPartition(ctx, t, p, &r)
		if err != nil && p > 0 {
			e := fault.From(err)
			err = fault.New(e.Code, "only %d of the %d partitions were changed, so run the statement "+
				"again: %s", p, t.Partitions, e.Message)
		}
		if err != nil {
			return 0, err
		}
		count += a.Count
	}
	return count, nil
}

func (p *partition) reset(ctx context.Context, r *groupReset, once *record) error {
	err := p.withOnce(ctx, r.Group, once, func(g *group, _ bool) (bool, []writeset.Write, error) {
		end, err := p.end()
		if err == nil {
			err = within(r.To, end)
		}
		if err != nil {
			return false, nil, err
		}
		if r.To == ast.TopicLatest {
			g.reset(end)
		} else {
			g.reset(max(r.To, 0))
		}
		return true, nil, nil
	})
	if err == nil {
		p.tell()
	}
	return err
}

// reset makes the group continue at an offset. It keeps the dead letters that are being retried,
// which would otherwise be neither delivered nor listed.
func (g *group) reset(next int64) {
	g.remove(func(it *item) bool { return !it.letter })
	g.next = next
}

// dropGroup deletes a group's dead letters and then its position, so that a statement that fails in
// between can be repeated. It returns 1 if the group existed.
func (p *partition) dropGroup(ctx context.Context, name string, r *record) (
	dropped int, err error,
) {
	m, unlock, err := p.lock(ctx, name)
	if err != nil {
		return 0, err
	}
	defer unlock()
	if found, err := p.recall(r); err != nil {
		return 0, err
	} else if found {
		return r.result()
	}
	m.group, m.seq = nil, 0
	for from := p.prefix(); from != "" && err == nil; {
		err = system.Retry(ctx, func() error {
			if err := p.check(); err != nil {
				return err
			}
			writes, next, err := p.letterDeletions(name, from)
			if err != nil {
				return err
			}
			if next == "" {
				seq, err := p.On(p.shard).Get(catalog.KeptTopicGroups, p.prefix()+name, new(struct{}))
				if err != nil {
					return err
				}
				if seq > 0 {
					dropped = 1
					writes = append(writes, catalog.KeptTopicGroups.Delete(p.prefix()+name, seq))
				}
			}
			if next == "" && r != nil {
				r.setResult(dropped)
				_, err = p.On(p.shard).Commit(ctx, r.request(), writes...)
			} else if len(writes) > 0 {
				err = p.On(p.shard).Write(ctx, writes...)
			}
			if err == nil {
				from = next
			}
			return err
		})
	}
	return dropped, err
}

// letterDeletions returns the writes that delete some of a group's dead letters, starting at a
// name. next is the name to continue at, or "" at the end.
func (p *partition) letterDeletions(group, from string) (
	writes []writeset.Write, next string, err error,
) {
	v := p.DB.View()
	defer v.Release()
	err = catalog.KeptTopicLetters.On(p.shard).Between(p.DB, v, from, behind(p.prefix()), false,
		func(name string, seq clock.Seq, _ func(any) error) error {
			if len(writes) == trimChunk {
				next = name
				return errEnough
			}
			if _, of, _ := strings.Cut(name[len(p.prefix()):], "/"); of == group {
				writes = append(writes, catalog.KeptTopicLetters.Delete(name, seq))
			}
			return nil
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return writes, next, err
}
