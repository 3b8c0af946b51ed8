package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// models reports the models that can't be called, and the embedding columns that are not filled.
func models(ctx context.Context, s *Server) (found []Finding, err error) {
	// A role that may not see the problems fails here; SHOW MODELS would only leave them out.
	if _, err := s.Query(ctx, "SELECT 1 FROM system.flows LIMIT 1"); err != nil {
		return nil, err
	}
	rows, err := s.Query(ctx, "SHOW MODELS")
	if fault.Is(err, fault.InvalidSQL) || fault.Is(err, fault.Unsupported) { // before release 0.4
		return nil, errNotApplicable
	} else if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errNotApplicable
	}
	for _, r := range rows {
		if problem := r[len(r)-1]; len(r) > 1 && problem != "" {
			found = append(found, Finding{Urgency: Soon,
				What: fmt.Sprintf("Model %s has a problem: %s.", r[0], problem),
				Do: "Fix the cause; waiting rows of embedding columns are then filled. " +
					"See docs/data/embedding-columns.md#monitoring."})
		}
	}
	refused, err := stat(ctx, s, "embeddings_refused")
	if refused > 0 {
		found = append(found, Finding{Urgency: Hint,
			What: fmt.Sprintf("%s got no vector since the server started, so searches by meaning "+
				"miss those rows.", units.Count(refused, "text")),
			Do: "The server's log has the reasons. Embed only the start of long texts, as in " +
				"docs/data/embedding-columns.md."})
	}
	return found, err
}
