package shell

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// ExportName returns a name for an export of what an owner has today.
func ExportName(owner string) string {
	name := []rune(cmp.Or(owner, "export"))
	for i, r := range name {
		if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_' {
			name[i] = '_'
		}
	}
	return string(name) + "-" + time.Now().Format(time.DateOnly) + ".zip"
}

// SaveExport writes all that an owner has into a file, whole or not at all, and returns its size.
// It replaces a file of that name.
func SaveExport(ctx context.Context, c *client.Client, o client.ExportOptions, to string) (
	size int64, err error,
) {
	from, err := c.Export(ctx, o)
	if err != nil {
		return 0, err
	}
	defer from.Close() // it was read to its end, or in vain
	part, err := os.CreateTemp(filepath.Dir(to), ".kalam-export-")
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(part, from)
	if err = errors.Join(err, part.Close()); err == nil {
		err = os.Rename(part.Name(), to)
	}
	if err != nil {
		return 0, errors.Join(err, os.Remove(part.Name()))
	}
	return from.Size, nil
}

// metaExport saves what the caller has, or the group that \group has set.
func (s *Shell) metaExport(ctx context.Context, to string) error {
	to = cmp.Or(unquoted(to), ExportName(cmp.Or(s.group, s.target.As, s.opts.User)))
	if _, err := os.Lstat(to); err == nil {
		return s.refuse(fault.New(fault.InvalidParameter,
			"%s already exists; choose another file name", to))
	}
	return s.work(ctx, func(ctx context.Context) error {
		size, err := SaveExport(ctx, s.client, client.ExportOptions{Group: s.group}, to)
		if err == nil {
			s.say("exported %s to %s", units.Count(size, "byte"), Printable(to))
		}
		return err
	})
}

// Importing is a file that \import brings into a table.
type Importing struct {
	Client      *client.Client
	Target      Target
	Group       string // "" for the user's own rows
	Table, File string
	Out         io.Writer
}

// metaImport brings a file into a table. What stands behind the table is the file's name.
func (s *Shell) metaImport(ctx context.Context, args string) error {
	if err := s.requireNoTransaction(`\import`); err != nil {
		return err
	}
	table, file, _ := strings.Cut(args, " ")
	file = unquoted(strings.TrimSpace(file))
	if file == "" || s.opts.Import == nil {
		return s.refuse(fault.New(fault.InvalidParameter,
			`a table and a file are required, as in \import namespace.table file.csv`))
	}
	if s.dryRun || s.label != "" {
		return s.refuse(fault.New(fault.Unsupported,
			`\import supports neither dry runs nor labels; run \dry-run off and \label . first`))
	}
	if !strings.Contains(table, ".") && s.namespace != "" {
		table = sqltext.IdentIfNeeded(s.namespace) + "." + table
	}
	return s.work(ctx, func(ctx context.Context) error {
		return s.opts.Import(ctx, Importing{Client: s.client, Target: s.target, Group: s.group,
			Table: table, File: file, Out: s.err})
	})
}

// work does what is no statement, until the user's Ctrl-C, and prints its error.
func (s *Shell) work(ctx context.Context, f func(context.Context) error) error {
	if err := s.busy(ctx, f); err != nil {
		return s.refuse(err)
	}
	return nil
}

// unquoted returns a file's name without the quotes around it.
func unquoted(name string) string {
	if n := len(name); n > 1 && name[0] == name[n-1] && (name[0] == '\'' || name[0] == '"') {
		return name[1 : n-1]
	}
	return name
}
