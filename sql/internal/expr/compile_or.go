package expr

import "slices"

// testAny compiles a disjunction for a context in which NULL counts as false.
//
// A long one usually lists keys, as (a, b) IN ((1, 2), ...) does. Its branches are then put into a
// hash table by the constants that they equate columns with, so a row costs one lookup.
func (c *Compiler) testAny(branches []*Expr) Test {
	var others []Test
	var keyed []keyedBranch
	key := keyEqualities(branches[0])
	for _, branch := range branches {
		equalities := keyEqualities(branch)
		if len(branches) <= shortList || key == nil || !slices.EqualFunc(key, equalities, sameColumn) {
			others = append(others, c.Test(branch))
			continue
		}
		k := keyedBranch{holds: c.Test(branch)}
		for _, e := range equalities {
			k.constants = append(k.constants, c.Compile(e.Args[1]))
		}
		keyed = append(keyed, k)
	}
	if keyed != nil {
		others = append(others, c.testKeyed(key, keyed))
	}
	return func(f *Frame) bool { return anyHolds(f, others) }
}

func anyHolds(f *Frame, tests []Test) bool {
	return slices.ContainsFunc(tests, func(holds Test) bool { return holds(f) })
}

// keyEqualities returns the terms of a conjunction that have the form column = constant.
func keyEqualities(e *Expr) (list []*Expr) {
	for _, t := range e.Terms(OpAnd) {
		if t.Op == OpCompare && t.Cmp == Eq && t.Args[0].Op == OpColumn && t.Args[1].IsConstant() {
			list = append(list, t)
		}
	}
	return list
}

func sameColumn(a, b *Expr) bool {
	return a.Args[0].Index == b.Args[0].Index && a.Domain == b.Domain
}

type keyedBranch struct {
	constants []Eval
	holds     Test
}

// branchTable holds the branches of a disjunction by their encoded constants.
type branchTable struct {
	byKey   map[string][]Test
	encoded []byte
}

func (c *Compiler) testKeyed(key []*Expr, branches []keyedBranch) Test {
	const entryBytes = 96
	state := c.NewState()
	return func(f *Frame) bool {
		t, ok := f.State[state].(*branchTable)
		if !ok {
			t = &branchTable{byKey: make(map[string][]Test)}
			for _, b := range branches {
				t.encoded = t.encoded[:0]
				for i, constant := range b.constants {
					t.encoded = key[i].Domain.AppendHashKey(t.encoded, constant(f))
				}
				if !f.Grow(entryBytes + len(t.encoded)) {
					return false
				}
				t.byKey[string(t.encoded)] = append(t.byKey[string(t.encoded)], b.holds)
			}
			if f.err == nil {
				f.State[state] = t
			}
		}
		t.encoded = t.encoded[:0]
		for _, e := range key {
			t.encoded = e.Domain.AppendHashKey(t.encoded, f.Regs[e.Args[0].Index])
		}
		return f.TickBytes(len(t.encoded)) && anyHolds(f, t.byKey[string(t.encoded)])
	}
}
