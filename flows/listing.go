package flows

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// How many runs of one shard are listed, and how much of a value that a step has returned.
const (
	mostShownOpen      = 10_000 // unfinished or failed
	mostShownCompleted = 1000
	mostShownOutput    = 4096
)

// Rows returns the rows that id may see in one of the system tables about flows. It is
// called by the engine.
func (s *Service) Rows(ctx context.Context, t system.Table, id session.Identity) (
	[][]value.Value, error,
) {
	visible := slices.DeleteFunc(s.list(), func(f *Flow) bool { return !sees(id, f) })
	if t == system.Flows {
		return s.flowRows(visible)
	}
	if t == system.UpgradeWarnings {
		return s.upgradeWarnings(ctx, visible), nil
	}
	if len(visible) == 0 {
		return nil, nil
	}
	q := question{Table: t, Viewer: viewerOf(id)}
	if !manages(id) {
		for _, f := range visible {
			q.Flows = append(q.Flows, f.ID)
		}
	}
	return s.runRows(ctx, q, id.ReadOnly)
}

func (s *Service) showRuns(ctx context.Context, c *statement.Call, n *ast.ShowFlowRuns) (
	*statement.Answer, error,
) {
	if n.Flow == "" {
		return c.RowsOf(ctx, system.FlowRuns, nil)
	}
	f, err := s.named(c, &n.FlowRef)
	if err != nil {
		return nil, err
	}
	t, err := s.Catalog.Snapshot().Table(system.Namespace, string(system.FlowRuns))
	if err == nil {
		err = c.Rights().CheckTable(t, "", false)
	}
	if err != nil {
		return nil, err
	}
	rows, err := s.runRows(ctx,
		question{Table: system.FlowRuns, Flows: []int{f.ID}, Viewer: viewerOf(c.ID)}, c.ID.ReadOnly)
	return &statement.Answer{Columns: statement.Columns(t), Rows: result.Given(rows)}, err
}

func (s *Service) flowRows(flows []*Flow) (rows [][]value.Value, err error) {
	shards := s.allShards()
	for _, f := range flows {
		message, stopped, err := s.obstacle(f)
		if err != nil {
			return nil, err
		}
		status := "active"
		switch {
		case stopped:
			status = "stopped"
		case f.Paused:
			status = "paused"
		}
		lag := 0
		for _, id := range shards {
			if t := s.streamIn(id, f.ID); t != nil {
				n, trouble := t.status()
				lag, message = lag+n, cmp.Or(message, trouble)
			}
		}
		var next time.Time
		if message, next, err = s.scheduleStatus(f, message, !stopped && !f.Paused); err != nil {
			return nil, err
		}
		rows = append(rows, []value.Value{result.Text(f.FullName()),
			value.NewInt(value.Int32, int64(f.Number)), result.Text(f.source()), result.Text(status),
			result.TextOrNull(message), value.NewBigInt(int64(lag)), result.Text(f.By),
			result.Time(f.Created), result.Text(f.Text), result.Time(next)})
	}
	return rows, nil
}

// obstacle returns why a flow has no runs in any shard, "" if nothing is in its way.
func (s *Service) obstacle(f *Flow) (message string, stopped bool, err error) {
	_, suspended, err := s.creatorOf(&f.Version)
	if message = cmp.Or(suspended, f.Stopped); message != "" || err != nil || f.Table.Name == "" {
		return message, message != "", err
	}
	if _, err := s.Catalog.Snapshot().Table(f.Table.Namespace, string(f.Table.Name)); err != nil {
		return unreadableSource(&f.Version), true, nil
	}
	return "", false, nil
}

// status returns how many runs have not ended, and why no further ones start, if that is so.
func (t *stream) status() (runs int, trouble string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	runs = t.used.runs + t.used.waiting
	switch {
	case errors.Is(t.trouble, errSuspended): // obstacle has the reason, while there is one
	case t.trouble != nil:
		trouble = fmt.Sprintf("temporarily blocked in shard %d: %v", t.id, t.trouble)
	default:
		trouble = t.lagMessage()
	}
	return runs, trouble
}

