package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A change is pending if it is after a flow's position, and its run is neither stored nor ended.
// After a crash, the flow would read it again. A restore stores a queued run for it instead, with
// the id that the old server gave it, and then treats that like the runs in the backup. See
// docs/adr/0120-restored-flows.md.

// runBuilder is the result of RunBuilder in the module flows.
type runBuilder = func(c *feed.Change, s ident.ShardID, depth int, writer, payer ident.UserID) (
	json.RawMessage, error)

// pendingFlow is a restored flow that follows changes. Its ID is the old one.
type pendingFlow struct {
	flowrun.Definition
	build runBuilder
}

const heldError = "the change was pending at the restored moment, and its run may have been " +
	"executed since; use RETRY FLOW to execute such runs, or REPLAY FLOW ... FROM 'now' to " +
	"discard them"

// findPendingFlows sets s.following, and names the flows whose pending events are lost.
func (s *runSet) findPendingFlows(ctx context.Context) error {
	var service any
	if s.Owners.Flows != nil {
		var err error
		if service, err = s.Owners.Flows(ctx); err != nil {
			return err
		}
	}
	module, ok := service.(interface {
		RunBuilder(context.Context, json.RawMessage) (runBuilder, error)
	})
	if !ok || s.oldPositions == nil {
		s.notef("changes whose runs were not stored yet get none, because the full backup was made " +
			"before release 0.5 or CLUSTER UPGRADE, or this program lacks the flows module")
		return nil
	}
	var lost []string
	for id, flow := range s.byOldID {
		f := &pendingFlow{Definition: flow.Value}
		text, err := json.Marshal(flow)
		if err == nil {
			f.build, err = module.RunBuilder(ctx, text)
		}
		if err != nil {
			return err
		}
		if f.ID = id; s.lacksEvents(&f.Definition) {
			lost = append(lost, f.FullName())
		}
		if !f.IsStopped() && len(flowTables(&f.Definition)) > 0 {
			s.following[id] = f
		}
	}
	s.noteNames("warning: these flows may have had pending events that are not restored", lost)
	return nil
}

// lacksEvents reports whether a flow may have had pending events that the restore can't read.
func (s *runSet) lacksEvents(f *flowrun.Definition) bool {
	if f.Action != "" {
		return actionTables[f.Action] == nil || s.links[0].Namespace != ""
	}
	was := s.tables[f.TableName()]
	if was == nil || was.Kind == ddl.StreamTable || f.IsStopped() {
		return f.Table.Name != ""
	}
	return slices.ContainsFunc(was.ShardsIn(s.oldPositions.layout), func(in ident.ShardID) bool {
		_, behind := s.oldPositions.shards[in].Flows[f.ID]
		return behind && s.oldPositions.ofFlow(f, in) < s.filled.historyFrom(was)
	})
}

// mayBePending reports whether the change of a run is after its flow's position.
func (s *runSet) mayBePending(id string) bool {
	r, _ := flowrun.ParseID(id)
	f := s.following[r.Flow]
	return f != nil && s.oldPositions.precede(&f.Definition, r)
}

// readEnded notes the ended runs and the origins of the changes after the positions.
func (s *runSet) readEnded() error {
	if len(s.following) == 0 {
		return nil
	}
	p, oldest := s.oldPositions, make(map[ident.ShardID]clock.Seq)
	for _, in := range p.layout.All() {
		oldest[in] = clock.MaxSeq
		for _, child := range withDescendants(p.layout, in) {
			for _, f := range s.following {
				oldest[in] = min(oldest[in], p.ofFlow(&f.Definition, child))
			}
		}
	}
	err := s.eachMark(func(name string, rec row.Record) (err error) {
		if name == originMark {
			o := changeOrigin{last: rec.Seq}
			if err = catalog.KeptRuns.Decode(rec, &o); rec.Seq > oldest[o.Shard] {
				s.origins = append(s.origins, o)
			}
		} else if id, ok := endedRun(name); ok && s.mayBePending(id) {
			s.ended[strings.Clone(id)] = true
		}
		return err
	})
	slices.SortFunc(s.origins, changeOrigin.compare)
	return err
}

