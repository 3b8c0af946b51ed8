package explain

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// liveWakes describes the changes that make the server update a materialized result.
func liveWakes(q *predicate.Query) string {
	var tables []string
	for _, t := range q.Follows() {
		var alternatives []string
		for _, equal := range q.WokenBy(t) {
			names := make([]string, len(equal))
			for i, e := range equal {
				names[i] = t.Columns[e.Column].Name
			}
			if text := "the same " + strings.Join(names, " and "); !slices.Contains(alternatives, text) {
				alternatives = append(alternatives, text)
			}
		}
		if alternatives == nil {
			tables = append(tables, "any change to "+t.FullName())
		} else {
			tables = append(tables,
				"changes to "+t.FullName()+" with "+strings.Join(alternatives, ", or "))
		}
	}
	return strings.Join(tables, "; ")
}
