package flows

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// NeedsPayer reports whether a change of a table may lead a flow to call a model at the writer's
// cost. Any flow may, through procedures and other flows. The engine calls this for each write.
func (s *Service) NeedsPayer(t *ddl.Table) bool {
	if defs := s.defs.Load(); defs != nil && defs.byID.Len() > 0 {
		for range defs.following(source{table: t.FullName()}) {
			return s.mayHaveModels()
		}
	}
	return false
}

// modelCheck is the result of mayHaveModels after a number of changes of the system shard.
type modelCheck struct {
	changes uint64
	found   bool
}

// mayHaveModels returns false if no model is defined, so that payers need not be recorded.
func (s *Service) mayHaveModels() bool {
	changes := s.Log.Changes(ident.SystemShard)
	if known := s.modelCheck.Load(); known != nil && known.changes == changes {
		return known.found
	}
	v := s.DB.View()
	defer v.Release()
	found := false
	if catalog.KeptModels.Each(s.DB, v, func(func(any) error) error {
		found = true
		return nil
	}) != nil {
		return true // a call of the model reports the error
	}
	s.modelCheck.Store(&modelCheck{changes, found})
	return found
}

// notePayer stores who caused the change of a new run. A replay is not that user's doing.
func (p *events) notePayer(r *run) error {
	t := p.stream
	switch {
	case p.flow.replays(r.Event.Seq):
		return nil
	case p.restored != nil:
		r.setPayer(p.restored.payer)
		return nil
	case !t.mayHaveModels():
		return nil
	}
	part, err := t.Feed.Machine.Partition(t.id)
	if err != nil {
		return err
	}
	recorded, err := commit.PayerAt(p.view, part, r.Event.Seq)
	if err != nil {
		return err
	}
	payer := cmp.Or(recorded, r.Event.CausedBy)
	erased, err := t.erased(&event{Owner: payer, Seq: r.Event.Seq})
	if erased {
		payer = principal.Visitor
	}
	r.setPayer(payer)
	return err
}

func (r *run) setPayer(user ident.UserID) {
	if user != "" && user != commit.NoPayer {
		r.SetUser(flowrun.PayerOutput, user)
	}
}

// payer returns Identity.Payer for a run of the flow that by has created. Users pay for their own
// flows, or they could spend the budget of anyone who writes to their rows. Users who are gone
// share the visitors' budget, so that deleting an account doesn't lift its limit.
func (s *Service) payer(r *run, by *ddl.User) (ident.UserID, error) {
	user := r.PayerID()
	if user == "" || by.Role == ident.RoleUser {
		return "", nil
	}
	return s.presentPayer(r, user)
}

// presentPayer returns who pays now for what a user has caused.
func (s *Service) presentPayer(r *run, user ident.UserID) (ident.UserID, error) {
	u, _, err := s.Accounts.Account(user)
	switch {
	case err != nil:
		return "", err
	case u == nil && flowrun.IsAlias(user), u != nil && (u.Deleted != nil || r.Event.Seq <= u.Reused):
		return principal.Visitor, nil
	case u != nil && u.Role != ident.RoleUser:
		return "", nil
	}
	return user, nil
}

// wouldBlockOthers reports whether err refuses a model call to a payer who is not the run's owner.
// Retries would hold up the runs that other users have caused for that owner.
func (r *run) wouldBlockOthers(err error) bool {
	payer := r.PayerID()
	return detail.ReasonOf(err) == detail.ModelCallLimit && payer != "" && payer != r.Event.Owner
}
