package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// maxSortKeySize bounds a sort key in which columns were replaced by their definitions.
const maxSortKeySize = 1024

// useVectorIndex returns a physical sort whose scan uses a vector index, or n if none applies. One
// does if the sort keeps only the first rows by ascending distance, by a similarity or by
// HYBRID_SCORE, and nothing between it and the scan adds or removes rows.
func (o *Optimizer) useVectorIndex(n *rel.Node, sort *rel.Sort) *rel.Node {
	if sort.Top == nil || sort.Presorted > 0 || o.opts.Locks {
		return n
	}
	// terms is the sort key, or below the operator of HYBRID_SCORE its two arguments.
	first, input := sort.OrderBy[0], n.Inputs[0]
	terms := []*expr.Expr{first.Expr}
	var between []rel.Op
	for next := 0; len(input.Inputs) > 0; input = input.Inputs[next] {
		next = len(input.Inputs) - 1
		switch op := input.Op.(type) {
		case *rel.Choice: // the vector index competes with the best single path by itself
			next = max(0, slices.IndexFunc(input.Inputs, func(n *rel.Node) bool { return n.Inputs == nil }))
			continue
		case *rel.HashLookup: // the array replaces a cache of the scan's rows
			if len(op.Keys) > 0 || len(input.Inputs) == 1 {
				return n
			}
			continue
		case *rel.Derived:
		case *rel.Project:
			for i := range terms {
				if terms[i] = inlined(terms[i], op); terms[i].Size > maxSortKeySize {
					return n
				}
			}
		case *rel.Window:
			if !op.IsHybrid() || !first.Desc || len(terms) > 1 || terms[0].Op != expr.OpColumn ||
				terms[0].Index != op.Calls[0].Reg {
				return n
			}
			terms = slices.Clone(op.Calls[0].Args)
		default:
			return n
		}
		between = append(between, input.Op)
	}
	scan, ok := input.Op.(*rel.Scan)
	if !ok || scan.Match != nil || input.Volatile {
		return n
	}
	var nearest *rel.Nearest
	if len(terms) == 1 {
		nearest = o.nearestByKey(terms[0], first.Desc, scan)
	} else {
		nearest = o.nearestByHybrid(terms[0], terms[1], scan)
	}
	// The query must read only registers that are set outside the sort.
	if nearest == nil || !nearest.Query.Free.SubsetOf(n.Free) {
		return n
	}
	nearest.Top = sort.Top
	return o.sortOverNearest(sort, between, scan, nearest)
}

// inlined returns e with the columns that a projection defines replaced by their definitions.
func inlined(e *expr.Expr, project *rel.Project) *expr.Expr {
	return e.Replace(func(part *expr.Expr) *expr.Expr {
		if part.Op == expr.OpColumn {
			for _, item := range project.Items {
				if item.Reg == part.Index {
					return item.Expr
				}
			}
		}
		return nil
	})
}

// sortOverNearest rebuilds a sort and the operators below it for a scan through a vector index. The
// rows no longer arrive in the order of the primary key, so that has to break ties.
func (o *Optimizer) sortOverNearest(
	sort *rel.Sort, between []rel.Op, scan *rel.Scan, nearest *rel.Nearest,
) *rel.Node {
	t, indexed, sorted := scan.Table, *scan, *sort
	key := t.Key()
	if t.Def.Bare != nil && key[0] != t.Columns[0] {
		key = slices.Insert(key, 0, t.Columns[0])
	}
	keyRegs := expr.FreeIn(key...)
	indexed.Nearest, indexed.Needed, indexed.Suggestion = nearest, scan.Needed.Union(keyRegs), nil
	sorted.OrderBy = slices.Concat(sort.OrderBy, rel.Ascending(key))
	sorted.Carry = expr.SetOf(sort.Carry...).Union(keyRegs)
	input := o.node(&indexed)
	for _, op := range slices.Backward(between) {
		if window, ok := op.(*rel.Window); ok {
			withKey := *window
			withKey.Carry = expr.SetOf(window.Carry...).Union(keyRegs)
			op = &withKey
		}
		input = o.node(op, input)
	}
	return o.node(&sorted, input)
}

// nearestByKey returns how a scan can use a vector index for a sort key, or nil.
func (o *Optimizer) nearestByKey(key *expr.Expr, desc bool, scan *rel.Scan) *rel.Nearest {
	form, ok := o.formOf(key, maxFormDepth)
	if !ok || form.ends[0] == form.ends[1] || desc != (form.ends[0] > form.ends[1]) {
		return nil
	}
	nearest := o.nearestBy(form, scan)
	if nearest != nil {
		nearest.Key, nearest.Desc = withDistanceIn(nearest.Column.Index, key, form.distance), desc
	}
	return nearest
}

// nearestByHybrid returns how a scan can use a full-text and a vector index for the arguments of
// HYBRID_SCORE, or nil.
func (o *Optimizer) nearestByHybrid(score, distance *expr.Expr, scan *rel.Scan) *rel.Nearest {
	form, ok := o.formOf(distance, 0)
	if !ok || score.Volatile || !o.searches(score, scan.Table) {
		return nil
	}
	nearest := o.nearestBy(form, scan)
	if nearest != nil {
		nearest.Match = score
	}
	return nearest
}

// nearestBy returns how a scan can use a vector index for a distance, without the order, or nil.
func (o *Optimizer) nearestBy(form distanceForm, scan *rel.Scan) *rel.Nearest {
	t, def, distance := scan.Table, scan.Table.Stored(), form.distance
	if distance.Volatile || scan.Point || t.Write || t.Deleted {
		return nil
	}
	for side, column := range distance.Args {
		for i := range def.Indexes {
			x := &def.Indexes[i]
			if x.Kind == ddl.VectorIndex && !x.Building && column.Op == expr.OpColumn &&
				column.Index == t.FirstStored()+def.Positions(x)[0] {
				return &rel.Nearest{Index: x, Column: column, Query: distance.Args[1-side],
					Metric: form.metric, SkipNulls: excludesNull(scan.Filters, column),
					Thresholds: o.thresholds(scan.Filters, distance, column.Index)}
			}
		}
	}
	return nil
}

// excludesNull reports whether one of the filters is column IS NOT NULL.
func excludesNull(filters []*expr.Expr, column *expr.Expr) bool {
	return slices.ContainsFunc(filters, func(f *expr.Expr) bool {
		if f.Op != expr.OpNot || f.Args[0].Op != expr.OpIsNull {
			return false
		}
		tested := f.Args[0].Args[0]
		return tested.Op == expr.OpColumn && tested.Index == column.Index
	})
}
