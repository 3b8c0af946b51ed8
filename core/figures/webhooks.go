package figures

import "github.com/kalamdb/kalamdb-go/core/internal/webhook"

func (s *Sources) webhooks() []Figure {
	if s.Webhooks == nil {
		return nil
	}
	return webhooks(s.Webhooks.Totals())
}

func webhooks(c webhook.Counts) []Figure {
	return []Figure{
		count("webhooks_handled", c.Handled, "requests", "Events whose procedure has committed."),
		count("webhooks_duplicate", c.Duplicates, "requests",
			"Deliveries of an event that had already been handled."),
		count("webhooks_refused", c.Refused, "requests",
			"Requests with an unknown name, or an invalid signature, timestamp or body."),
		count("webhooks_failed", c.Failed, "requests",
			"Deliveries that the procedure or the database failed, and that the sender must repeat."),
	}
}
