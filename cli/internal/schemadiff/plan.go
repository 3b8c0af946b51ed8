package schemadiff

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Step is one statement of a Plan.
type Step struct {
	Namespace string // in which it must run, or "" for any
	SQL       string
	Loss      string // describes the data that it can lose, or is ""
	Note      string // advice for whoever runs it, or ""
	Undo      string // takes it back if a later step fails before the switch, or is ""
	Line      int    // of the definition in the schema file, or 0
	// IsFill marks the place of the handwritten statements. SQL has all of them, and may be empty.
	IsFill bool

	id      objectID
	copies  bool   // it may copy the rows of the table id
	heading string // of the part of the migration that it begins
}

// Plan is the statements that turn one schema into another.
type Plan struct {
	Steps []Step
	// Questions has the drops that may be renames, the likeliest first. After accepting one, compare
	// again, because it can remove and add others.
	Questions []Rename
	// Renamed has the given renames that apply.
	Renamed []Rename
	// Renames has one rename for each table and column whose name changes.
	Renames []Rename
	// Warnings has what to do after the change. Apply adds the server's warnings.
	Warnings []string
	// Unsafe describes the changes that can't be released in one migration, and what to do instead.
	Unsafe []string
	// Unfilled has the new required columns that the fill does not name.
	Unfilled []string
	// RunFill runs the handwritten statements for Apply. It is required if there are any.
	RunFill func(ctx context.Context, c *client.Client, text string) error
	// Getenv returns the secrets for Apply. If it is nil, they are random.
	Getenv func(string) string

	from, to *Schema
}

// Losses describes the data that the plan can lose.
func (p *Plan) Losses() (losses []string) {
	for _, s := range p.Steps {
		if s.Loss != "" && !slices.Contains(losses, s.Loss) {
			losses = append(losses, s.Loss)
		}
	}
	return losses
}

// Changes returns the steps without those for the lock, and without an empty fill.
func (p *Plan) Changes() []Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool {
		return s.SQL == "" || s.id.kind == kindNamespace && IsGuard(s.SQL) &&
			strings.HasPrefix(s.SQL, "ALTER")
	})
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
		if _, err := secretparam.Params(s.SQL, getenv); err != nil && !s.IsFill {
			return p.to.errorAt(s.Line, err)
		}
	}
	for _, s := range p.Steps {
		if s.IsFill {
			if s.SQL == "" {
				continue
			}
			if err := p.RunFill(ctx, c, s.SQL); err != nil {
				return err
			}
			continue
		}
		results, err := s.run(ctx, c, getenv)
		if err != nil {
			if s.Note != "" {
				err = fault.New(fault.CodeOf(err), "%s; %s", fault.From(err).Message, s.Note)
			}
			return p.to.errorAt(s.Line, explain(err, "cannot run %s",
				fault.Excerpt(strings.Join(strings.Fields(s.SQL), " "), 120)))
		}
		for _, warning := range results.Warnings {
			// These are about a state between two steps. Load has reported those of the result.
			if !strings.Contains(warning, " is now invalid: ") && !isGrant(s.SQL) {
				p.Warnings = append(p.Warnings, warning)
			}
		}
	}
	return nil
}

// Verify applies the plan to a temporary server that has the old schema, and checks the result.
func (p *Plan) Verify(ctx context.Context, c *client.Client) error {
	if err := (&Plan{Steps: p.Steps, RunFill: p.RunFill, to: p.to}).Apply(ctx, c); err != nil {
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
