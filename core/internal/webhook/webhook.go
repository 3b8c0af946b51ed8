// Package webhook receives incoming webhooks: it holds their stored form, verifies signatures, and
// counts the outcomes. core/exec runs the procedure, core/statement/internal/webhookstmt changes
// definitions, and server/httpapi reads the requests. It starts no goroutines.
//
// An event takes effect once because its id is inserted into [EventsTable] in the procedure's
// transaction. That is an ordinary SHARED table in the procedure's namespace, so replication,
// backups, restores and dumps keep it consistent with the effects, and none of them knows about
// webhooks. See docs/adr/0085-incoming-webhooks.md.
package webhook

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Definition is a document of catalog.KeptWebhooks; see docs/format/catalogue.md.
type Definition struct {
	Name      string            `json:"name"`
	Verify    string            `json:"verify"`
	Sealed    []byte            `json:"sealed"`    // the secret, encrypted for SealLabel
	Namespace ident.NamespaceID `json:"namespace"` // of the procedure and of EventsTable
	Procedure string            `json:"procedure"`
	By        ident.UserID      `json:"by,omitempty"` // "" after their erasure
	Created   time.Time         `json:"created"`      // or last replaced

	Seq clock.Seq `json:"-"` // of the document; set by All
}

// ProcedureName returns the procedure's name with its namespace.
func (d *Definition) ProcedureName() string { return procedure.Key(d.Namespace, d.Procedure) }

// SealLabel binds the encrypted secret to its webhook.
func (d *Definition) SealLabel() string { return "webhook:" + d.Name }

// CheckSteps returns an error if one of the bound parts belongs to the webhook's procedure and
// can't run. Steps have no conditions, so every call then fails.
func (d *Definition) CheckSteps(parts []dependant.Part) error {
	object := "procedure " + d.ProcedureName()
	for _, part := range parts {
		if part.Object != object || part.Err == nil {
			continue
		}
		if part.Name != "" {
			object += " (" + part.Name + ")"
		}
		cause, _, _ := strings.Cut(fault.From(part.Err).Message, "; ")
		return fault.New(fault.PreconditionFailed, "%s can't run: %s; replace the procedure, or "+
			"provide what it needs", object, cause)
	}
	return nil
}

// All returns the definitions, ordered by name.
func All(db *store.DB) (all []Definition, err error) {
	v := db.View()
	defer v.Release()
	err = catalog.KeptWebhooks.EachNamed(db, v, func(
		_ ident.UserID, _ string, seq clock.Seq, decode func(any) error,
	) error {
		all = append(all, Definition{Seq: seq})
		return decode(&all[len(all)-1])
	})
	return all, err
}

// CheckProcedure returns an error unless a webhook can call the procedure. An invoker's procedure
// is refused because a sender has no rights of its own, and lending it a dba's would hand them to
// any service that may replace the procedure.
func CheckProcedure(name string, p *procedure.Program) error {
	if len(p.Params) == 0 || p.MinArguments() > 1 ||
		p.Params[0].Type.Kind != value.JSON && p.Params[0].Type.Kind != value.Text {
		return fault.New(fault.InvalidParameter, "procedure %s does not take exactly one JSON "+
			"parameter; define it as %[1]s(body JSON), and give any other parameter a DEFAULT", name)
	}
	if p.Invoker {
		return fault.New(fault.InvalidParameter, "procedure %s has SQL SECURITY INVOKER, but its "+
			"caller has no rights here; define it without that option", name)
	}
	return nil
}
