package fulltext

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// An append is noted by the node that runs the statement, which may be a follower or hold no
// replica at all. Only the shard's leader indexes, so other nodes pass their notes on to it.

// notesPerCall bounds the size of a call.
const notesPerCall = 1024

type notedOwner struct {
	Table ident.TableID `json:"table"`
	Owner ident.UserID  `json:"owner"`
}

// UseNodes lets the settler exchange notes with other nodes. REQUIRES: nodes answers no calls yet,
// and the settler is not running.
func (s *Settler) UseNodes(nodes *remote.Nodes) {
	s.noteOnLeader = remote.New(nodes, "note appended text", func(
		_ context.Context, _ ident.ShardID, notes []notedOwner, _ func(struct{}) error,
	) error {
		for _, n := range notes {
			s.Note(n.Table, n.Owner)
		}
		return nil
	}).Within(quietTime)
	s.purgeOnLeader = remote.New(nodes, "purge full-text indexes", s.purgeHere)
}

// passOn sends notes to the leaders of their shards. The sweep makes up for notes that are lost.
func (s *Settler) passOn(ctx context.Context, notes map[ident.ShardID][]notedOwner) (failed error) {
	if s.noteOnLeader == nil {
		return nil
	}
	for shard, all := range notes {
		for some := range slices.Chunk(all, notesPerCall) {
			_, err := s.noteOnLeader.List(ctx, []ident.ShardID{shard}, some)
			if err == nil {
				continue
			}
			failed = cmp.Or(failed, fmt.Errorf("report appended text in shard %d: %w", shard, err))
			break
		}
	}
	return failed
}
