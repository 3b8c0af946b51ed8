package backup

import (
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// follower returns the seq after which a flow or topic may lack the changes of a shard.
type follower func(*positions, ident.ShardID) clock.Seq

// actionTables has the system tables of the actions that a restore resumes.
var actionTables = map[string]*catalog.Kept{action.UserCreated: catalog.KeptUsers,
	action.MemberJoined: catalog.KeptMembers, action.MemberLeft: catalog.KeptMembers}

// flowTables returns the full names of the tables that any version of a flow follows.
func flowTables(f *flowrun.Definition) (names []string) {
	for _, v := range f.Versions() {
		if k := actionTables[v.Action]; k != nil {
			names = append(names, k.Table().FullName())
		} else if v.Table.Name != "" {
			names = append(names, v.TableName())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// followers are the flows and topics of a backup's scope. Those of an increment include the
// definitions in the history, because a restore can stop before one was dropped.
type followers struct {
	at      clock.Seq // of the system shard
	flows   map[int]*flowrun.Definition
	topics  map[int]*topicdoc.Definition
	byTable map[string][]follower
}

func (all *followers) add(tables []string, f follower) {
	for _, name := range tables {
		all.byTable[name] = append(all.byTable[name], f)
	}
}

// findFollowers reads the definitions. Shipments reuse the result until one changes.
func (t *taking) findFollowers() (*followers, error) {
	all := &followers{at: t.To[ident.SystemShard], flows: make(map[int]*flowrun.Definition),
		topics: make(map[int]*topicdoc.Definition), byTable: make(map[string][]follower)}
	if cached, ok := t.shippedFollowers.Load(t.Namespace); ok && t.Kind == Log {
		if changed, err := t.redefinedAfter(cached.(*followers).at); !changed || err != nil {
			return cached.(*followers), err
		}
	}
	err := errors.Join(eachDefinition(t, catalog.KeptFlows, func(f *flowrun.Definition) {
		all.flows[f.ID] = f
		all.add(flowTables(f), func(p *positions, s ident.ShardID) clock.Seq { return p.ofFlow(f, s) })
	}), eachDefinition(t, catalog.KeptTopics, func(d *topicdoc.Definition) {
		all.topics[d.ID] = d
		all.add(d.Tables(), func(p *positions, s ident.ShardID) clock.Seq { return p.ofTopic(d, s) })
	}))
	if err == nil && t.Kind == Log {
		t.shippedFollowers.Store(t.Namespace, all)
	}
	return all, err
}

func (t *taking) redefinedAfter(seq clock.Seq) (bool, error) {
	for _, k := range []*catalog.Kept{catalog.KeptFlows, catalog.KeptTopics} {
		p, _ := t.view.Partition(k.Table().Partition(ident.SystemShard))
		trimmed, err := table.Table{Part: p}.Trimmed(t.view)
		if err != nil || trimmed > seq {
			return true, err
		}
		changes := table.Table{Part: p}.Changes(t.ctx, t.view, "", seq)
		if found, err := changes.Next(), changes.Close(); found || err != nil {
			return true, err
		}
	}
	return false, nil
}

// eachDefinition calls do with the flows or topics in the scope of a backup.
func eachDefinition[T interface{ FullName() string }](t *taking, k *catalog.Kept, do func(*T),
) error {
	p, _ := t.view.Partition(k.Table().Partition(ident.SystemShard))
	spaces := []func() (lo, hi []byte){row.RowSpace}
	if t.From != nil {
		spaces = append(spaces, row.VersionSpace)
	}
	for _, space := range spaces {
		lo, hi := space()
		it := t.view.Scan(p, store.Range{Lo: lo, Hi: hi})
		for it.Next() {
			def := new(T)
			rec, err := row.ParseRecord(it.Value())
			if err == nil {
				err = k.Decode(rec, def)
			}
			if err != nil {
				return errors.Join(err, it.Close())
			}
			if !rec.Deleted && t.hasName((*def).FullName()) {
				do(def)
			}
		}
		if err := it.Close(); err != nil {
			return err
		}
	}
	return nil
}