// runRows returns the rows of a system table about runs, the newest first.
func (s *Service) runRows(ctx context.Context, q question, readOnly bool) (
	rows [][]value.Value, err error,
) {
	answers, err := askAll[[]*run](ctx, s, q)
	all := slices.Concat(answers...)
	slices.SortFunc(all, func(a, b *run) int {
		return cmp.Or(cmp.Compare(b.Event.Seq, a.Event.Seq), cmp.Compare(a.ID, b.ID))
	})
	for _, r := range all {
		f := s.flow(r.Flow)
		if f == nil {
			continue
		}
		if r.of = f.version(r.Version); q.Viewer != "" {
			if ok, err := s.mayInspect(q.Viewer, r); err != nil {
				return nil, err
			} else if !ok {
				continue
			}
		}
		if readOnly {
			r.hideValues()
		}
		owner, step := result.TextOrNull(r.Event.Owner.Shown()), result.TextOrNull(r.stepName())
		attempts := value.NewInt(value.Int32, int64(r.Attempts))
		switch q.Table {
		case system.FlowRuns:
			if r.State == flowrun.Waiting && r.Next.Before(s.Now()) { // it looks again from time to time
				r.Next = time.Time{}
			}
			rows = append(rows, []value.Value{result.Text(r.ID), result.Text(r.Name),
				value.NewInt(value.Int32, int64(r.Version)), owner, result.Text(r.State), step, attempts,
				result.TextOrNull(r.Error), result.Time(r.Event.Time), result.Time(r.Next),
				result.Time(r.Ended)})
		case system.DeadLetters:
			rows = append(rows, []value.Value{result.Text(r.ID), result.Text(r.Name), owner, step,
				attempts, result.TextOrNull(r.Error), result.Time(r.Ended)})
		case system.FlowSteps:
			for _, d := range r.Steps {
				rows = append(rows, []value.Value{result.Text(r.ID), result.Text(d.Name),
					result.TextOrNull(strings.Join(d.Input, ", ")), shownJSON(r.Outputs[d.Name]),
					result.Time(d.At), value.NewBigInt(d.Took)})
			}
		}
	}
	return rows, err
}

// shown returns a copy of a run with what people are shown of it, with or without its steps.
func (r *run) shown(steps bool) *run {
	c := *r
	c.Event.New, c.Event.Old, c.Event.About, c.Steps, c.Outputs = nil, nil, nil, nil, nil
	if c.MapLoopRows(func(record) record { return nil }); !steps {
		return &c
	}
	c.Steps, c.Outputs = slices.Clone(r.Steps), make(map[string]record, len(r.Outputs))
	for name, out := range r.Outputs {
		c.Outputs[name] = out.Mapped(r.WithoutErased).Mapped(shownCell)
	}
	return &c
}

// held is shown for a run in memory. That it has ended or waits is not shown before it is durable.
func (r *run) held(steps bool) *run {
	c := r.shown(steps)
	if c.State.Ended() || c.State == flowrun.Waiting {
		c.State, c.Ended, c.Error = flowrun.Running, time.Time{}, ""
	}
	return c
}

var errEnough = errors.New("flows: listing limit reached")

// runsHere returns the runs that a question asks for, of a shard that this node leads.
func (s *Service) runsHere(ctx context.Context, shard ident.ShardID, q *question) ([]*run, error) {
	asked := func(flow int) bool {
		return s.flow(flow) != nil && (q.Flows == nil || slices.Contains(q.Flows, flow))
	}
	inMemory := s.inMemory(shard, asked, q.Table == system.FlowSteps)
	v := s.DB.View() // afterwards, so that it has the runs that have left memory
	defer v.Release()
	owners, err := currentOwners(v, shard)
	if err != nil {
		return nil, err
	}
	var all []*run
	held := make(map[string]bool) // memory has them as they are now
	add := func(r *run) error {
		if !owners.Has(r.Event.Owner) {
			return nil
		}
		gone, err := s.erased(&r.Event)
		if !gone && (q.Table != system.DeadLetters || r.State == flowrun.Failed) {
			all = append(all, r)
		}
		return err
	}
	for _, r := range inMemory {
		if held[r.ID] = true; len(all) == mostShownOpen {
			continue
		}
		if err := add(r); err != nil {
			return nil, err
		}
	}
	read := func(k *catalog.Kept, idAt, most int) error {
		err := k.On(shard).Between(s.DB, v, "0", ":", true, func(name string, _ clock.Seq,
			decode func(any) error,
		) error {
			if len(all) >= most {
				return errEnough
			}
			id := name[min(idAt, len(name)):]
			_, isPage := flowrun.RunOfPage(id)
			if flow := flowrun.FlowOf(id); !asked(flow) || held[id] || isPage {
				return ctx.Err()
			}
			var r run
			if err := decode(&r); err != nil {
				return err
			}
			return add(r.shown(q.Table == system.FlowSteps))
		})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}
	err = read(catalog.KeptOpenRuns, 0, mostShownOpen)
	if err == nil && q.Table != system.DeadLetters {
		err = read(catalog.KeptRuns, flowrun.FinalPrefixLen, len(all)+mostShownCompleted)
	}
	return all, err
}

// inMemory returns copies of the runs that the streams of a shard hold.
func (s *Service) inMemory(shard ident.ShardID, asked func(flow int) bool, steps bool) (
	all []*run,
) {
	for id := range s.defs.Load().all() {
		if t := s.streamIn(shard, id); t != nil && asked(id) {
			t.mu.Lock()
			for _, r := range t.runs {
				all = append(all, s.redacted(r).held(steps))
			}
			t.mu.Unlock()
		}
	}
	return all
}

// shownJSON returns a record as a JSON object of texts.
func shownJSON(r record) value.Value {
	if r == nil {
		return value.NullValue
	}
	plain := make(map[string]*string, len(r))
	for name, c := range r {
		plain[name] = c.Text
	}
	text, err := json.Marshal(plain)
	if err != nil {
		return value.NullValue
	}
	return value.NewString(value.JSON, string(text))
}

// shownCell shortens a value as system.flow_steps shows it.
func shownCell(c cell) cell { return c.Excerpt(mostShownOutput) }
