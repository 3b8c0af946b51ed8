package schemadiff

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Step is one statement of a Plan.
type Step struct {
	Namespace string // in which it must run, or "" for any
	SQL       string
	Loss      string // describes the data that it can lose, or is ""
	Note      string // advice for whoever runs it, or ""
	Line      int    // of the definition in the schema file, or 0
}

// Plan is the statements that turn one schema into another.
type Plan struct {
	Steps []Step
	// Questions has the drops that may be renames, the likeliest first. After accepting one, compare
	// again, because it can remove and add others.
	Questions []Rename
	// Renamed has the given renames that apply.
	Renamed []Rename
	// Warnings has what to do after the change. Apply adds the server's warnings.
	Warnings []string
	// Getenv returns the secrets for Apply. If it is nil, they are random.
	Getenv func(string) string

	from, to *Schema
}

// Losses describes the data that the plan can lose.
func (p *Plan) Losses() (losses []string) {
	for _, s := range p.Steps {
		if s.Loss != "" {
			losses = append(losses, s.Loss)
		}
	}
	return losses
}

// Script returns the plan as the text of a migration.
func (p *Plan) Script() string {
	var b strings.Builder
	namespace, explained := "", false
	comment := func(text string) { fmt.Fprintln(&b, "--", strings.Join(strings.Fields(text), " ")) }
	for _, s := range p.Steps {
		if s.Namespace != "" && s.Namespace != namespace {
			namespace = s.Namespace
			fmt.Fprintf(&b, "USE %s;\n", sqltext.Ident(namespace))
		}
		if !explained && strings.Contains(s.SQL, closedName) {
			explained = true
			fmt.Fprintf(&b, "-- %s refuses writes until a table's rules are complete.\n", closedName)
		}
		if s.Loss != "" {
			comment("LOSES DATA: " + s.Loss)
		}
		if s.Note != "" {
			comment("NOTE: " + s.Note)
		}
		if variable, _ := secretparam.Find(s.SQL); variable != "" {
			fmt.Fprintf(&b, "-- The secret comes from the environment variable %s.\n", variable)
		}
		if b.WriteString(s.SQL + ";\n"); strings.Contains(s.SQL, "\n") {
			b.WriteString("\n")
		}
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

func (s Step) run(ctx context.Context, c *client.Client, getenv func(string) string) (
	*client.Results, error,
) {
	params, err := secretparam.Params(s.SQL, getenv)
	if err != nil {
		return nil, err
	}
	return c.Do(ctx, client.Request{SQL: s.SQL, Namespace: s.Namespace, Params: params})
}

// Apply runs the steps, and stops at the first that fails. It runs none if a secret is missing.
func (p *Plan) Apply(ctx context.Context, c *client.Client) error {
	getenv := p.Getenv
	if getenv == nil {
		getenv = secretparam.Random
	}
	for _, s := range p.Steps {
		if _, err := secretparam.Params(s.SQL, getenv); err != nil {
			return p.to.errorAt(s.Line, err)
		}
	}
	for _, s := range p.Steps {
		results, err := s.run(ctx, c, getenv)
		if err != nil {
			if s.Note != "" {
				err = fault.New(fault.CodeOf(err), "%s; %s", fault.From(err).Message, s.Note)
			}
			return p.to.errorAt(s.Line, explain(err, "cannot run %s",
				fault.Excerpt(strings.Join(strings.Fields(s.SQL), " "), 120)))
		}
		for _, warning := range results.Warnings {
			// Later steps repair these, and Load has reported what is invalid in the result.
			if !strings.Contains(warning, " is now invalid: ") {
				p.Warnings = append(p.Warnings, warning)
			}
		}
	}
	return nil
}

// Verify applies the plan to a temporary server that has the old schema, and checks the result.
func (p *Plan) Verify(ctx context.Context, c *client.Client) error {
	if err := (&Plan{Steps: p.Steps, to: p.to}).Apply(ctx, c); err != nil {
		return err
	}
	got, err := Read(ctx, c)
	if err != nil {
		return err
	}
	if list := Differences(p.to, got); len(list) > 0 {
		return fault.New(fault.Unsupported, "cannot generate this change, because afterwards %s; "+
			"make it in smaller steps, or in a migration of your own", commas(list))
	}
	return nil
}
