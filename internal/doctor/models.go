package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// models reports the models that can't be called or have no cap, and the embedding columns that
// are not filled.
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
	open, err := admitsStrangers(ctx, s)
	if err != nil {
		return nil, err
	}
	public, err := s.Query(ctx, "SELECT 1 FROM system.stranger_access WHERE scope = 'visitors'")
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		found = append(found, modelCap(r, open || len(public) > 0)...)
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

// modelCap checks the cap in a row of SHOW MODELS. Grants don't show whether strangers can cause
// calls, since flows, procedures and embedding columns need none.
func modelCap(r []string, hasStrangers bool) []Finding {
	const api, dailyTokens, tokensToday = 1, 11, 12
	if len(r) <= api || r[api] == "" { // a missing model
		return nil
	}
	cell := ""
	if len(r) > tokensToday { // otherwise no model has a cap
		cell = r[dailyTokens]
	}
	switch limit := number(cell); {
	case limit == 0 && hasStrangers:
		return []Finding{{Urgency: Hint,
			What: fmt.Sprintf("Model %s has no daily cap, and strangers can use this server.", r[0]),
			Do:   "If they can cause its calls, limit the bill; see docs/data/model-costs.md.",
			SQL:  fmt.Sprintf("ALTER MODEL `%s` SET (daily_tokens = 1000000)", r[0])}}
	case limit > 0 && number(r[tokensToday]) >= limit:
		return []Finding{{Urgency: Soon,
			What: fmt.Sprintf("Model %s has reached its cap of %s tokens today.", r[0], r[dailyTokens]),
			Do:   "Raise daily_tokens, or set limits.user.model_tokens. To see who has used them:",
			SQL: "SELECT * FROM system.model_usage WHERE day = UTC_DATE() " +
				"ORDER BY input_tokens + output_tokens DESC LIMIT 20"}}
	}
	return nil
}
