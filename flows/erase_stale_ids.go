package flows

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/flows/internal/literals"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// A value may name a user who has been dropped or erased since it was read. In a loop the rest of
// that round is skipped, so that one user can't hold up the others. Elsewhere an erased user makes
// the run a dead letter, and a dropped one is refused by the statement itself.

// skippedColumn counts the skipped rounds in the result of a FOR EACH step.
const skippedColumn = "skipped"

// errSkipRound ends the current round of the innermost loop.
var errSkipRound = errStuck("skipped with the rest of its round: the user was dropped or erased")

// checkNamedUsers fails if a value in a statement names a user who is gone.
func (s *Service) checkNamedUsers(r *run, text string) error {
	if !literals.BeginsWith(text, "EXECUTE") && !literals.BeginsWith(text, "ALTER") &&
		!literals.BeginsWith(text, "CREATE") && !literals.BeginsWith(text, "COPY") {
		return nil
	}
	p, params, err := s.bind(r, text)
	if err != nil {
		return err
	}
	for param := range plan.Summarize(p.SQL).Params() {
		i := param.Number - 1
		if !param.NamesUser || i < 0 || i >= len(params) || params[i].IsNull() || params[i].Text() == "" {
			continue // the statement reports a missing user
		}
		ref := p.References[i]
		ofEvent := ref.Of != eachRow && ref.Of != stepRow
		dropped, erased, err := s.userGone(r, ident.UserID(params[i].Text()), ofEvent)
		switch {
		case err != nil:
			return err
		case (dropped || erased) && !ofEvent && len(r.Loops) > 0:
			return errSkipRound
		case erased:
			return errStuck(strings.ToUpper(ref.Of) + "." + strings.Join(ref.Path, ".") +
				" names a user who was erased or removed for good; cancel the run")
		}
	}
	return nil
}

// userGone reports what has become of a user. An erasure leaves the texts that are not known to be
// ids in a run, and such an id may belong to a new account by now.
func (s *Service) userGone(r *run, user ident.UserID, ofEvent bool) (
	dropped, erased bool, err error,
) {
	u, _, err := s.Accounts.Account(user)
	if err != nil {
		return false, false, err
	}
	if slices.Contains(r.Erased, user) || u == nil && flowrun.IsAlias(user) {
		return false, true, nil
	}
	by, err := s.authorize(r)
	if err != nil {
		return false, false, err
	}
	refused, err := s.actFor(by, user)
	if err != nil || fault.Is(refused, fault.PermissionDenied) { // the creator must not learn more
		return false, false, err
	}
	if ofEvent {
		erased, err = s.erased(&event{Owner: user, Seq: r.Event.Seq})
	}
	return refused != nil, erased, err
}

// skipRound finishes a run's next step without a result, and moves the run to the last step of its
// innermost loop, from which it advances as usual.
func (t *stream) skipRound(r *run) error {
	head := r.Loops[len(r.Loops)-1].Step
	loop := &r.of.Steps[head]
	skipped, err := r.Outputs[loop.Name][skippedColumn].Value()
	if err == nil {
		err = t.done(r, r.step().Name, record{}, remark(string(errSkipRound)), t.Now())
	}
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	out := record{}
	maps.Copy(out, r.Outputs[loop.Name])
	out[skippedColumn] = flowrun.CellOf(value.NewBigInt(skipped.Int() + 1))
	r.Outputs[loop.Name], r.Step = out, head+loop.Loop.Steps
	if r.Move != nil {
		rest := *r.Move
		rest.Finished = slices.DeleteFunc(slices.Clone(rest.Finished),
			func(i int) bool { return i > head && i <= r.Step })
		r.Move = &rest
	}
	return nil
}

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
