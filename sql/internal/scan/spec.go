package scan

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Spec is the compiled form of a scan. It is immutable.
type Spec struct {
	*rel.Scan
	// Owners, if not nil, computes the only values of _owner that the filters accept.
	Owners []expr.Eval
	ranges *Ranges
	locks  bool
	group  expr.Eval // see compileGroup
	query  expr.Eval // of Match
	usage  *usageFilter

	// Positions in the stored table. The early columns are decoded for every row, and the
	// late ones only for rows that pass the filters.
	early, late []int
	all         []int
	ids         []ident.ColumnID // of all
	system      bool             // a system column is needed
	fromKeys    bool             // the primary key has all needed columns

	conditions []coldCondition
}

// coldCondition is a filter on one column, which segments can apply before they decode others.
type coldCondition struct {
	column int
	test   expr.Test
	bounds []bound
}

// Compile compiles a scan. constraints are those of its filters, by column.
func Compile(c *expr.Compiler, s *rel.Scan, ranges *Ranges, constraints map[int][]rel.Constraint,
	locks bool,
) *Spec {
	spec := &Spec{Scan: s, ranges: ranges, locks: locks && s.Table.AsOf == nil,
		fromKeys: s.Table.AsOf == nil}
	def, first := s.Table.Stored(), s.Table.FirstStored()
	filtered := expr.FreeIn(s.Filters...)
	for i := range len(def.Columns) + len(system.Columns) {
		early := filtered.Has(first+i) || slices.Contains(s.KeyColumns[:s.GroupPrefix], i)
		switch {
		case !early && !s.Needed.Has(first+i):
			continue
		case i >= len(def.Columns):
			spec.system = true
			continue
		case early || len(s.Filters) == 0:
			spec.early = append(spec.early, i)
		default:
			spec.late = append(spec.late, i)
		}
		spec.all = append(spec.all, i)
		spec.fromKeys = spec.fromKeys && def.IsKey(i) && !def.Columns[i].Type.Folded()
	}
	spec.ids = []ident.ColumnID{}
	for _, i := range spec.all {
		spec.ids = append(spec.ids, def.Columns[i].ID)
	}
	if s.Match != nil {
		spec.query = c.Compile(s.Match.Args[0])
	} else if def.HasColdTier() && s.Index == nil && !s.Point && !s.Merged {
		spec.compileConditions(c, constraints)
	}
	spec.compileGroup(c, constraints[0])
	spec.compileUsage(c, constraints)
	return spec
}

func (s *Spec) compileConditions(c *expr.Compiler, constraints map[int][]rel.Constraint) {
	first := s.Table.FirstStored()
	for _, column := range s.early {
		own := slices.DeleteFunc(slices.Clone(s.Filters), func(e *expr.Expr) bool {
			return !slices.Equal(e.Free, expr.Set{first + column}) || e.Volatile || e.HasSubquery
		})
		if len(own) == 0 {
			continue
		}
		condition := coldCondition{column: column, test: c.TestAll(own)}
		// A segment's least and greatest values are those by bytes, not by the collation.
		folded := s.Table.Stored().Columns[column].Type.Folded()
		for _, k := range constraints[column] {
			if !folded && slices.Contains(own, k.Condition) && k.Cmp != expr.Ne && k.Cmp != expr.NullSafeEq {
				condition.bounds = append(condition.bounds,
					bound{cmp: k.Cmp, approximate: k.Approximate, values: c.CompileAll(k.Values)})
			}
		}
		s.conditions = append(s.conditions, condition)
	}
}

// ColdFilter returns the filter for segments. A scan applies it in another goroutine, so it
// has its own frame. Rows for which it fails or warns are kept, and do so again in the scan's own
// filter.
func (s *Spec) ColdFilter(f *expr.Frame) *row.Filter {
	if len(s.conditions) == 0 {
		return nil
	}
	def, fork, filter := s.Table.Stored(), f.Fork(), &row.Filter{}
	for _, c := range s.conditions {
		column, reg := &def.Columns[c.column], s.Table.FirstStored()+c.column
		condition := row.Condition{Column: column.ID, Kind: column.Type.Kind,
			Meets: func(v value.Value) bool {
				fork.Regs[reg] = v
				warnings := len(fork.Warnings)
				return c.test(fork) || fork.Err() != nil || len(fork.Warnings) > warnings
			}}
		for _, b := range c.bounds {
			least, most := b.extent(fork, &column.Type)
			if !least.IsNull() && (condition.Min.IsNull() || value.Compare(least, condition.Min) > 0) {
				condition.Min = least
			}
			if !most.IsNull() && (condition.Max.IsNull() || value.Compare(most, condition.Max) < 0) {
				condition.Max = most
			}
		}
		filter.Conditions = append(filter.Conditions, condition)
	}
	return filter
}

// extent returns values of the column's kind between which all values lie that meet the bound.
// NULL means that there is no such value.
func (b *bound) extent(f *expr.Frame, t *ddl.Type) (least, most value.Value) {
	widen := func(current, limit value.Value, first bool, sign int) value.Value {
		converted, err := value.Convert(t.Kind, limit)
		switch {
		case err != nil || !value.Equal(converted, limit):
			return value.NullValue
		case first || converted.IsNull() || !current.IsNull() &&
			value.Compare(converted, current)*sign > 0:
			return converted
		}
		return current
	}
	for i, eval := range b.values {
		v := eval(f)
		if v.IsNull() {
			return value.NullValue, value.NullValue
		}
		lower, upper := Limits(t, b.cmp, v, b.approximate)
		least, most = widen(least, lower.Value, i == 0, -1), widen(most, upper.Value, i == 0, 1)
	}
	return least, most
}
