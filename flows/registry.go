package flows

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// flow returns a flow as it is defined now, nil for one that was dropped.
func (s *Service) flow(id int) *Flow { return s.defs.Load().flow(id) }

// list returns the flows in the order of their numbers.
func (s *Service) list() []*Flow { return s.defs.Load().byID.Values() }

// read returns the stored definition of a name, nil for none.
func (s *Service) read(name string) (*Flow, error) {
	v := s.DB.View()
	defer v.Release()
	return s.readIn(v, name)
}

// readIn is read in a given view.
func (s *Service) readIn(v *store.View, name string) (f *Flow, err error) {
	f = new(Flow)
	if f.stored, err = catalog.KeptFlows.Get(s.DB, v, name, f); err != nil || f.stored == 0 {
		return nil, err
	}
	return f, nil
}

// change runs do while no other definition changes on this node.
func (s *Service) change(ctx context.Context, do func() error) error {
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// save stores a definition, unless somebody else has changed it since it was read.
func (s *Service) save(ctx context.Context, f *Flow, also ...writeset.Write) error {
	if err := s.checkDefinitionSize(f); err != nil {
		return err
	}
	if err := s.Put(ctx, catalog.KeptFlows, f.FullName(), f, f.stored, also...); err != nil {
		return err
	}
	return s.load()
}

// latest returns a flow with every change that was answered on any node, or is under way on this
// one; nil for one that was dropped. Whoever has read events asks for it afterwards, so that an
// event gets the same version each time it is read.
func (s *Service) latest(ctx context.Context, id int) (*Flow, error) {
	if err := s.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return nil, err
	}
	if err := s.change(ctx, func() error { return nil }); err != nil {
		return nil, err
	}
	f := s.flow(id)
	if f == nil {
		return nil, nil
	}
	v := s.DB.View()
	seq, err := catalog.KeptFlows.Seq(s.DB, v, f.FullName())
	v.Release()
	if err == nil && seq != f.stored {
		err = s.load()
	}
	return s.flow(id), err
}

// nextID returns a number that no flow has had, and the write that takes it. It is ahead of the
// seconds that have passed, so that the flows of a backup fit in beside those of another server.
func (s *Service) nextID() (int, writeset.Write, error) {
	var id int
	seq, err := s.Get(catalog.KeptCursors, flowrun.LastFlowName, &id)
	if err != nil {
		return 0, writeset.Write{}, err
	}
	highest, _, _ := s.defs.Load().byID.Max()
	id = max(id, highest, int(s.Clock.Now().Time().Unix()-clock.Epoch.Unix())) + 1
	w, err := catalog.KeptCursors.Put(flowrun.LastFlowName, id, seq)
	return id, w, err
}
