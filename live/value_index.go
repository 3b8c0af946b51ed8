package live

import (
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// valueIndex indexes the queries that filter the same columns by equality, such as "room = $1", by
// the values that they select. A change then costs one lookup for its old row and one for its new
// row, however many queries there are. It serves both plain queries and materialized results.
type valueIndex struct {
	table   *ddl.Table
	columns []predicate.Equal // the filtered columns; Equal.Value is unused here
	groups  map[string]map[*queryGroup]struct{}
}

type indexKey struct {
	version ident.SchemaVersion
	columns string
}

func indexKeyOf(t *ddl.Table, equal []predicate.Equal) indexKey {
	var columns []byte
	for _, e := range equal {
		columns = append(strconv.AppendInt(columns, int64(e.Column), 10), ',')
	}
	return indexKey{t.Version, string(columns)}
}

func valuesOf(t *ddl.Table, equal []predicate.Equal) string {
	var key []byte
	for _, e := range equal {
		key = t.Columns[e.Column].Type.AppendKey(key, e.Value)
	}
	return string(key)
}

// add registers a query group for the changes to t: under each list of values that wakes it, or
// for all changes if there is none.
func (f *feed) add(g *queryGroup, t *ddl.Table) {
	f.groups++
	lists := g.query.WokenBy(t)
	switch {
	case lists != nil:
		for _, equal := range lists {
			f.addByValue(g, t, equal)
		}
	case g.result != nil:
		if f.results == nil {
			f.results = make(map[*materializedResult]struct{}, 1)
		}
		f.results[g.result] = struct{}{}
	default:
		g.scanIndex = len(f.scanned)
		f.scanned = append(f.scanned, g)
	}
}

func (f *feed) addByValue(g *queryGroup, t *ddl.Table, equal []predicate.Equal) {
	k := indexKeyOf(t, equal)
	x := f.byValue[k]
	if x == nil {
		x = &valueIndex{table: t, columns: equal, groups: make(map[string]map[*queryGroup]struct{})}
		if f.byValue == nil {
			f.byValue = make(map[indexKey]*valueIndex, 1)
		}
		f.byValue[k] = x
	}
	values := valuesOf(t, equal)
	if x.groups[values] == nil {
		x.groups[values] = make(map[*queryGroup]struct{}, 1)
	}
	x.groups[values][g] = struct{}{}
}

func (f *feed) remove(g *queryGroup, t *ddl.Table) {
	f.groups--
	lists := g.query.WokenBy(t)
	switch {
	case lists != nil:
		for _, equal := range lists {
			f.removeByValue(g, t, equal)
		}
	case g.result != nil:
		delete(f.results, g.result)
	default:
		f.removeScanned(g)
	}
}

func (f *feed) removeByValue(g *queryGroup, t *ddl.Table, equal []predicate.Equal) {
	k := indexKeyOf(t, equal)
	x := f.byValue[k]
	if x == nil {
		return
	}
	values := valuesOf(t, equal)
	delete(x.groups[values], g)
	if len(x.groups[values]) == 0 {
		delete(x.groups, values)
	}
	if len(x.groups) == 0 {
		delete(f.byValue, k)
	}
}

func (f *feed) removeScanned(g *queryGroup) {
	last := len(f.scanned) - 1
	f.scanned[g.scanIndex] = f.scanned[last]
	f.scanned[g.scanIndex].scanIndex = g.scanIndex
	f.scanned[last] = nil
	f.scanned = f.scanned[:last]
}

// lookup holds the keys of one change's old and new row in one valueIndex. If the rows
// are missing or could not be decoded, all is set, and every group in the index is a candidate.
type lookup struct {
	index  *valueIndex
	change int // index in feedJob.changes
	values [2]string
	all    bool
}

// computeLookups computes the keys of each change in each index of equality filters, with no lock
// held. Indexes that exceed the work budget are moved to j.unindexed.
func (j *feedJob) computeLookups(im *images) {
	for i := 0; i < len(j.changes) && len(j.indexes) > 0; i++ {
		c := j.changes[i]
		im.owner = c.User
		im.set(c.Seq, c.Old, c.New)
		j.indexes = slices.DeleteFunc(j.indexes, func(x *valueIndex) bool {
			l, ok := x.lookup(im, j.budget)
			if l.change = i; ok {
				j.lookups = append(j.lookups, l)
			} else {
				j.unindexed = append(j.unindexed, x)
			}
			return !ok
		})
	}
}

// lookup returns the index keys of the change in im, or false if computing them
// would exceed the budget.
func (x *valueIndex) lookup(im *images, budget *workBudget) (l lookup, ok bool) {
	l.index = x
	if im.old == nil && im.new == nil || im.load(x.table) != nil {
		l.all = true
		return l, budget.spend(lookupWork)
	}
	work := lookupWork
	if im.old != nil {
		work += x.keyWork(im.before)
	}
	if im.new != nil {
		work += x.keyWork(im.after)
	}
	if !budget.spend(work) {
		return l, false
	}
	if im.old != nil {
		l.values[0] = x.values(im.before)
	}
	if im.new != nil {
		l.values[1] = x.values(im.after)
	}
	return l, true
}

func (x *valueIndex) keyWork(row []value.Value) (work int) {
	for _, e := range x.columns {
		perByte := exactKeyWorkPerByte
		if x.table.Columns[e.Column].Type.Folded() {
			perByte = liveshare.KeyWorkPerByte
		}
		work += visitWork + perByte*len(row[e.Column].Str())
	}
	return work
}

// values returns a row's key in the index, or "" if one of the columns is NULL,
// which no equality filter matches.
func (x *valueIndex) values(row []value.Value) string {
	var key []byte
	for _, e := range x.columns {
		if row[e.Column].IsNull() {
			return ""
		}
		key = x.table.Columns[e.Column].Type.AppendKey(key, row[e.Column])
	}
	return string(key)
}

// findLocked adds to the job the queries that its lookups find and that have live subscriptions,
// and marks the materialized results that they find as outdated. If the work budget runs out, all
// queries of the affected indexes read the changes from history.
func (j *feedJob) findLocked(outdated *outdatedResults) {
	if len(j.lookups)+len(j.unindexed) == 0 {
		return
	}
	found := make(map[*queryGroup]*groupJob)
	jobOf := func(g *queryGroup) *groupJob {
		gj := found[g]
		if gj == nil {
			gj = newGroupJob(g)
			found[g], j.groups = gj, append(j.groups, gj)
		}
		return gj
	}
	j.touched = make([][]*groupJob, len(j.changes))
	take := func(i int, groups map[*queryGroup]struct{}) {
		j.budget.left -= len(groups) * matchWork
		for g := range groups {
			if g.result != nil {
				outdated.markLocked(g.result)
			}
			if g.live == 0 {
				continue
			}
			if gj := jobOf(g); !gj.postponed {
				j.touched[i] = append(j.touched[i], gj)
			}
		}
	}
	for _, l := range j.lookups {
		// The remaining changes may affect any indexed query, so all must read history.
		if j.budget.exhausted() {
			j.unindexed = append(j.unindexed, j.indexes...)
			break
		}
		if l.all {
			for _, groups := range l.index.groups {
				take(l.change, groups)
			}
			continue
		}
		take(l.change, l.index.groups[l.values[0]])
		if l.values[1] != l.values[0] {
			take(l.change, l.index.groups[l.values[1]])
		}
	}
	for _, x := range j.unindexed {
		for _, groups := range x.groups {
			for g := range groups {
				if g.result != nil {
					outdated.markLocked(g.result)
				} else if g.live > 0 {
					jobOf(g).postponed = true
				}
			}
		}
	}
	j.lookups = nil
}
