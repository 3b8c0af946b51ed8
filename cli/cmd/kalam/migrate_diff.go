package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/localserver"
	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// migrationDiff is one run of kalam migrate diff.
type migrationDiff struct {
	name, project string
	renames       []string
	allowDrop     bool
	terminal      *bufio.Scanner // nil if nobody can answer
}

var migrationName = regexp.MustCompile(`^[\pL\pN_-]{1,100}$`)

func migrateDiffCommand(started *bool) *cobra.Command {
	d := migrationDiff{project: "."}
	cmd := &cobra.Command{
		Use:   "diff NAME [DIR]",
		Short: "write the changes of schema.sql as the next migration",
		Long: "Compares schema.sql with the migrations of the project in DIR (default .), and writes\n" +
			"the difference as the next numbered file. It tests the file on a temporary server, and\n" +
			"connects to no other.",
		Example: "  kalam migrate diff add_tags\n" +
			"  kalam migrate diff tidy --rename app.notes.body=text --allow-drop",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 2 || !migrationName.MatchString(args[0]) {
				return usageError{errors.New("expected a name of letters, digits, _ and -, as in " +
					"kalam migrate diff add_tags")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if *started, d.name = true, args[0]; len(args) == 2 {
				d.project = args[1]
			}
			if term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stderr.Fd())) {
				d.terminal = bufio.NewScanner(os.Stdin)
			}
			return d.run(cmd.Context())
		},
	}
	cmd.Flags().BoolVar(&d.allowDrop, "allow-drop", false, "write statements that lose data")
	cmd.Flags().StringArrayVar(&d.renames, "rename", nil,
		"a rename, as namespace.table=new or namespace.table.column=new; can be repeated")
	return cmd
}

func (d *migrationDiff) run(ctx context.Context) (err error) {
	var files []*migrate.File
	if dir := filepath.Join(d.project, migrationsDir); exists(dir) {
		if files, err = migrate.Load(dir); err != nil {
			return err
		}
	}
	server, err := localserver.Temporary(ctx, d.project)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, server.Close()) }()
	to, err := d.loadSchema(ctx, server.Root)
	if err != nil {
		return err
	}
	if err := schemadiff.Empty(ctx, server.Root); err != nil {
		return err
	}
	if err := migrate.Replay(ctx, server.Root, files); err != nil {
		return err
	}
	from, err := schemadiff.Read(ctx, server.Root)
	if err != nil {
		return err
	}
	from.FindFlowSecrets(migrate.Statements(files))
	plan, err := d.compare(from, to)
	if err != nil {
		return err
	}
	if err := plan.Verify(ctx, server.Root); err != nil {
		return err
	}
	if err := d.acceptLosses(plan); err != nil {
		return err
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintln(os.Stderr, "warning:", shell.Printable(warning))
	}
	if len(plan.Steps) == 0 {
		fmt.Println("the migrations already match schema.sql; nothing was written")
	} else if err := d.write(plan, files); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(d.project, schemadiff.RenamesFile))
}

func (d *migrationDiff) loadSchema(ctx context.Context, c *client.Client) (
	*schemadiff.Schema, error,
) {
	path := filepath.Join(d.project, "schema.sql")
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fault.New(fault.InvalidParameter, "%v; name the folder of a project that has its "+
			"whole schema in schema.sql", err)
	}
	text, err := migrate.Decode(path, data)
	if err != nil {
		return nil, err
	}
	s, err := schemadiff.Load(ctx, c, path, text)
	if err != nil {
		return nil, err
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(os.Stderr, "warning:", shell.Printable(warning))
	}
	return s, nil
}

// compare takes the renames from kalam dev, the flags and the terminal.
func (d *migrationDiff) compare(from, to *schemadiff.Schema) (*schemadiff.Plan, error) {
	renames, err := schemadiff.RecordedRenames(d.project)
	if err != nil {
		return nil, err
	}
	recorded := len(renames)
	for _, text := range d.renames {
		r, err := schemadiff.ParseRename(text)
		if err != nil {
			return nil, usageError{err}
		}
		renames = append(renames, r)
	}
	for asked := make(map[schemadiff.Rename]bool); ; {
		plan, err := schemadiff.Compare(from, to, renames)
		if err != nil {
			return nil, err
		}
		for _, r := range renames[recorded:] {
			if !slices.Contains(plan.Renamed, r) {
				return nil, fault.New(fault.InvalidParameter, "--rename %s matches nothing; give a full "+
					"name from the migrations, and the last part of its name in schema.sql", r)
			}
		}
		at := slices.IndexFunc(plan.Questions, func(r schemadiff.Rename) bool { return !asked[r] })
		if at < 0 || d.terminal == nil {
			return plan, nil
		}
		r := plan.Questions[at]
		if asked[r] = true; d.confirm("Was " + r.From + " renamed to " + r.To + "?") {
			renames = append(renames, r)
		}
	}
}

func (d *migrationDiff) confirm(question string) bool {
	if d.terminal == nil {
		return false
	}
	fmt.Fprint(os.Stderr, shell.Printable(question), " [y/N] ")
	return d.terminal.Scan() &&
		slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(d.terminal.Text())))
}

func (d *migrationDiff) acceptLosses(plan *schemadiff.Plan) error {
	for _, loss := range plan.Losses() {
		fmt.Fprintln(os.Stderr, "loses data:", shell.Printable(loss))
	}
	if d.terminal == nil {
		for _, r := range plan.Questions {
			fmt.Fprintln(os.Stderr, "if this is a rename, pass --rename", shell.Printable(r.String()))
		}
	}
	if plan.Losses() == nil || d.allowDrop || d.confirm("Write the migration anyway?") {
		return nil
	}
	return fault.New(fault.InvalidParameter,
		"nothing was written, because the migration loses data; to accept that, pass --allow-drop")
}

func (d *migrationDiff) write(plan *schemadiff.Plan, files []*migrate.File) error {
	number := int64(1)
	if len(files) > 0 {
		number += files[len(files)-1].Number
	}
	dir, name := filepath.Join(d.project, migrationsDir), fmt.Sprintf("%04d_%s.sql", number, d.name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// kalam migrate ignores hidden files, so it never sees a part of this one.
	hidden, path := filepath.Join(dir, "."+name), filepath.Join(dir, name)
	text := "-- Generated from schema.sql by kalam migrate diff.\n" + plan.Script()
	if err := os.WriteFile(hidden, []byte(text), 0o644); err != nil {
		return err
	}
	if err := os.Rename(hidden, path); err != nil {
		return err
	}
	_, err := fmt.Printf("wrote %s with %s; review it, and apply it with kalam migrate\n", path,
		units.Count(len(plan.Steps), "statement"))
	return err
}
