package migrate

import (
	"context"
	"io"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Replay runs the definitions in files on a temporary server. It leaves out writes of rows, which
// may depend on data that only the real database has. allowDrift is as in Options.
func Replay(ctx context.Context, c *client.Client, files []*File, allowDrift bool) error {
	m := silent(c)
	m.AllowDrift = allowDrift
	for _, f := range files {
		if f.invalid != nil {
			return f.invalid
		}
		if err := m.checkExpectations(ctx, c, f); err != nil {
			return err
		}
		for _, s := range f.steps {
			if !s.defines() {
				continue
			}
			if failure := m.try(ctx, f, &s); failure != nil && !s.usesData() {
				return invalid("line %d of %s fails on an empty database: %s", s.line(), f.Name,
					fault.From(failure.Err).Message)
			}
		}
	}
	return nil
}

// silent returns a Migrator that prints and records nothing.
func silent(c *client.Client) *Migrator {
	return &Migrator{Options: Options{Client: c, Out: io.Discard, Warnings: io.Discard}}
}
