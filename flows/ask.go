package flows

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/session"
	tables "github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// question is what the leader of a shard is asked, which alone has the runs that are in memory.
// One of Table, Explain, Retry, RetryFlow and Cancel is set; see docs/format/flows.md.
type question struct {
	Table   system.Table `json:"table,omitempty"`   // whose runs are to be listed
	Flows   []int        `json:"flows,omitempty"`   // of which; none for all
	Explain string       `json:"explain,omitempty"` // the id of a run
	Retry   string       `json:"retry,omitempty"`
	Viewer  ident.UserID `json:"viewer,omitempty"` // who asks, unless it is a dba; see mayInspect

	RetryFlow int    `json:"retry_flow,omitempty"` // the id of a flow
	Current   bool   `json:"current,omitempty"`    // CURRENT VERSION
	Cancel    string `json:"cancel,omitempty"`     // the id of a run

	Round  *roundOrder `json:"round,omitempty"`  // in place of all the above
	Stored string      `json:"stored,omitempty"` // likewise; the id of a run that may have a document
	Load   bool        `json:"load,omitempty"`   // likewise; it reads the current definitions

	Decide *decisionRequest `json:"decide,omitempty"` // likewise
}

// Serve answers another node's request to list, explain, retry or cancel runs in a
// shard that this node leads. It is called by the engine.
func (s *Service) Serve(ctx context.Context, id ident.ShardID, args json.RawMessage,
	emit func(json.RawMessage) error,
) error {
	var q question
	if err := json.Unmarshal(args, &q); err != nil {
		return fault.Wrap(fault.MalformedRequest, err, "decode flow request")
	}
	if err := s.checkViewer(id, &q); err != nil {
		return err
	}
	var answer any
	var err error
	switch {
	case q.Round != nil:
		answer, err = s.roundHere(ctx, id, q.Round)
	case q.Decide != nil:
		answer, err = s.decideHere(ctx, id, q.Decide)
	case q.Load:
		err = cmp.Or(s.Log.Barrier(ctx, ident.SystemShard), s.load())
	case q.Stored != "":
		var r *run
		r, err = s.readRun(id, q.Stored)
		answer = r != nil
	case q.Explain != "":
		answer, err = s.explainHere(id, q.Explain)
	case q.Retry != "":
		answer, err = s.retryHere(ctx, id, &q)
	case q.RetryFlow != 0:
		answer, err = s.retryAllHere(ctx, id, &q)
	case q.Cancel != "":
		answer, err = s.cancelHere(ctx, id, q.Cancel)
	default:
		answer, err = s.runsHere(ctx, id, &q)
	}
	if err != nil {
		return err
	}
	text, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return emit(text)
}

// ask returns the answers of the leaders of shards.
func ask[A any](ctx context.Context, s *Service, shards []ident.ShardID, q question) ([]A, error) {
	args, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	texts, err := s.AskFlows(ctx, shards, args)
	if err != nil {
		return nil, err
	}
	answers := make([]A, len(shards))
	for i, id := range shards {
		for _, text := range texts[id] {
			if err := json.Unmarshal(text, &answers[i]); err != nil {
				return nil, fault.Wrap(fault.Internal, err, "decode flow response")
			}
		}
	}
	return answers, nil
}

// askAll is ask for all shards. It returns store.ErrMoved if one was split meanwhile.
func askAll[A any](ctx context.Context, s *Service, q question) ([]A, error) {
	layout := s.DB.Layout()
	answers, err := ask[A](ctx, s, layout.All(), q)
	if err != nil {
		return nil, err
	}
	return answers, tables.CheckLayout(ctx, s.DB, s.Log, layout)
}

// askAbout returns the line with which the leader of a run's shard answers, if somebody may see
// the run.
func (s *Service) askAbout(ctx context.Context, by session.Identity, run string, q question) (
	string, error,
) {
	id, ok := flowrun.ParseID(run)
	if !ok || id.Shard > s.DB.Layout().Last() {
		return "", fault.New(fault.InvalidParameter,
			"%.60q is not a valid run id; see SHOW FLOW RUNS",
			run)
	}
	if f := s.flow(id.Flow); f == nil || !sees(by, f) {
		return "", errNoRun(run)
	}
	q.Viewer = viewerOf(by)
	return s.askRunShard(ctx, id.Shard, q, errNoRun(run))
}

// askRunShard asks the shard in a run's id and then its descendants, until one has the run.
func (s *Service) askRunShard(ctx context.Context, shard ident.ShardID, q question, notFound error,
) (string, error) {
	layout := s.DB.Layout()
	for _, id := range withDescendants(layout, shard) {
		lines, err := ask[string](ctx, s, []ident.ShardID{id}, q)
		if err == nil {
			return lines[0], nil
		}
		if !fault.Is(err, fault.NotFound) {
			return "", err
		}
	}
	return "", cmp.Or(tables.CheckLayout(ctx, s.DB, s.Log, layout), notFound)
}

func errNoRun(id string) error {
	return fault.New(fault.NotFound,
		"run %.60q does not exist or has been removed; see SHOW FLOW RUNS", id)
}

// readRun reads the document of a run, nil for none.
func (s *Service) readRun(shard ident.ShardID, id string) (r *run, err error) {
	if _, isPage := flowrun.RunOfPage(id); isPage {
		return nil, nil
	}
	v := s.DB.View()
	defer v.Release()
	r = new(run)
	if r.kept, err = catalog.KeptOpenRuns.On(shard).Get(s.DB, v, id, r); err != nil || r.kept > 0 {
		return r, err
	}
	parsed, _ := flowrun.ParseID(id)
	found, err := catalog.KeptRuns.On(shard).Get(s.DB, v, flowrun.FinalName(parsed.Seq, id), r)
	if err != nil || found == 0 {
		return nil, err
	}
	return r, nil
}

// one returns a run of a shard that this node leads, and its flow.
func (s *Service) one(shard ident.ShardID, id string) (r *run, f *Flow, err error) {
	flow := flowrun.FlowOf(id)
	if f = s.flow(flow); f == nil {
		return nil, nil, errNoRun(id)
	}
	if t := s.streamIn(shard, flow); t != nil {
		t.mu.Lock()
		if now := t.runs[id]; now != nil {
			r = s.redacted(now).held(false)
		}
		t.mu.Unlock()
	}
	if r == nil {
		if r, err = s.readRun(shard, id); err != nil {
			return nil, nil, err
		}
	}
	v := s.DB.View()
	owners, err := v.Owners(shard)
	if v.Release(); err != nil {
		return nil, nil, err
	}
	if r == nil || !owners.Has(r.Event.Owner) {
		return nil, nil, cmp.Or(owners.Check(), errNoRun(id))
	}
	gone, err := s.erased(&r.Event)
	if gone {
		err = errNoRun(id)
	}
	r.of = f.version(r.Version)
	return r, f, err
}