func (o changeOrigin) compare(other changeOrigin) int {
	return cmp.Or(cmp.Compare(o.Shard, other.Shard), cmp.Compare(o.last, other.last))
}

// originOf returns the origin of a change that was made in a shard.
func originOf(sorted []changeOrigin, in ident.ShardID, seq clock.Seq) changeOrigin {
	unknown := changeOrigin{Shard: in, last: seq}
	i, _ := slices.BinarySearchFunc(sorted, unknown, changeOrigin.compare)
	if i == len(sorted) || sorted[i].Shard != in ||
		seq <= sorted[i].last-clock.Seq(sorted[i].Changes) {
		return unknown
	}
	return sorted[i]
}

// hides reports whether a change only moved a row to the key with its author's alias. As in package
// feed, an update to an alias loses the old id.
func (o changeOrigin) hides(c *feed.Change) bool {
	if o.Depth != commit.AliasDepth {
		return false
	}
	c.Old = c.New
	return c.Op != row.Update
}

// queuePending stores the runs of the pending changes.
func (s *runSet) queuePending(ctx context.Context) error {
	if len(s.following) == 0 {
		return nil
	}
	p, byTable := s.oldPositions, make(map[string][]*pendingFlow)
	for _, f := range s.following {
		for _, name := range flowTables(&f.Definition) {
			byTable[name] = append(byTable[name], f)
		}
	}
	after := func(was *ddl.Table, owner ident.UserID) clock.Seq {
		from := clock.MaxSeq
		for _, f := range byTable[was.FullName()] {
			from = min(from, p.ofOwner(&f.Definition, p.shardOf(was, owner), owner))
		}
		return from
	}
	queue := func(was *ddl.Table, c *feed.Change) error {
		for _, f := range byTable[was.FullName()] {
			r, err := s.pendingRun(f, c, p.shardOf(was, c.Owner))
			if r != nil {
				err = s.put(ctx, r, r)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := s.filled.eachPending(after, queue); err != nil {
		return err
	}
	return s.eachMark(func(name string, rec row.Record) error {
		k := catalog.KeptByName(ident.TableName(strings.TrimPrefix(name, actionPrefix)))
		if k == nil {
			return nil
		}
		var c feed.Change
		if err := catalog.KeptRuns.Decode(rec, &c); err != nil {
			return err
		}
		if c.Table = k.Table(); s.gone.at(c.Seq)(ident.UserID(nameOf(string(c.PK)))) {
			return nil
		}
		return queue(c.Table, &c)
	})
}

func (s *runSet) notePending() {
	text := "%d pending changes resume in these flows"
	if !s.Until.IsZero() {
		text = "%d pending changes wait as dead letters, so run RETRY FLOW to release them, or " +
			"REPLAY FLOW ... FROM 'now' to discard them"
	}
	s.noteNames(fmt.Sprintf(text, s.pending), slices.Collect(maps.Keys(s.pendingIn)))
}

// pendingRun returns the run of a change in a shard, or nil if it needs none.
func (s *runSet) pendingRun(f *pendingFlow, c *feed.Change, in ident.ShardID) (*storedRun, error) {
	o := originOf(s.origins, s.oldPositions.origin(in, c.Seq), c.Seq)
	if c.Seq <= s.oldPositions.ofOwner(&f.Definition, in, c.Owner) {
		return nil, nil
	}
	if o.hides(c) {
		return nil, nil
	}
	text, err := f.build(c, o.Shard, o.Depth, o.Writer, o.Payer)
	if text == nil || err != nil {
		return nil, err
	}
	r := &storedRun{seq: c.Seq}
	if err := json.Unmarshal(text, &r.doc); err != nil {
		return nil, err
	}
	run := &r.doc.Value
	id, _ := flowrun.ParseID(run.ID)
	id.Flow = f.ID
	run.ID, run.Flow, run.Restored = id.String(), f.ID, &flowrun.Restored{Pending: true}
	if s.ended[run.ID] || s.runs[run.ID] != nil || !s.admit(r) {
		return nil, nil
	}
	return r, nil
}
