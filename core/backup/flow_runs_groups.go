package backup

import (
	"context"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// adoptGroupRuns gives the runs of each group to the group that has its id on this server, which
// also gets its rows. Otherwise flows would discard the runs that are older than that group. Runs
// whose group was already dropped in the backup stay as they are.
func (s *runSet) adoptGroupRuns(ctx context.Context) error {
	begun, err := s.groupStarts()
	if err != nil {
		return err
	}
	v, err := s.openView(ctx, s.allShards()...)
	if err != nil {
		return err
	}
	defer v.Release()
	s.adopted = make(map[*storedRun]clock.Seq)
	missing := make(map[string]bool)
	for _, r := range s.runs {
		id, _ := r.Event.Owner.Group()
		if start, ok := begun[r.Event.Owner]; !ok || max(r.Event.Seq, r.Event.Adopted) < start {
			continue
		}
		switch g, err := (group.Reader{DB: s.DB}).Find(v, id); {
		case err != nil:
			return err
		case g == nil:
			missing[string(id)] = true
		case g.Begun > r.Event.Seq:
			s.adopted[r] = g.Begun
		}
	}
	s.noteNames("warning: the runs of these groups are discarded, because the groups don't exist (to "+
		"keep them, create the groups and restore again)", slices.Collect(maps.Keys(missing)))
	return nil
}

// groupStarts returns the seq at which each group of the backup was created, by owner.
func (c *chain) groupStarts() (map[ident.UserID]clock.Seq, error) {
	docs, err := c.docs(catalog.KeptGroups)
	if err != nil {
		return nil, err
	}
	starts := make(map[ident.UserID]clock.Seq)
	for key, rec := range docs {
		if key.owner == "" {
			continue
		}
		var g group.Group
		if err := catalog.KeptGroups.Decode(rec, &g); err != nil {
			return nil, err
		}
		if g.Dropped == nil {
			starts[key.owner] = min(g.Begun, rec.Seq) // as in group.Reader.ExistsSince
		}
	}
	return starts, nil
}
