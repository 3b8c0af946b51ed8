// Package webhookstmt has the statements that define and list incoming webhooks. Changes hold the
// schema's lock, so none of them races with DROP NAMESPACE. It starts no goroutines.
package webhookstmt

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Parts are the dependencies of the statements. All are required.
type Parts struct {
	Tables   *system.Tables
	Schema   *schema.Schema
	Accounts *system.Accounts
	Receiver *webhook.Receiver
	Now      func() time.Time
}

// Statements returns the statements about webhooks, or none without a Receiver.
func Statements(p Parts) statement.Table {
	if p.Receiver == nil {
		return nil
	}
	return statement.Table{
		dialect.CreateWebhook: {Change: statement.Change(p.create), Who: access.DBA, Secret: true},
		dialect.DropWebhook:   {Change: statement.Change(p.drop), Who: access.DBA},
		dialect.ShowWebhooks:  {Run: statement.Run(p.list), Who: access.DBA},
	}
}

// change calls f with the stored definition, whose Seq is 0 if there is none, while no other change
// of the schema runs.
func (p *Parts) change(ctx context.Context, c *statement.Call, name string,
	f func(context.Context, *system.Tables, *webhook.Definition) (string, error),
) (string, error) {
	return p.Schema.Exclusively(ctx, func(ctx context.Context, t *system.Tables) (string, error) {
		var old webhook.Definition
		var err error
		if old.Seq, err = t.Get(catalog.KeptWebhooks, name, &old); err != nil {
			return "", err
		}
		return f(ctx, t, &old)
	})
}

func (p *Parts) create(ctx context.Context, c *statement.Call, n *ast.CreateWebhook) (
	string, error,
) {
	ns, err := c.In(n.Procedure.Namespace)
	if err != nil {
		return "", err
	}
	d := &webhook.Definition{Name: n.Name, Verify: n.Verify, Namespace: ns,
		Procedure: n.Procedure.Name, By: c.ID.Caller, Created: p.Now().UTC()}
	if err := p.Receiver.SetSecret(d, n.Secret); err != nil {
		return "", err
	}
	var warnings []string
	if warning := webhook.SecretWarning(n.Verify, n.Secret); warning != "" {
		warnings = append(warnings, warning)
	}
	// Creating the table takes the lock itself, so a first pass keeps a refusal from leaving one.
	_, err = p.change(ctx, c, n.Name, func(_ context.Context, _ *system.Tables,
		old *webhook.Definition,
	) (string, error) {
		if _, err := p.checkCreate(n, old, d); err != nil {
			return "", err
		}
		all, err := webhook.All(p.Tables.DB)
		warnings = append(warnings, webhook.LostRecords(p.Schema.Catalog.Snapshot(), ns, all)...)
		return "", err
	})
	if err == nil {
		err = p.createEventsTable(applied.WithRequest(ctx, nil), c, d) // not the decisive write
	}
	if err != nil {
		return "", err
	}
	return p.change(ctx, c, n.Name, func(ctx context.Context, t *system.Tables,
		old *webhook.Definition,
	) (string, error) {
		called, err := p.checkCreate(n, old, d)
		if err == nil {
			err = webhook.CheckEventsTable(p.Schema.Catalog.Snapshot(), ns)
		}
		if err != nil {
			return "", err
		}
		c.Warnings = new(append(warnings, p.warnings(ctx, old, d, called)...))
		verb := "created"
		if old.Seq != 0 {
			verb = "replaced"
		}
		return fmt.Sprintf("webhook %s %s; its address is /v1/hooks/%[1]s", d.Name, verb),
			t.Put(applied.Mark(ctx), catalog.KeptWebhooks, d.Name, d, old.Seq)
	})
}

func (p *Parts) checkCreate(n *ast.CreateWebhook, old, d *webhook.Definition) (
	*procedure.Procedure, error,
) {
	if old.Seq != 0 && !n.Replace {
		return nil, fault.New(fault.AlreadyExists,
			"webhook %s already exists; use CREATE OR REPLACE WEBHOOK", d.Name)
	}
	return p.callableProcedure(d)
}

// callableProcedure returns the webhook's procedure, or why a delivery could not call it.
func (p *Parts) callableProcedure(d *webhook.Definition) (*procedure.Procedure, error) {
	var def procedure.Definition
	switch seq, err := p.Tables.Get(catalog.KeptProcedures, d.ProcedureName(), &def); {
	case err != nil:
		return nil, err
	case seq == 0:
		return nil, procedure.NotFound(d.ProcedureName())
	}
	program, err := def.Compile()
	if err == nil {
		err = webhook.CheckProcedure(def.FullName(), &program)
	}
	if err != nil {
		return nil, err
	}
	definer, _, err := p.Accounts.Account(def.By)
	if problem := def.DefinerProblem(definer); err == nil && problem != "" {
		err = fault.New(fault.PermissionDenied, "procedure %s can't run, because %s; define it again "+
			"with CREATE OR REPLACE PROCEDURE", def.FullName(), problem)
	}
	return &procedure.Procedure{Definition: def, Program: program}, err
}

func (p *Parts) createEventsTable(ctx context.Context, c *statement.Call, d *webhook.Definition,
) error {
	parsed, err := dialect.Parse(webhook.CreateEventsTable(d.Namespace), dialect.Limits{})
	if err != nil {
		return err
	}
	create := &statement.Call{ID: c.ID, Sender: c.Sender, Runner: c.Runner, Statement: &parsed[0]}
	_, err = p.Schema.Statements()[dialect.CreateSharedTable].Change(ctx, create)
	return err
}

// warnings names a procedure that can't run yet, and the ways in which the records of events may
// part from their effects.
func (p *Parts) warnings(ctx context.Context, old, d *webhook.Definition,
	called *procedure.Procedure,
) (list []string) {
	if err := p.checkSteps(ctx, d, called); err != nil {
		list = append(list, "deliveries will fail, because "+fault.From(err).Message)
	}
	if old.Seq != 0 && old.Namespace != d.Namespace {
		list = append(list, fmt.Sprintf("the events handled so far are recorded in %s.%s, and run "+
			"again if they are delivered again; unless %s is a restored copy, copy those rows to "+
			"%[3]s.%[2]s", old.Namespace, webhook.EventsTable, d.Namespace))
	}
	for _, other := range p.Schema.Catalog.Snapshot().Namespaces() {
		if other.Name != d.Namespace && called.Program.NamesNamespace(other.Name) {
			list = append(list, fmt.Sprintf("procedure %s uses namespace %s, but its events are "+
				"recorded in %s; if it writes there, always restore both to the same moment",
				d.ProcedureName(), other.Name, d.Namespace))
		}
	}
	return list
}

func (p *Parts) drop(ctx context.Context, c *statement.Call, n *ast.DropWebhook) (string, error) {
	return p.change(ctx, c, n.Name, func(ctx context.Context, t *system.Tables,
		d *webhook.Definition,
	) (string, error) {
		switch {
		case d.Seq == 0 && n.IfExists:
			return fmt.Sprintf("webhook %s does not exist", n.Name), nil
		case d.Seq == 0:
			return "", fault.New(fault.NotFound, "webhook %s does not exist; SHOW WEBHOOKS lists them",
				n.Name)
		}
		return fmt.Sprintf("webhook %s dropped; its events stay recorded in %s.%s", d.Name,
				d.Namespace, webhook.EventsTable),
			t.Write(applied.Mark(ctx), catalog.KeptWebhooks.Delete(d.Name, d.Seq))
	})
}
