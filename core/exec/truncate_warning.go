package exec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/core/session"
)

// warnOfTruncate adds a warning to the result of a TRUNCATE that was sent for one user or group,
// because its sender probably expects it to remove only that owner's rows.
func warnOfTruncate(id session.Identity, res *Result) {
	if id.As != "" || id.Group != "" {
		res.Warnings = append(slices.Clip(res.Warnings), "TRUNCATE removed all rows of the table, "+
			"not only those of "+id.Owner().Shown()+"; use DELETE to remove one owner's rows")
	}
}
