package scan

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// ColdStep describes the segments that a scan of the primary key would read. ok is false if
// there are none.
func (s *Spec) ColdStep(f *expr.Frame, source *Source) (step result.Step, ok bool, err error) {
	if s.Index != nil || s.Match != nil || s.Point ||
		source.Store.Part.Name == "" || source.CurrentOnly {
		return step, false, nil
	}
	w := table.Wanted{Part: source.Store.Part, User: source.Owner, Columns: s.ids, Reverse: s.Reverse,
		Filter: s.ColdFilter(f)}
	if spans := s.ranges.Spans(f, &SpanBuffer{}); len(spans) > 0 {
		w.Lo, w.Hi = spans[0].Lo, spans[len(spans)-1].Hi
	}
	return result.ColdStep(f.Ctx, f.Env, w, s.Few && len(s.Filters) == 0)
}
