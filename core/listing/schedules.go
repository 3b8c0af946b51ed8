package listing

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// tellSchedules is what a node tells others of its schedule.
func (t *Tables) tellSchedules(
	_ context.Context, _ ident.ShardID, _ struct{}, emit func(schedule.State) error,
) error {
	for _, s := range t.Schedule.List() {
		if err := emit(s); err != nil {
			return err
		}
	}
	return nil
}

// scheduled is work of the schedule, and the node that tells of it; 0 while none leads.
type scheduled struct {
	schedule.State
	node ident.NodeID
}

// scheduled returns the schedule: what the leader of the system tables does as that tells, and the
// rest as this node does it.
func (r *Rows) scheduled(ctx context.Context) (list []scheduled, err error) {
	own := r.Log.Node()
	leaders := make(map[string]schedule.State)
	leader, _ := r.Log.Leader(ident.SystemShard)
	if leader != own && leader != 0 {
		told, err := r.schedules.On(ctx, leader, struct{}{})
		if err != nil {
			return nil, err
		}
		for _, s := range told {
			leaders[s.Name] = s
		}
	}
	for _, s := range r.Schedule.List() {
		node := own
		if s.Place == schedule.SystemLeader {
			node = leader
			if there, ok := leaders[s.Name]; ok {
				s = there
			}
		}
		list = append(list, scheduled{s, node})
	}
	return list, nil
}

// scheduleRows are the rows of system.schedules.
func (r *Rows) scheduleRows(ctx context.Context) (rows [][]value.Value, err error) {
	all, err := r.scheduled(ctx)
	for _, s := range all {
		node := value.NullValue
		if s.node != 0 {
			node = result.Int(int(s.node))
		}
		rows = append(rows, []value.Value{
			result.Text(s.Name), result.Text(s.Schedule), result.TextOrNull(s.Zone),
			result.Text(s.Place), node, result.Time(s.Last), result.Time(s.Next),
			result.TextOrNull(s.Error),
		})
	}
	return rows, err
}

// flowRows are the rows of system.flows: those of people, and for who may change it the server's
// own maintenance.
func (r *Rows) flowRows(ctx context.Context) (rows [][]value.Value, err error) {
	if f := r.Flows(); f != nil {
		if rows, err = f.Rows(ctx, system.Flows, r.by.ID); err != nil {
			return nil, err
		}
	}
	if !flows.MaySee(r.by.ID) {
		return rows, nil
	}
	all, err := r.scheduled(ctx)
	for _, s := range all {
		if s.Flow == "" {
			continue
		}
		source := "schedule " + s.Schedule
		if s.Zone != "" && s.Zone != time.UTC.String() {
			source += " " + s.Zone
		}
		status := "active"
		if s.Paused {
			status, s.Next = "paused", time.Time{}
		}
		rows = append(rows, []value.Value{
			result.Text(system.Namespace + "." + s.Flow), value.NewInt(value.Int32, 1),
			result.Text(source), result.Text(status),
			result.TextOrNull(s.Error), value.NewBigInt(0), value.NullValue, value.NullValue,
			result.Text(s.Name), result.Time(s.Next),
		})
	}
	return rows, err
}
