package harness

import "slices"

// Shrink repeats a failed run with ever fewer workloads, nodes, faults, sequences and steps. It
// returns the smallest run that has a failure of the same kind as r's first. run returns nil for a
// scenario that can't run.
func Shrink(r *Report, run func(Scenario) *Report) *Report {
	failure := r.Failures[0]
	try := func(change func(*Scenario)) {
		s := r.Scenario
		s.Workloads, s.Faults, s.Skip = slices.Clone(s.Workloads), slices.Clone(s.Faults),
			slices.Clone(s.Skip)
		change(&s)
		if smaller := run(s); smaller != nil && hasKind(smaller.Failures, failure.Kind) {
			r = smaller
		}
	}
	for i := len(r.Scenario.Workloads) - 1; i >= 0 && len(r.Scenario.Workloads) > 1; i-- {
		try(func(s *Scenario) { s.Workloads = slices.Delete(s.Workloads, i, i+1) })
	}
	for _, nodes := range []int{1, Replicas} {
		if nodes < r.Scenario.Nodes {
			try(func(s *Scenario) { s.Nodes = nodes })
		}
	}
	if failure.Sequence != r.Scenario.Only {
		try(func(s *Scenario) { s.Only = failure.Sequence })
	}
	for i, f := range r.Scenario.Faults {
		if f != None {
			try(func(s *Scenario) { s.Faults[i] = None })
		}
	}
	for size := 8; size > 0; size /= 2 {
		var left []int
		for step := failure.Steps - 1; step >= 0; step-- {
			if !slices.Contains(r.Scenario.Skip, step) {
				left = append(left, step)
			}
		}
		for steps := range slices.Chunk(left, size) {
			try(func(s *Scenario) { s.Skip = append(s.Skip, steps...) })
		}
	}
	return r
}
