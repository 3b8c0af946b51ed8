package bulk

import (
	"maps"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
)

// ShownTo returns a job of any kind as a caller may see it. A statement's parameters may be values
// of a flow's run, and its error may quote them, so a read-only caller gets neither.
func ShownTo(id session.Identity, rec job.Record) job.Record {
	if !id.ReadOnly || rec.Params["$1"] == "" {
		return rec
	}
	rec.Params = maps.Clone(rec.Params)
	for name := range rec.Params {
		if strings.HasPrefix(name, "$") {
			rec.Params[name] = privacy.HiddenFromReadOnly
		}
	}
	if rec.Error != "" {
		rec.Error = privacy.HiddenFromReadOnly
	}
	return rec
}
