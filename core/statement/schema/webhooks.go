package schema

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// bindWebhooks returns a part for each webhook, with the first error of its procedure in bound.
func (s *Schema) bindWebhooks(bound []dependant.Part) (parts []dependant.Part, err error) {
	all, err := webhook.All(s.Tables.DB)
	for _, d := range all {
		parts = append(parts, dependant.Part{Object: "webhook " + d.Name,
			Remedy:  "its deliveries fail until you replace the procedure or undo the change",
			Binding: dependant.Binding{Err: d.CheckSteps(bound)}})
	}
	return parts, err
}

// keepWebhookEvents refuses to replace t by next, or to drop or truncate it if next is nil, if a
// webhook could then no longer record its events or recognize those that it has handled.
func (s *steps) keepWebhookEvents(t, next *ddl.Table) error {
	if !webhook.Breaks(t, next) {
		return nil
	}
	all, err := webhook.All(s.DB)
	for _, d := range all {
		if d.Namespace == t.Namespace {
			return fault.New(fault.InUse, "the change would break webhook %s, which records its "+
				"handled events in %s; drop the webhook first. Without those rows, an event is applied "+
				"again if it is delivered again", d.Name, t.FullName())
		}
	}
	return err
}
