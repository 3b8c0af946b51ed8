package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

const (
	keepLetters = 30 * 24 * time.Hour
	trimChunk   = 500 // documents that one command removes
)

// Trim removes messages and dead letters that are older than their retention, and what dropped
// topics have left, from the shards that this node leads. It also frees the memory of consumer
// groups, which are read again when they are needed.
func (s *Service) Trim(ctx context.Context) (err error) {
	s.dropCopies()
	for n := 1; n <= s.DB.Shards() && ctx.Err() == nil; n++ {
		if on := ident.ShardID(n); s.Leads(on) {
			err = errors.Join(err, s.trimShard(ctx, on)) // one shard does not hold up the others
		}
	}
	return cmp.Or(err, ctx.Err())
}

func (s *Service) trimShard(ctx context.Context, on ident.ShardID) error {
	for _, k := range []*catalog.Kept{catalog.KeptTopicEnds, catalog.KeptTopicMessages,
		catalog.KeptTopicGroups, catalog.KeptTopicLetters} {
		for from := ""; from != behindAll; {
			err := system.Retry(ctx, func() error {
				gone, next, err := s.old(ctx, on, k, from)
				if err == nil && len(gone) > 0 {
					err = s.On(on).Write(ctx, gone...)
				}
				if err == nil {
					from = next
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// old returns the writes that remove some documents from a name on, and the name to go on with.
func (s *Service) old(ctx context.Context, on ident.ShardID, k *catalog.Kept, from string) (
	gone []writeset.Write, next string, err error,
) {
	v := s.DB.View()
	defer v.Release()
	next, fresh, restoring := behindAll, false, false
	err = k.On(on).Between(s.DB, v, from, behindAll, false,
		func(name string, seq clock.Seq, decode func(any) error) error {
			if len(gone) == trimChunk {
				next = name
				return errEnough
			}
			at, _, err := placeOf(name)
			if err == nil && !fresh && s.topic(at.topic) == nil {
				// After the view was taken, so that each of its topics is defined or being restored.
				fresh, err = true, s.Log.Barrier(ctx, ident.SystemShard)
				restoring = s.mayBeRestoring()
				err = errors.Join(err, s.Load())
			}
			is := s.topic(at.topic) == nil && !restoring
			if err == nil && !is {
				is, err = s.expired(k, decode)
			}
			switch {
			case err != nil:
				return err
			case is:
				gone = append(gone, k.Delete(name, seq))
			case k != catalog.KeptTopicLetters: // what follows in the partition is younger
				next = behind(at.prefix())
				return errEnough
			}
			return nil
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return gone, next, err
}

// mayBeRestoring reports whether a restore may be writing the partitions of topics, which it
// defines only when its tables become ready.
func (s *Service) mayBeRestoring() bool {
	return slices.ContainsFunc(s.Catalog.Snapshot().All(),
		func(t *ddl.Table) bool { return t.State == ddl.Creating })
}

// expired reports whether a document of a topic that there is was kept for long enough.
func (s *Service) expired(k *catalog.Kept, decode func(any) error) (bool, error) {
	switch k {
	case catalog.KeptTopicMessages:
		var b struct {
			Time time.Time `json:"time"`
		}
		err := decode(&b)
		return b.Time.Before(s.Guard.Settled(s.Now()).Add(-s.opts.Retention)), err
	case catalog.KeptTopicLetters:
		var l struct {
			At time.Time `json:"at"`
		}
		err := decode(&l)
		return l.At.Before(s.Guard.Settled(s.Now()).Add(-keepLetters)), err
	}
	return false, nil
}
