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

// migrationDiff is one run of kalam migrate diff or rebase.
type migrationDiff struct {
	name, project         string
	renames               []string
	allowDrop, allowDrift bool
	terminal              *bufio.Scanner // nil if nobody can answer

	temp   *client.Client // of the temporary server
	target *schemadiff.Schema
	record schemadiff.RenameRecord
	// fill has the handwritten statements, and fillName their file.
	fill, fillName string
	acceptedLosses []string // by the files that are written again
}

var migrationName = regexp.MustCompile(`^[\pL\pN_-]{1,100}$`)

func migrateDiffCommand(started *bool) *cobra.Command {
	d := migrationDiff{project: "."}
	cmd := &cobra.Command{
		Use:   "diff NAME [DIR]",
		Short: "write the changes of schema.sql as the next migration",
		Long: "Compares schema.sql with the migrations of the project in DIR (default .), and writes\n" +
			"the difference as the next numbered file, into which it moves the statements of fill.sql.\n" +
			"It tests the file on a temporary server, and connects to no other.",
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
			return d.onTemporary(cmd.Context(), d.run)
		},
	}
	d.addFlags(cmd)
	return cmd
}

func (d *migrationDiff) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&d.allowDrop, "allow-drop", false, "write statements that lose data")
	cmd.Flags().BoolVar(&d.allowDrift, "allow-drift", false, allowDriftHelp)
	cmd.Flags().StringArrayVar(&d.renames, "rename", nil,
		"a rename, as namespace.table=new or namespace.table.column=new; can be repeated")
}

// onTemporary reads the project's schema and renames, and calls do with a temporary server.
func (d *migrationDiff) onTemporary(ctx context.Context, do func(context.Context) error,
) (err error) {
	if term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stderr.Fd())) {
		d.terminal = bufio.NewScanner(os.Stdin)
	}
	if d.record, err = schemadiff.ReadRenames(d.project); err != nil {
		return err
	}
	server, err := localserver.Temporary(ctx, d.project)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, server.Close()) }()
	d.temp = server.Root
	if d.target, err = d.loadSchema(ctx, d.temp); err != nil {
		return err
	}
	return do(ctx)
}

func (d *migrationDiff) run(ctx context.Context) (err error) {
	var files []*migrate.File
	if dir := filepath.Join(d.project, migrationsDir); exists(dir) {
		if files, err = migrate.Load(dir); err != nil {
			return err
		}
	}
	d.fillName = filepath.Join(d.project, migrate.FillFile)
	if d.fill, err = migrate.ReadFill(d.fillName); err != nil {
		return err
	}
	plan, err := d.plan(ctx, files, d.record.Pending)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%04d_%s.sql", nextNumber(files), d.name)
	if len(plan.Changes()) == 0 {
		fmt.Println("the migrations already match schema.sql; nothing was written")
	} else if err := d.write(name, lastName(files), plan, ""); err != nil {
		return err
	}
	if d.fill != "" {
		fmt.Printf("moved the statements of %s into it\n", d.fillName)
		if err := os.Remove(d.fillName); err != nil {
			return err
		}
	}
	d.record.Remember(slices.DeleteFunc(d.record.Pending, func(r schemadiff.Rename) bool {
		return !d.target.Has(r.From) // the others may belong to another branch
	})...)
	d.record.Remember(plan.Renames...)
	d.record.Pending = nil
	return d.record.Write(d.project)
}

func nextNumber(files []*migrate.File) int64 {
	if len(files) == 0 {
		return 1
	}
	return files[len(files)-1].Number + 1
}

// replay gives the temporary server the definitions in files.
func (d *migrationDiff) replay(ctx context.Context, files []*migrate.File) error {
	if err := schemadiff.Empty(ctx, d.temp); err != nil {
		return err
	}
	return migrate.Replay(ctx, d.temp, files, d.allowDrift)
}

