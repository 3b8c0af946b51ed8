package topics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	answerWithin = 25 * time.Second       // on top of the time that a consumer waits
	lookEvery    = 100 * time.Millisecond // a consumer that waits for several partitions polls them
	askedWait    = 2 * time.Second        // another node that is silent for longer is taken for dead
)

// Consume implements topics.Topics.
func (s *Service) Consume(ctx context.Context, n *ast.Consume) (*topics.Batch, error) {
	b, err := s.poll(ctx, n)
	if err != nil {
		return nil, err
	}
	// Another node that leads the partition has waited without checking the consumer.
	if err := topics.CheckConsumer(ctx); err != nil {
		s.releaseAll(ctx, n, b.Messages)
		return nil, err
	}
	return b, nil
}

// releaseAll gives back messages that were claimed but not delivered.
func (s *Service) releaseAll(ctx context.Context, n *ast.Consume, list []topics.Message) {
	for i := 0; i < len(list) && n.Group != ""; i++ {
		d := ast.Delivery{TopicRef: n.TopicRef, Group: n.Group, Partition: list[i].Partition,
			Offset: list[i].Offset}
		if _, err := s.Nack(ctx, &ast.Nack{Delivery: d}, topics.NackOptions{Release: true}); err != nil {
			s.Logger.Warn("failed to give back the messages of a consumer that lost its rights; "+
				"they stay hidden until their timeout", "topic", n.Topic, "error", err)
			return
		}
	}
}

func (s *Service) poll(ctx context.Context, n *ast.Consume) (*topics.Batch, error) {
	t, err := s.find(ctx, n.Topic, n.Partition)
	if err != nil {
		return nil, err
	}
	if err := s.checkVisibility(n); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, n.Wait+answerWithin)
	defer cancel()
	take := taking{Group: n.Group, From: n.From, Limit: n.Limit, Alone: n.Alone,
		Visibility: n.Visibility}
	if n.Partition >= 0 || t.Partitions == 1 {
		return s.takeOf(ctx, t, max(n.Partition, 0), &take, n.Wait)
	}
	if n.Group != "" && n.From > 0 {
		// In the other partitions it would pass for the end of another consumer's messages.
		return nil, needsPartition(t, n.From)
	}
	takes := slices.Repeat([]taking{take}, t.Partitions)
	for until := time.Now().Add(n.Wait); ; {
		b, err := s.takeOfAll(ctx, t, takes, n.Limit)
		left := time.Until(until)
		if err != nil || len(b.Messages) > 0 || left <= 0 {
			return b, err
		}
		if err := retry.Sleep(ctx, min(left, lookEvery)); err != nil {
			return nil, fault.From(err)
		}
	}
}

// takeOfAll asks one partition after another, and begins with another one each time.
//
// It reports the error of a partition only if it has no messages. Those it has are claimed and
// count as delivered, so they must reach the consumer.
func (s *Service) takeOfAll(ctx context.Context, t *Topic, takes []taking, limit int) (
	*topics.Batch, error,
) {
	s.mu.Lock()
	s.turn++
	first := s.turn
	s.mu.Unlock()
	all, size := new(topics.Batch), 0
	var failed error
	for i := range takes {
		if len(all.Messages) == limit || size > answerBytes {
			all.More = true
			break
		}
		p := (first + i) % len(takes)
		takes[p].Limit = limit - len(all.Messages)
		b, err := s.takeOf(ctx, t, p, &takes[p], 0)
		if err != nil {
			if failed = cmp.Or(failed, err); len(all.Messages) > 0 || ctx.Err() != nil {
				break
			}
			continue
		}
		for j := range b.Messages {
			size += len(b.Messages[j].Payload)
		}
		all.Messages, all.More = append(all.Messages, b.Messages...), all.More || b.More
		all.NewGroup = all.NewGroup || b.NewGroup
	}
	if all.NewGroup && all.More && failed == nil {
		s.startEverywhere(ctx, t, &takes[0])
	}
	if failed != nil {
		if len(all.Messages) == 0 {
			return nil, failed
		}
		all.More = true
		s.Logger.Warn("failed to read a topic partition; the consumer received messages from "+
			"other partitions only", "topic", t.Name, "error", failed)
	}
	slices.SortStableFunc(all.Messages, func(a, b topics.Message) int {
		return a.Partition - b.Partition
	})
	return all, nil
}

// takeOf asks one partition. Without a group it replaces LATEST in take by the offset that it
// stands for, so that asking again misses nothing.
func (s *Service) takeOf(
	ctx context.Context, t *Topic, partition int, take *taking, wait time.Duration,
) (*topics.Batch, error) {
	on, until := topics.ShardOf(t.ID, partition, s.DB.Shards()), time.Now().Add(wait)
	for {
		if err := topics.CheckConsumer(ctx); err != nil {
			return nil, err
		}
		if take.Wait = max(time.Until(until), 0); !s.Leads(on) {
			take.Wait = min(take.Wait, askedWait)
		}
		a, err := s.ask(ctx, on, &request{Topic: t.ID, Partition: partition, Take: take})
		if err != nil {
			return nil, err
		}
		if take.From == ast.TopicLatest && take.Group == "" {
			take.From = a.Batch.Next
		}
		if len(a.Batch.Messages) == 0 && time.Now().Before(until) {
			continue
		}
		for i := range a.Batch.Messages {
			m := &a.Batch.Messages[i]
			m.Topic, m.Partition = t.Name, partition
		}
		return a.Batch, nil
	}
}
