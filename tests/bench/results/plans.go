package results

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// PlansFile is the path of the data file that make bench-plans records.
const PlansFile = "docs/reference/benchmarks-plans.json"

// PlanCost is the processor time of a query on both servers, in microseconds.
type PlanCost struct {
	Query      string
	Own, MySQL float64
}

// Ratio is KalamDB's time divided by MySQL's, so less is better.
func (c PlanCost) Ratio() float64 { return c.Own / c.MySQL }

// PlanSummary describes the costs of the queries on hot or on cold rows.
type PlanSummary struct {
	Queries, Faster int     // all, and those that cost less than in MySQL
	Mean            float64 // the geometric mean of the ratios
	Median          float64 // unlike the mean, it gains little from a few bad plans of MySQL
	Worst           PlanCost
}

// SummarizePlans returns the summary of at least one cost.
func SummarizePlans(costs []PlanCost) PlanSummary {
	costs = slices.SortedFunc(slices.Values(costs), func(a, b PlanCost) int {
		return cmp.Compare(a.Ratio(), b.Ratio())
	})
	n, logs := len(costs), 0.0
	s := PlanSummary{Queries: n, Worst: costs[n-1],
		Median: (costs[(n-1)/2].Ratio() + costs[n/2].Ratio()) / 2}
	for _, c := range costs {
		logs += math.Log(c.Ratio())
		if c.Ratio() < 1 {
			s.Faster++
		}
	}
	s.Mean = math.Exp(logs / float64(n))
	return s
}

// Plans summarizes the part plans for the tier "hot" or "cold", or returns an error that lists the
// missing figures.
func (r Run) Plans(tier string) (PlanSummary, error) {
	l, prefix := newLookup(r), "plans_"+tier+"_"
	var costs []PlanCost
	for _, key := range slices.Sorted(maps.Keys(r.Figures)) {
		if name, ok := strings.CutSuffix(key, "_kalamdb"); ok && strings.HasPrefix(name, prefix) {
			costs = append(costs, PlanCost{name[len(prefix):], l.get(key), l.get(name + "_mysql")})
		}
	}
	if len(costs) == 0 {
		return PlanSummary{}, fmt.Errorf("there are no figures for %s rows; run make bench-plans", tier)
	}
	return SummarizePlans(costs), l.missing
}

// WritePlans is Write for the part plans.
func (r Run) WritePlans(path string) error {
	for _, tier := range []string{"hot", "cold"} {
		if _, err := r.Plans(tier); err != nil {
			return err
		}
	}
	return r.save(path)
}
