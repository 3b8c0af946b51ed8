package apply

import (
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// place stages a command.Place, which copies raw keys into a table, as a
// restore does. It checks no preconditions and writes no history.
func (s *shard) place(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	p := c.Place
	if p.Table == 0 {
		return s.restoreRequests(b, v, c)
	}
	t := s.tables[p.Table]
	if t == nil || t.fence.Dropped {
		return staleSchema, nil
	}
	out := Outcome{Seq: s.nextSeq(c)}
	s.last, s.dirty = out.Seq, true
	part := t.table.Part
	b.Grow(len(p.Gone) + len(p.Pairs))
	for _, key := range p.Gone {
		b.Delete(part, key)
	}
	for i := range p.Pairs {
		b.Put(part, p.Pairs[i].Key, p.Pairs[i].Value)
	}
	t.delta += int(p.Rows)
	s.touched[t] = struct{}{}
	return out, t.table.AddCold(v, b, int(p.Cold))
}
