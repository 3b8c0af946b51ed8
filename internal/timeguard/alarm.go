package timeguard

import (
	"fmt"
	"slices"
	"time"
)

// The codes of alarms.
const (
	CodeWrong   = "CLOCK_WRONG"
	CodeStepped = "CLOCK_STEPPED"
	CodeLead    = "COMMIT_TIME_AHEAD"
)

// Alarm is a problem with the clock.
type Alarm struct {
	Code, Message string
	Since         time.Time
}

// Alarms returns the current problems, at most one for each code.
func (g *Guard) Alarms() (all []Alarm) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, since := g.current.Load(), make(map[string]time.Time)
	add := func(code, format string, args ...any) {
		since[code] = s.Time
		if began, ok := g.since[code]; ok {
			since[code] = earlier(began, s.Time)
		}
		all = append(all, Alarm{code, fmt.Sprintf(format, args...), since[code]})
	}
	const advice = "synchronize it, for example with NTP"
	switch {
	case g.verdict == outvoted:
		add(CodeWrong, "the clock of this node is %s the majority of the cluster, whose time the "+
			"node uses instead; "+advice, s.offset())
	case g.verdict == disputed:
		add(CodeWrong, "the clock of this node has stepped or differs from another node's, and no "+
			"majority agrees on the time; synchronize the clocks, and start the missing nodes")
	case g.verdict == setBack && s.wall.After(s.Time.Add(-largeStep)):
		add(CodeWrong, "the clocks of most nodes have gone back, and this node keeps its own time for "+
			"another %s; synchronize them, for example with NTP", formatDuration(s.hold-s.Ignored))
	case g.verdict == setBack:
		add(CodeWrong, "the clock has gone back, and is %s the server's own time, which stays in use "+
			"for another %s; if the clock is wrong, "+advice,
			s.offset(), formatDuration(s.hold-s.Ignored))
	}
	if slices.ContainsFunc(s.Steps, func(s step) bool { return s.Alarm }) {
		add(CodeStepped, "the clock has moved forward by %s since the data was last used, "+
			"or because it was set; deleting old data waits for another %s, so correct the clock by "+
			"then if it is wrong", formatDuration(s.pending()), formatDuration(s.Steps[len(s.Steps)-1].Left))
	}
	if s.tracksCommits && s.Ahead >= s.minStep {
		add(CodeLead, "commit times are %s ahead of the clock, which was ahead or is behind now; "+
			"catching up takes ten times as long, and until then _updated is in the future, and AS OF "+
			"and UNTIL need such a time", formatDuration(s.Ahead))
	}
	g.since = since
	return all
}

// offset describes the wall clock relative to the trusted time, as in "3s ahead of".
func (s *snapshot) offset() string {
	if s.wall.Before(s.Time) {
		return formatDuration(s.Time.Sub(s.wall)) + " behind"
	}
	return formatDuration(s.wall.Sub(s.Time)) + " ahead of"
}

func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 3*day:
		return fmt.Sprintf("%d days", d.Round(day)/day)
	case d >= largeStep:
		return d.Round(time.Second).String()
	}
	return d.Round(10 * time.Millisecond).String()
}
