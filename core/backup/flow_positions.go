package backup

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// positionsMark is how a backup stores the flowrun.Positions of a shard, which is also the type to
// read it with. Its name is flowrun.PositionsName and the shard's number.
type positionsMark struct {
	Shards        int // how many the database had
	Seen          clock.Seq
	Flows, Topics map[int]clock.Seq
	Replays       map[int]int
	Backlogs      map[int]backlogMark
}

type backlogMark struct {
	Read   clock.Seq
	Owners map[flowrun.OwnerKey]clock.Seq
}

func markOf(p flowrun.Positions, shards int) positionsMark {
	mark := positionsMark{shards, p.Seen, p.Flows, p.Topics, p.Replays, nil}
	if p.Backlogs != nil {
		mark.Backlogs = make(map[int]backlogMark)
	}
	for id, b := range p.Backlogs {
		mark.Backlogs[id] = backlogMark(b)
	}
	return mark
}

// positions has the positions in all shards of the database that made a backup.
type positions struct {
	at     time.Time
	layout keyspace.Layout
	births map[ident.ShardID]clock.Seq
	shards map[ident.ShardID]flowrun.Positions
}

func newPositions(a *About, at time.Time) *positions {
	return &positions{at,
		keyspace.Layout{Initial: int(a.sharedShard()) - 1, Count: len(a.To) - 2},
		a.Births, make(map[ident.ShardID]flowrun.Positions)}
}

// shardOf returns the shard that had an owner's rows.
func (p *positions) shardOf(was *ddl.Table, owner ident.UserID) ident.ShardID {
	if owner != "" {
		return p.layout.Of(owner)
	}
	return was.ShardIn(p.layout, owner)
}

// origin returns the shard that made a change in the history of shard s.
func (p *positions) origin(s ident.ShardID, seq clock.Seq) ident.ShardID {
	for s > p.layout.Shared() && seq <= p.births[s] {
		s, _ = p.layout.Parent(s)
	}
	return s
}

// ofFlow returns the seq after which the changes of a shard may lack their runs.
func (p *positions) ofFlow(f *flowrun.Definition, s ident.ShardID) clock.Seq {
	at, behind := p.shards[s].Flows[f.ID]
	if !behind {
		at = p.shards[s].Seen
	}
	return p.rewound(f, s, at)
}

// precede reports whether a flow's position is before the change of one of its runs.
func (p *positions) precede(f *flowrun.Definition, r flowrun.ID) bool {
	return slices.ContainsFunc(withDescendants(p.layout, r.Shard), func(s ident.ShardID) bool {
		return p.origin(s, r.Seq) == r.Shard && p.ofFlow(f, s) < r.Seq
	})
}

// ofOwner is ofFlow for the changes of one owner.
func (p *positions) ofOwner(f *flowrun.Definition, s ident.ShardID, owner ident.UserID) clock.Seq {
	backlog, ok := p.shards[s].Backlogs[f.ID]
	if !ok {
		return p.ofFlow(f, s)
	}
	if at, lags := backlog.Owners[flowrun.KeyOf(owner)]; lags {
		backlog.Read = min(backlog.Read, at)
	}
	return p.rewound(f, s, backlog.Read)
}

// rewound adjusts a stored position for new versions and replays, as a shard's new leader does.
func (p *positions) rewound(f *flowrun.Definition, s ident.ShardID, at clock.Seq) clock.Seq {
	for _, from := range []clock.Seq{f.Begun, f.From} {
		if p.at.Sub(from.Time()) < flowrun.LateFlow {
			at = min(at, from)
		}
	}
	if f.Replay == 0 {
		return max(at, f.Begun)
	}
	if f.Replay > p.shards[s].Replays[f.ID] {
		at = min(at, f.Replayed)
	}
	return max(at, min(f.Begun, f.Replayed))
}

// surveyPositions sets t.followers, t.FlowPositions and the fields that depend on it.
func (t *taking) surveyPositions(base *About) (err error) {
	if !t.FlowRuns {
		return nil
	}
	t.FlowPositions = base == nil || base.FlowPositions
	if t.followers, err = t.findFollowers(); err != nil || !t.FlowPositions {
		return err
	}
	t.Births = make(map[ident.ShardID]clock.Seq)
	t.positions = newPositions(&t.About, t.At)
	for _, s := range t.view.Layout().All() {
		if s > t.sharedShard() {
			state, err := t.view.SplitState(s)
			if err != nil {
				return err
			}
			t.Births[s] = state.Born
		}
		if t.From == nil {
			var stored flowrun.Positions
			_, err := catalog.KeptCursors.On(s).Get(t.DB, t.view, flowrun.PositionsName, &stored)
			if err != nil {
				return err
			}
			t.positions.shards[s] = stored
		}
	}
	return nil
}

// pendingFrom returns the seq after which a flow or topic may need the changes of a table in a
// shard, or clock.MaxSeq if none follows the table.
func (t *taking) pendingFrom(def *ddl.Table, s ident.ShardID) (clock.Seq, error) {
	from := clock.MaxSeq
	if t.positions == nil {
		return from, nil
	}
	for _, f := range t.followers.byTable[def.FullName()] {
		if t.From != nil {
			return t.from(s), nil
		}
		from = min(from, f(t.positions, s))
	}
	return from, nil
}

// ofTopic returns the seq after which a topic may not have been fed the changes of a shard.
func (p *positions) ofTopic(t *topicdoc.Definition, s ident.ShardID) clock.Seq {
	at, behind := p.shards[s].Topics[t.ID]
	if !behind {
		at = p.shards[s].Seen
	}
	from := clock.MaxSeq
	for _, source := range t.Sources {
		from = min(from, p.rewound(&flowrun.Definition{Begun: source.Begun}, s, at))
	}
	return from
}

// addPositions adds the positions of a shard: in an increment, each version since the base.
func (f *changeFrame) addPositions(s ident.ShardID) (err error) {
	k, name := catalog.KeptCursors, flowrun.PositionsName+s.String()
	if f.From == nil {
		return f.addMark(name, 1, markOf(f.positions.shards[s], len(f.To)))
	}
	p, changed := f.parts[shardOf{k.Table().ID, s}]
	if !changed {
		return nil
	}
	changes := table.Table{Part: p}.Changes(f.ctx, f.view, "", f.taking.from(s))
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		if nameOf(string(changes.Entry().PK)) != flowrun.PositionsName {
			continue
		}
		var stored flowrun.Positions
		rec, err := changes.After()
		if err == nil {
			err = k.Decode(*rec, &stored)
		}
		if err == nil {
			err = f.addMark(name, rec.Seq, markOf(stored, len(f.To)))
		}
		if err != nil {
			return err
		}
	}
	return changes.Err()
}

// positions returns the positions at the restored moment, or nil if the backup has none.
func (c *chain) positions() (*positions, error) {
	if !c.last().FlowPositions {
		return nil, nil
	}
	p := newPositions(&c.last().About, c.as)
	return p, c.eachMark(func(name string, rec row.Record) error {
		number, ok := strings.CutPrefix(name, flowrun.PositionsName)
		if !ok {
			return nil
		}
		var stored struct {
			Shards int
			flowrun.Positions
		}
		n, err := strconv.Atoi(number)
		err = errors.Join(err, catalog.KeptRuns.Decode(rec, &stored))
		for _, s := range p.layout.All() { // a later split has copied them
			if ancestor(p.layout, s, ident.ShardID(stored.Shards-1)) == ident.ShardID(n) {
				p.shards[s] = stored.Positions
			}
		}
		return err
	})
}
