package procedurestmt

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/statement"
)

// warnOfWebhooks names the webhooks that can no longer call a procedure, which is being dropped or
// has the definition d.
func (p *Parts) warnOfWebhooks(c *statement.Call, d *procedure.Definition, dropped bool) error {
	problem := procedure.NotFound(d.FullName())
	if !dropped {
		program, err := d.Compile()
		if err != nil {
			return err
		}
		if problem = webhook.CheckProcedure(d.FullName(), &program); problem == nil {
			return nil
		}
	}
	cause, _, _ := strings.Cut(fault.From(problem).Message, "; ")
	all, err := webhook.All(p.Tables.DB)
	for _, hook := range all {
		if hook.ProcedureName() == d.FullName() {
			warn(c, fmt.Sprintf("webhook %s is now invalid: %s; its deliveries fail until you define "+
				"the procedure again, or replace or drop the webhook", hook.Name, cause))
		}
	}
	return err
}
