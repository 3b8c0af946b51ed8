package migrate

import (
	"context"
	"io"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Replay runs the definitions in files on a temporary server. It leaves out writes of rows, which
// may depend on data that only the real database has.
func Replay(ctx context.Context, c *client.Client, files []*File) error {
	m := &Migrator{Options: Options{Client: c, Out: io.Discard, Warnings: io.Discard}}
	for _, f := range files {
		if f.invalid != nil {
			return f.invalid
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
