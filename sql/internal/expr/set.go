package expr

import "slices"

// Set is an immutable set of register numbers, in ascending order.
type Set []int

// SetOf returns the set of the given registers.
func SetOf(regs ...int) Set {
	s := slices.Clone(regs)
	slices.Sort(s)
	return slices.Compact(s)
}

// Has reports whether s contains reg.
func (s Set) Has(reg int) bool {
	_, found := slices.BinarySearch(s, reg)
	return found
}

// Union returns the registers that are in s or t.
func (s Set) Union(t Set) Set {
	switch {
	case t.SubsetOf(s):
		return s
	case len(s) == 0:
		return t
	}
	out := make(Set, 0, len(s)+len(t))
	for len(s) > 0 && len(t) > 0 {
		next := min(s[0], t[0])
		out = append(out, next)
		if s[0] == next {
			s = s[1:]
		}
		if t[0] == next {
			t = t[1:]
		}
	}
	return append(append(out, s...), t...)
}

// Minus returns the registers of s that are not in t.
func (s Set) Minus(t Set) Set {
	if !s.Overlaps(t) {
		return s
	}
	return slices.DeleteFunc(slices.Clone(s), t.Has)
}

// Intersect returns the registers that are in both s and t.
func (s Set) Intersect(t Set) Set {
	return slices.DeleteFunc(slices.Clone(s), func(reg int) bool { return !t.Has(reg) })
}

// Overlaps reports whether s and t have a register in common.
func (s Set) Overlaps(t Set) bool {
	if len(s) > len(t) {
		s, t = t, s
	}
	return slices.ContainsFunc(s, t.Has)
}

// SubsetOf reports whether t contains every register of s.
func (s Set) SubsetOf(t Set) bool {
	return len(s) <= len(t) && !slices.ContainsFunc(s, func(reg int) bool { return !t.Has(reg) })
}
