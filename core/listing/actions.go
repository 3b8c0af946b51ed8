package listing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// mostActions is how many rows system.actions has.
const mostActions = 1000

// happened is an action with the id of what it tells of.
type happened struct {
	action.Action
	id string
}

// actions are the rows of system.actions.
func (r *Rows) actions(ctx context.Context) (rows [][]value.Value, err error) {
	var all []happened
	jobs, err := r.Jobs.List()
	if err != nil {
		return nil, err
	}
	for i := range jobs {
		shown := bulk.ShownTo(r.by.ID, jobs[i])
		a, ok := action.OfJob(&shown)
		if ok && access.SeesJob(r.by.ID, jobs[i].Owner) {
			all = append(all, happened{a, string(jobs[i].ID)})
		}
	}
	if f := r.Flows(); f != nil {
		runs, err := f.Rows(ctx, system.FlowRuns, r.by.ID)
		if err != nil {
			return nil, err
		}
		const id, flow, status, ended = 0, 1, 4, 10 // columns of system.flow_runs
		for _, run := range runs {
			if run[ended].IsNull() {
				continue
			}
			all = append(all, happened{action.Action{
				Time: time.UnixMicro(run[ended].Int()).UTC(), Name: action.Flow, Object: run[flow].Str(),
				Outcome: run[status].Str(), Detail: run[id].Str(),
			}, run[id].Str()})
		}
	}
	if flows.MaySee(r.by.ID) {
		if all, err = r.befallen(all); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(all, func(a, b happened) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.id, a.id))
	})
	for _, a := range all[:min(len(all), mostActions)] {
		rows = append(rows, []value.Value{result.Text(a.id), result.Time(a.Time), result.Text(a.Name),
			result.TextOrNull(a.Object), result.Text(a.Outcome), result.TextOrNull(a.Detail)})
	}
	return rows, nil
}

// befallen adds what nobody has asked for: logins that fail, alarms, changes of nodes.
func (r *Rows) befallen(all []happened) ([]happened, error) {
	logins, err := r.Audit.Logins()
	if err != nil {
		return nil, err
	}
	for i := range logins {
		if a, ok := action.OfLogin(&logins[i]); ok {
			all = append(all, happened{a, logins[i].ID})
		}
	}
	noted, err := r.Actions.Newest(mostActions)
	for _, a := range noted {
		all = append(all, happened{a, a.Time.Format(time.RFC3339Nano) + " " + a.Object})
	}
	return all, err
}
