package flows

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// definitions are the flows that a node knows at one moment. They never change once they are
// published.
//
// A change of one flow must not cost time in proportion to the number of flows. So the trees are
// copy-on-write and share their unchanged nodes with the previous definitions, and goroutines that
// keep state for each flow update it from changedSince. Plain maps under a lock would be as cheap
// to change, but a shard needs the definitions that it last acted on beside the current ones.
type definitions struct {
	byID    *btree.Map[int, *Flow]
	index   *btree.BTreeG[indexEntry]
	budgets *btree.Map[ident.UserID, *userBudget]
	change  *definitionChange // that led to these definitions
	// generating counts the flows with a byGenerating key, so that most writes need no lookup.
	generating int
	// current ends when there are newer definitions.
	current context.Context
	outdate context.CancelFunc
}

// definitionChange lists the flows that differ between two consecutive definitions. The links point
// forward, so a change is garbage once nobody holds definitions that are as old.
type definitionChange struct {
	flowIDs []int
	next    *definitionChange // set before the next definitions are published
}

// source is the rows that a flow follows: those of a table, of one owner or, for "", of all.
type source struct {
	table string
	owner ident.UserID
}

// indexKey selects flows by something other than their id.
type indexKey struct {
	kind indexKind
	name string
	user ident.UserID
}

type indexKind uint8

const (
	byName       indexKind = iota // name is the flow's full name
	byCreator                     // user created the current version
	bySource                      // name and user are a source of any version
	byChild                       // name is a flow that a step of the current version runs
	bySchedule                    // the flow has a schedule
	byGenerating                  // name and user are the source of a current version with GENERATE
)

// indexEntry is ordered by its key, and then by id.
type indexEntry struct {
	indexKey
	id   int
	flow *Flow
}

func (a indexEntry) less(b indexEntry) bool {
	return cmp.Or(cmp.Compare(a.kind, b.kind), strings.Compare(a.name, b.name),
		cmp.Compare(a.user, b.user), cmp.Compare(a.id, b.id)) < 0
}

// indexKeys returns the keys under which a flow is indexed. A key may occur more than once.
func (f *Flow) indexKeys() []indexKey {
	keys := []indexKey{{kind: byName, name: f.FullName()}, {kind: byCreator, user: f.By}}
	for _, src := range f.sources() {
		keys = append(keys, indexKey{bySource, src.table, src.owner})
	}
	for i := range f.Steps {
		for _, child := range f.childNames(i) {
			keys = append(keys, indexKey{kind: byChild, name: child})
		}
	}
	if f.generates() {
		src := f.Version.sources()[0]
		keys = append(keys, indexKey{byGenerating, src.table, src.owner})
	}
	if f.Cron != "" {
		keys = append(keys, indexKey{kind: bySchedule})
	}
	return keys
}

// treeDegree keeps nodes small, because a change copies each node on its path.
const treeDegree = 8

// newDefinitions returns definitions without flows. Their context is derived from ctx.
func newDefinitions(ctx context.Context) *definitions {
	opts := btree.Options{Degree: treeDegree, NoLocks: true}
	d := &definitions{
		byID:    btree.NewMap[int, *Flow](treeDegree),
		index:   btree.NewBTreeGOptions(indexEntry.less, opts),
		budgets: btree.NewMap[ident.UserID, *userBudget](treeDegree),
		change:  new(definitionChange),
	}
	d.current, d.outdate = context.WithCancel(ctx)
	return d
}

// with returns a copy of d in which the named flows are replaced, or removed if they are nil. It
// returns d itself if changed is empty. Calls for the same d must not be concurrent.
func (d *definitions) with(changed map[string]*Flow) *definitions {
	if len(changed) == 0 {
		return d
	}
	next := &definitions{byID: d.byID.Copy(), index: d.index.Copy(), budgets: d.budgets.Copy(),
		change: new(definitionChange), generating: d.generating}
	var touched []*Flow
	for name := range changed {
		if old := d.named(name); old != nil {
			touched = append(touched, old)
			next.byID.Delete(old.ID)
			if old.generates() {
				next.generating--
			}
			for _, key := range old.indexKeys() {
				next.index.Delete(indexEntry{indexKey: key, id: old.ID})
			}
		}
	}
	for _, f := range changed {
		if f != nil {
			touched = append(touched, f)
			next.byID.Set(f.ID, f)
			if f.generates() {
				next.generating++
			}
			for _, key := range f.indexKeys() {
				next.index.Set(indexEntry{key, f.ID, f})
			}
		}
	}
	for _, f := range touched {
		next.change.flowIDs = append(next.change.flowIDs, f.ID)
		if f.Own {
			next.updateBudget(f.By)
		}
	}
	return next
}

// changedSince returns the ids of the flows that were created, changed or dropped after old, in
// order. old must be d, or have been published before it.
func (d *definitions) changedSince(old *definitions) (ids []int) {
	for c := old.change; c != d.change; {
		c = c.next
		ids = append(ids, c.flowIDs...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// flow returns the flow with an id, or nil.
func (d *definitions) flow(id int) *Flow {
	f, _ := d.byID.Get(id)
	return f
}

// named returns the flow with a full name, or nil.
func (d *definitions) named(name string) *Flow {
	for f := range d.find(indexKey{kind: byName, name: name}) {
		return f
	}
	return nil
}

// all returns the flows in the order of their ids.
func (d *definitions) all() iter.Seq2[int, *Flow] { return d.byID.Scan }

// following returns the flows of which any version follows a source.
func (d *definitions) following(src source) iter.Seq[*Flow] {
	return d.find(indexKey{bySource, src.table, src.owner})
}

// createdBy returns the flows whose current version a user created.
func (d *definitions) createdBy(user ident.UserID) iter.Seq[*Flow] {
	return d.find(indexKey{kind: byCreator, user: user})
}

// find returns the flows that have a key, in the order of their ids.
func (d *definitions) find(key indexKey) iter.Seq[*Flow] {
	return func(yield func(*Flow) bool) {
		d.index.Ascend(indexEntry{indexKey: key}, func(e indexEntry) bool {
			return e.indexKey == key && yield(e.flow)
		})
	}
}
