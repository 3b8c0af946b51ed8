package topics

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// A shard sends the changes of a source in order, so one seq, a mark, tells a partition which of
// them it has. After a split, two shards send what one did, each at its own pace, and both repeat
// some of it. The old leader's last parcel may even arrive after theirs.
//
// So a mark belongs to a fixed set of owners: those that a shard has at a level, which is a number
// of doublings. Invariants:
//
//   - The partition has all messages of the set up to the mark. A sender raises only the marks of
//     its own level, all of whose owners it has read.
//   - Each message has raised a mark. So it is a duplicate if and only if the mark of its owner at
//     some level has reached its seq.
//
// Letting the new shard begin at its parent's mark was rejected: the parent goes on raising it, and
// a late parcel would not be compared with what the new shard has sent.

// takenDoc is a stored mark. It is next to the endDoc.
type takenDoc struct {
	Seq clock.Seq `json:"seq"`
}

type mark struct {
	takenDoc
	stored clock.Seq // of its row
	raised bool
}

// marks has the marks that one command of a partition reads and raises.
type marks struct {
	*partition
	view   *store.View
	byName map[string]*mark
}

// take reports whether a message is new, and if so raises its mark. No mark is above the level top.
func (k *marks) take(from *parcel, m *sent, top int) (isNew bool, _ error) {
	var own *mark
	layout := k.view.Layout()
	for level := range top + 1 {
		at, err := k.get(k.markName(layout, from.Shard, m, level))
		if err != nil || m.Seq <= at.Seq {
			return false, err
		}
		if level == from.Level {
			own = at
		}
	}
	own.Seq, own.raised = m.Seq, true
	return true, nil
}

// markName returns the name of a message's mark at a level. shard is used for rows without an
// owner, which never move.
func (at place) markName(layout keyspace.Layout, shard ident.ShardID, m *sent, level int) string {
	if m.Owner != "" {
		shard = layout.WithCount(layout.Initial << level).Of(m.Owner)
	}
	name := fmt.Sprintf("%s%d/%d", at.prefix(), m.From, shard)
	if level > 0 {
		name += fmt.Sprint("/", level)
	}
	return name
}

func (k *marks) get(name string) (m *mark, err error) {
	if m = k.byName[name]; m == nil {
		m = new(mark)
		k.byName[name] = m
		m.stored, err = catalog.KeptTopicEnds.On(k.shard).Get(k.DB, k.view, name, &m.takenDoc)
	}
	return m, err
}

// level returns the number of doublings that the feed's shard has been through. It is called after
// the changes were read: a level that is too high is safe, since its sets are smaller.
func (f *Feed) level() (level int, _ error) {
	v := f.DB.View()
	defer v.Release()
	state, err := v.SplitState(f.shard)
	for v.Layout().Initial<<level < state.Count {
		level++
	}
	return level, err
}
