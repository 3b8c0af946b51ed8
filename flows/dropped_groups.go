package flows

import (
	"time"

	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// The runs of a dropped group are treated like those of an erased user: they execute no further
// step, and are neither listed nor stored again. Otherwise they would write the dropped group's
// data into a new group with the same id.

// ofDroppedGroup reports whether an event belongs to a group that was dropped since.
func (s *Service) ofDroppedGroup(e *event) (bool, error) {
	id, ofGroup := e.Owner.Group()
	if !ofGroup || !s.Log.Holds(s.DB.Layout().Of(e.Owner)) {
		return false, nil
	}
	v := s.DB.View()
	defer v.Release()
	exists, err := group.Reader{DB: s.DB}.ExistsSince(v, id, max(e.Seq, e.Adopted))
	return !exists && err == nil, err
}

var errGroupDropped = errStuck("the run's group was dropped")

// isAbandoned reports whether a stored run belongs to a dropped group, and would not remove itself
// soon.
func (s *Service) isAbandoned(r *run) (bool, error) {
	if r.State != flowrun.Failed && (r.State != flowrun.Waiting || r.Next.Sub(s.Now()) < time.Minute) {
		return false, nil
	}
	return s.ofDroppedGroup(&r.Event)
}