// plan returns the tested and accepted plan that leads from the files to schema.sql.
func (d *migrationDiff) plan(ctx context.Context, files []*migrate.File,
	confirmed []schemadiff.Rename,
) (*schemadiff.Plan, error) {
	if err := d.replay(ctx, files); err != nil {
		return nil, err
	}
	from, err := schemadiff.Read(ctx, d.temp)
	if err != nil {
		return nil, err
	}
	from.FindFlowSecrets(migrate.Statements(files))
	unwritten := slices.DeleteFunc(slices.Clone(d.record.Remembered), func(r schemadiff.Rename) bool {
		return slices.Contains(confirmed, r) || slices.ContainsFunc(files,
			func(f *migrate.File) bool { return slices.Contains(f.Renames(), r) })
	})
	for _, f := range files { // another branch may have renamed the same table or column
		for _, r := range f.Renames() {
			confirmed, unwritten = r.ApplyTo(confirmed, from), r.ApplyTo(unwritten, from)
		}
	}
	harmless := schemadiff.Harmless(unwritten, from, d.target)
	plan, err := d.compare(from, slices.Concat(harmless, confirmed))
	if err != nil {
		return nil, err
	}
	if plan.Unsafe != nil {
		return nil, notWritten("%s", strings.Join(plan.Unsafe, ". Also, "))
	}
	plan.RunFill = func(ctx context.Context, c *client.Client, text string) error {
		return migrate.RunFill(ctx, c, d.fillName, text, true, os.Stderr)
	}
	if err := plan.Verify(ctx, d.temp); err != nil {
		return nil, err
	}
	if err := migrate.CheckScript(plan.Script()); err != nil {
		return nil, notWritten("%s", fault.From(err).Message)
	}
	if broken, err := schemadiff.NewlyBroken(ctx, d.temp, from); err != nil {
		return nil, err
	} else if broken != nil {
		return nil, notWritten("the change would break %s; correct that in schema.sql",
			strings.Join(broken, "; and "))
	}
	if err := d.acceptLosses(plan, slices.Concat(unwritten, confirmed)); err != nil {
		return nil, err
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintln(os.Stderr, "warning:", shell.Printable(warning))
	}
	for _, column := range plan.Unfilled {
		fmt.Fprintf(os.Stderr, "warning: nothing fills the required column %s; if the table has rows, "+
			"write an UPDATE below the line %s\n", shell.Printable(column), schemadiff.FillStart)
	}
	return plan, nil
}

func notWritten(format string, args ...any) error {
	return fault.New(fault.InvalidParameter, "nothing was written, because "+format, args...)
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

// compare adds the renames from the flags and the terminal to those that are known.
func (d *migrationDiff) compare(from *schemadiff.Schema, renames []schemadiff.Rename) (
	*schemadiff.Plan, error,
) {
	recorded := len(renames)
	for _, text := range d.renames {
		r, err := schemadiff.ParseRename(text)
		if err != nil {
			return nil, usageError{err}
		}
		if !slices.Contains(renames, r) {
			renames = append(renames, r)
		}
	}
	for asked := make(map[schemadiff.Rename]bool); ; {
		plan, err := schemadiff.CompareWithFill(from, d.target, renames, d.fill)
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

// acceptLosses returns an error unless the user accepts what the plan loses. --allow-drop does not
// cover what she has once called renamed.
func (d *migrationDiff) acceptLosses(plan *schemadiff.Plan, renames []schemadiff.Rename) error {
	accepted := true
	for _, loss := range plan.Losses() {
		fmt.Fprintln(os.Stderr, "loses data:", shell.Printable(loss))
		for part := range strings.SplitSeq(loss, "; ") {
			accepted = accepted && slices.Contains(d.acceptedLosses, part)
		}
	}
	if d.terminal == nil && !accepted {
		for _, r := range plan.Questions {
			fmt.Fprintln(os.Stderr, "if this is a rename, pass --rename", shell.Printable(r.String()))
		}
	}
	for _, r := range renames {
		if !accepted && plan.Drops(r.From) && !slices.ContainsFunc(plan.Renames, r.TakesName) &&
			!d.confirm(r.From+" was renamed to "+r.To+" earlier. Drop it all the same?") {
			return notWritten("it would drop %s, which was renamed to %s. Pass --rename %[1]s=NAME with "+
				"its present name, or if it is really gone, delete its line from %[3]s", r.From, r.To,
				schemadiff.RenamesFile)
		}
	}
	if accepted || d.allowDrop || d.confirm("Write the migration anyway?") {
		return nil
	}
	return notWritten("the migration loses data; to accept that, pass --allow-drop")
}

// lastName returns the name of the last file, or "".
func lastName(files []*migrate.File) string {
	if len(files) == 0 {
		return ""
	}
	return files[len(files)-1].Name
}

// write saves a plan as the migration after previous, followed by more statements.
func (d *migrationDiff) write(name, previous string, plan *schemadiff.Plan, more string) error {
	dir := filepath.Join(d.project, migrationsDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// kalam migrate ignores hidden files, so it never sees a part of this one.
	hidden, path := filepath.Join(dir, "."+name), filepath.Join(dir, name)
	header, rest, _ := strings.Cut(plan.Script(), "\n")
	if previous != "" {
		header += "\n" + schemadiff.AfterPrefix + previous
	}
	if err := os.WriteFile(hidden, []byte(header+"\n"+rest+more), 0o644); err != nil {
		return err
	}
	if err := os.Rename(hidden, path); err != nil {
		return err
	}
	_, err := fmt.Printf("wrote %s with %s; review it, and apply it with kalam migrate\n", path,
		units.Count(len(plan.Changes()), "statement"))
	return err
}
