package schemadiff

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func (o *object) isInvoker() bool {
	head, _, _ := strings.Cut(strings.Join(sqltext.Words(o.text), "\x00"), "\x00do\x00")
	return strings.Contains(head, "\x00security\x00invoker")
}

// warnOfWaitingRuns comments on the step that has just replaced a flow, if the old version may use
// a name that is gone.
func (c *comparison) warnOfWaitingRuns(old *object) {
	if old.id.kind == kindFlow && slices.ContainsFunc(c.changes, func(t *tableChange) bool {
		return mentions(old.text, t.oldID.name) && (t.vanishes() || mentions(old.text, t.removed...))
	}) {
		note := fmt.Sprintf("waiting runs of %s keep the old version, which uses a renamed or dropped "+
			"name; once they have failed, run RETRY FLOW %s CURRENT VERSION", old.id, old.id.path())
		c.last(phasePrograms).Note, c.Warnings = note, append(c.Warnings, note)
	}
}

// NewlyBroken describes the procedures and flows that would fail on a temporary server, although
// they work in the schema before. It may leave that server with either schema.
func NewlyBroken(ctx context.Context, c *client.Client, before *Schema) (list []string, _ error) {
	now, err := brokenPrograms(ctx, c, before)
	if err != nil || len(now) == 0 {
		return nil, err
	}
	if err := Restore(ctx, c, before); err != nil {
		return nil, err
	}
	earlier, err := brokenPrograms(ctx, c, before)
	for _, name := range without(sortedKeys(now), sortedKeys(earlier)) {
		list = append(list, name+": "+now[name])
	}
	return list, err
}

// brokenPrograms returns the first problem of each procedure and flow that is also in known. The
// server reports it when the program is replaced by itself.
func brokenPrograms(ctx context.Context, c *client.Client, known *Schema,
) (map[string]string, error) {
	s, err := Read(ctx, c)
	if err != nil {
		return nil, err
	}
	broken := make(map[string]string)
	for _, o := range slices.Concat(s.all(kindProcedure), s.all(kindFlow)) {
		if known.byID[o.id] == nil {
			continue
		}
		results, err := o.defineAgain(ctx, c)
		if e := fault.From(err); err != nil && (ctx.Err() != nil || e.Code.Info().Retryable) {
			return nil, err
		} else if err != nil {
			broken[o.id.String()] = e.Message
			continue
		}
		for _, warning := range slices.Backward(results.Warnings) {
			if _, problem, ok := strings.Cut(warning, " would fail now: "); ok {
				broken[o.id.String()] = problem
			}
		}
	}
	return broken, nil
}

func (o *object) defineAgain(ctx context.Context, c *client.Client) (*client.Results, error) {
	return c.Do(ctx, client.Request{Namespace: o.id.namespace, SQL: "CREATE OR REPLACE " + o.text})
}
