package results

import "fmt"

// SteadyLoad is a load at a fixed rate, whose latencies count from the scheduled send times.
type SteadyLoad struct {
	Load        string // for the flag -load
	PerSecond   int    // writes, in all
	Subscribers int
	label       string // takes Subscribers and PerSecond
}

// The loads whose latencies the docs show. Their rates are far below what 2 cores can carry.
var (
	Notify = SteadyLoad{"notify", 500, 1000,
		"an INSERT to its subscriber, with %s subscribers and %s inserts a second"}
	Group = SteadyLoad{"group", 5, 1000,
		"a message to a group of %s connected members, at %s messages a second"}
	Append = SteadyLoad{"append_rows", 1000, 200,
		"streamed text to its subscriber, with %s rows and %s appends of 8 bytes a second in all"}

	steadyLoads = []SteadyLoad{Notify, Group, Append}
)

// Name returns the prefix of the load's figures. It includes the rate, so that a stored figure is
// never shown with another rate.
func (s SteadyLoad) Name() string { return fmt.Sprintf("%s_at_%d", s.Load, s.PerSecond) }

func (s SteadyLoad) key(percentile string) string {
	return Key(s.Name()+"_"+percentile, s.Subscribers)
}

func (s SteadyLoad) description() string {
	return fmt.Sprintf(s.label, thousands(s.Subscribers), thousands(s.PerSecond))
}

func (l *lookup) measured(s SteadyLoad) bool {
	_, ok := l.Figures[s.key("p99")]
	return ok
}

// latencies leaves out the loads that the run has not measured at their current rates.
func (l *lookup) latencies() (list []Measurement) {
	for _, s := range steadyLoads {
		if l.measured(s) {
			list = append(list, Measurement{"latency: median; p99", s.description(),
				l.format(s.key("p50"), "ms") + "; " + l.format(s.key("p99"), "ms")})
		}
	}
	return list
}
