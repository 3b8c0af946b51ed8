package figures

import "github.com/kalamdb/kalamdb-go/core/internal/integrations/model"

func (s *Sources) models() []Figure {
	if s.Exec == nil || s.Exec.Models == nil {
		return nil
	}
	return models(s.Exec.Models.Counts(), s.Exec.Models.Filling())
}

func models(c model.Counts, f model.FillStatus) []Figure {
	return []Figure{
		count("model_calls", c.Calls, "requests", "Requests sent to models, including retries."),
		count("model_failures", c.Failures, "requests", "Those that got no usable response."),
		count("model_calls_limited", c.Limited, "requests",
			"Calls that a limit of calls or tokens has refused."),
		count("model_input_tokens", c.InputTokens, "tokens", "Input tokens that models reported."),
		count("model_cached_tokens", c.CachedTokens, "tokens",
			"The input tokens that providers read from their prompt caches."),
		count("model_output_tokens", c.OutputTokens, "tokens", "Output tokens that models reported."),
		now("embeddings_pending", f.Pending, "rows",
			"Rows known to be waiting for a vector. More are looked for as these are filled."),
		count("embeddings_filled", f.Filled, "rows", "Vectors written to columns with EMBED."),
		count("embeddings_refused", f.Refused, "rows",
			"Texts left without a vector, because they are too long or the model refused them."),
	}
}
