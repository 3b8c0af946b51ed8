package figures

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Spreads returns how long statements, their writes and syncs took.
func (s *Sources) Spreads() []Spread {
	all := []Spread{commitDuration(s.Exec.Commits.Took())}
	if log, ok := s.Log.(interface{ Figures() replica.Figures }); ok {
		all = append(all, syncDuration(log.Figures().Synced))
	}
	first := len(all)
	for kind, c := range s.Exec.Board.Durations() {
		all = append(all, statementDuration(kind, c))
	}
	slices.SortFunc(all[first:], func(a, b Spread) int {
		return strings.Compare(a.Labels[0].Value, b.Labels[0].Value)
	})
	return all
}
