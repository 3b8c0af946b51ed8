package backup

import (
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// follower has the fields of a flow or topic that select its changes.
type follower struct {
	ID                    int
	Namespace, Name       string // a topic has its namespace in Name
	Table                 ast.TableRef
	Action, Stopped       string
	Begun, From, Replayed clock.Seq
	Replay                int
	Past                  []follower // the earlier versions of a flow
	Sources               []follower // of a topic
}

// actionTables has the system tables of the actions that a restore resumes.
var actionTables = map[string]*catalog.Kept{action.UserCreated: catalog.KeptUsers,
	action.MemberJoined: catalog.KeptMembers, action.MemberLeft: catalog.KeptMembers}

// tables returns the full names of the tables that any version or source follows.
func (f *follower) tables() (names []string) {
	for _, v := range slices.Concat([]follower{*f}, f.Past, f.Sources) {
		if k := actionTables[v.Action]; k != nil {
			names = append(names, k.Table().FullName())
		} else if v.Table.Name != "" {
			names = append(names, string(v.Table.Namespace)+"."+string(v.Table.Name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// followers are the flows and topics of a backup's scope. Those of an increment include the
// definitions in the history, because a restore can stop before one was dropped.
type followers struct {
	at            clock.Seq // of the system shard
	flows, topics map[int]*follower
	byTable       map[string][]*follower
}

// findFollowers reads the definitions. Shipments reuse the result until one changes.
func (t *taking) findFollowers() (*followers, error) {
	all := &followers{at: t.To[ident.SystemShard], flows: make(map[int]*follower),
		topics: make(map[int]*follower), byTable: make(map[string][]*follower)}
	if cached, ok := t.shippedFollowers.Load(t.Namespace); ok && t.Kind == Log {
		if changed, err := t.redefinedAfter(cached.(*followers).at); !changed || err != nil {
			return cached.(*followers), err
		}
	}
	err := errors.Join(t.readFollowers(all, catalog.KeptFlows, all.flows),
		t.readFollowers(all, catalog.KeptTopics, all.topics))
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

func (t *taking) readFollowers(all *followers, k *catalog.Kept, byID map[int]*follower) error {
	p, _ := t.view.Partition(k.Table().Partition(ident.SystemShard))
	spaces := []func() (lo, hi []byte){row.RowSpace}
	if t.From != nil {
		spaces = append(spaces, row.VersionSpace)
	}
	for _, space := range spaces {
		lo, hi := space()
		it := t.view.Scan(p, store.Range{Lo: lo, Hi: hi})
		for it.Next() {
			f := new(follower)
			rec, err := row.ParseRecord(it.Value())
			if err == nil {
				err = k.Decode(rec, f)
			}
			if err != nil {
				return errors.Join(err, it.Close())
			}
			ns := string(t.Namespace)
			if rec.Deleted || ns != "" && f.Namespace != ns && !strings.HasPrefix(f.Name, ns+".") {
				continue
			}
			byID[f.ID] = f
			for _, name := range f.tables() {
				all.byTable[name] = append(all.byTable[name], f)
			}
		}
		if err := it.Close(); err != nil {
			return err
		}
	}
	return nil
}
