package backup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// adoption returns when the group that has the id of a run's group on this server was created, if
// that was after the run's event, or else 0. That group gets the rows, but flows would discard runs
// that are older than it. A run whose group was already dropped in the backup stays as it is.
func (s *runSet) adoption(ctx context.Context, e *flowrun.Event) (clock.Seq, error) {
	owner := e.Owner
	if start, ok := s.oldGroups[owner]; !ok || max(e.Seq, e.Adopted) < start {
		return 0, nil
	}
	if _, known := s.newGroups[owner]; !known {
		v, err := s.openView(ctx, s.DB.Layout().Of(owner))
		if err != nil {
			return 0, err
		}
		defer v.Release()
		id, _ := owner.Group()
		switch g, err := (group.Reader{DB: s.DB}).Find(v, id); {
		case err != nil:
			return 0, err
		case g == nil:
			s.newGroups[owner], s.missingGroups = 0, append(s.missingGroups, string(id))
		default:
			s.newGroups[owner] = g.Begun
		}
	}
	if s.newGroups[owner] <= e.Seq {
		return 0, nil
	}
	return s.newGroups[owner], nil
}

// groupStarts returns the seq at which each group of the backup was created, by owner.
func (c *chain) groupStarts() (map[ident.UserID]clock.Seq, error) {
	docs, err := decodeDocs[group.Group](c, catalog.KeptGroups, hasOwner)
	starts := make(map[ident.UserID]clock.Seq)
	for _, d := range docs {
		if d.value.Dropped == nil {
			starts[d.owner] = min(d.value.Begun, d.seq) // as in group.Reader.ExistsSince
		}
	}
	return starts, err
}
