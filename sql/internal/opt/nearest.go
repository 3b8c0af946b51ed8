package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// distanceFunctions lists the functions by which a vector index can order rows, and whether each is
// the cosine distance.
var distanceFunctions = map[string]bool{
	"cosine_distance": true, "vec_distance_cosine": true,
	"l2_distance": false, "vec_distance_euclidean": false, "vec_distance_l2_squared": false,
	"vec_distance": false,
}

// useVectorIndex returns a physical sort whose scan uses a vector index, or n if none applies. One
// does if the sort keeps only the first rows by ascending distance, and nothing between it and the
// scan adds or removes rows.
func (o *Optimizer) useVectorIndex(n *rel.Node, sort *rel.Sort) *rel.Node {
	if sort.Top == nil || sort.Presorted > 0 || sort.OrderBy[0].Desc || o.opts.Locks {
		return n
	}
	distance, input := sort.OrderBy[0].Expr, n.Inputs[0]
	var between []rel.Op
	for ; len(input.Inputs) > 0; input = input.Inputs[len(input.Inputs)-1] {
		switch op := input.Op.(type) {
		case *rel.HashLookup: // the array replaces a cache of the scan's rows
			if len(op.Keys) > 0 || len(input.Inputs) == 1 {
				return n
			}
			continue
		case *rel.Derived:
		case *rel.Project:
			for _, item := range op.Items {
				if distance.Op == expr.OpColumn && distance.Index == item.Reg {
					distance = item.Expr
				}
			}
		default:
			return n
		}
		between = append(between, input.Op)
	}
	scan, ok := input.Op.(*rel.Scan)
	if !ok || scan.Match != nil {
		return n
	}
	nearest := nearestBy(distance, scan)
	// The query must read only registers that are set outside the sort.
	if nearest == nil || input.Volatile || !nearest.Query.Free.SubsetOf(n.Free) {
		return n
	}
	nearest.Top = sort.Top

	// The rows no longer arrive in the order of the primary key, so that has to break ties.
	t, indexed, sorted := scan.Table, *scan, *sort
	key := t.Key()
	if t.Def.Bare != nil && key[0] != t.Columns[0] {
		key = slices.Insert(key, 0, t.Columns[0])
	}
	indexed.Nearest, indexed.Needed = nearest, scan.Needed.Union(expr.FreeIn(key...))
	indexed.Suggestion = nil
	sorted.OrderBy = slices.Concat(sort.OrderBy, rel.Ascending(key))
	sorted.Carry = expr.SetOf(sort.Carry...).Union(expr.FreeIn(key...))
	input = o.node(&indexed)
	for _, op := range slices.Backward(between) {
		input = o.node(op, input)
	}
	return o.node(&sorted, input)
}

// nearestBy returns how a scan can use a vector index for a distance, or nil.
func nearestBy(distance *expr.Expr, scan *rel.Scan) *rel.Nearest {
	t, def := scan.Table, scan.Table.Stored()
	if distance.Op != expr.OpCall || distance.Volatile || scan.Point || t.Write || t.Deleted {
		return nil
	}
	cosine, ok := distanceFunctions[distance.Func.Name]
	if !ok {
		return nil
	}
	for side, column := range distance.Args {
		for i := range def.Indexes {
			x := &def.Indexes[i]
			if x.Kind == ddl.VectorIndex && !x.Building && column.Op == expr.OpColumn &&
				column.Index == t.FirstStored()+def.Positions(x)[0] {
				return &rel.Nearest{Index: x, Column: column, Query: distance.Args[1-side],
					Cosine: cosine, SkipNulls: excludesNull(scan.Filters, column)}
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
