package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// migrationRebase is one run of kalam migrate rebase.
type migrationRebase struct {
	migrationDiff
	login             migrateFlags
	released, pending []*migrate.File
}

func migrateRebaseCommand(started *bool) *cobra.Command {
	r := migrationRebase{migrationDiff: migrationDiff{project: "."}}
	cmd := &cobra.Command{
		Use:   "rebase [FILE...]",
		Short: "after a merge, write the unreleased migrations again",
		Long: "Moves the named migrations after all others, and generates those again that " +
			"conflict with\n" +
			"them, from the merged schema.sql. Handwritten statements and renames are kept. Without\n" +
			"names, it takes the files that the database at --url has not applied, and changes nothing\n" +
			"there.",
		Example: "  kalam migrate rebase migrations/0007_add_tags.sql\n" +
			"  kalam migrate rebase --url https://db.example.com -u deploy",
		RunE: func(cmd *cobra.Command, args []string) error {
			*started = true
			if err := r.selectFiles(cmd.Context(), args); err != nil {
				return err
			}
			return r.onTemporary(cmd.Context(), r.run)
		},
	}
	r.addFlags(cmd)
	r.login.addHistory(cmd)
	return cmd
}

// selectFiles divides the project's migrations into the released ones and the pending ones.
func (r *migrationRebase) selectFiles(ctx context.Context, args []string) error {
	if len(args) > 0 && filepath.Base(filepath.Dir(args[0])) == migrationsDir {
		r.project = filepath.Dir(filepath.Dir(args[0]))
	}
	files, err := migrate.LoadUnchecked(filepath.Join(r.project, migrationsDir))
	if err != nil {
		return err
	}
	for _, name := range args {
		isNamed := func(f *migrate.File) bool { return f.Name == filepath.Base(name) }
		if !slices.ContainsFunc(files, isNamed) {
			return fault.New(fault.InvalidParameter, "%s is not a migration in %s", name,
				filepath.Join(r.project, migrationsDir))
		}
	}
	r.pending = slices.DeleteFunc(slices.Clone(files), func(f *migrate.File) bool {
		return !slices.ContainsFunc(args, func(name string) bool { return f.Name == filepath.Base(name) })
	})
	if len(args) == 0 {
		c, err := r.login.client(ctx)
		if err != nil {
			return err
		}
		defer c.Close() // it has no subscriptions
		m, err := migrate.New(ctx, migrate.Options{Client: c, Project: r.login.project, Out: io.Discard,
			Warnings: os.Stderr})
		if err != nil {
			return err
		}
		if r.pending, err = m.Unapplied(ctx, files); err != nil {
			return err
		}
	}
	r.released = slices.DeleteFunc(files, func(f *migrate.File) bool {
		return slices.Contains(r.pending, f)
	})
	return nil
}

func (r *migrationRebase) run(ctx context.Context) error {
	checkFills := func(f *migrate.File) error {
		return f.CheckFills(slices.Concat(r.released, r.pending[:slices.Index(r.pending, f)]))
	}
	for _, f := range r.pending {
		if err := checkFills(f); err != nil && !r.allowDrift {
			return notWritten("%s", fault.From(err).Message)
		}
	}
	if err := r.replay(ctx, r.released); err != nil {
		return err
	}
	// Files stay as they are up to the first conflict. The rest become one, since only the schema
	// after the last of them is known.
	count := 0
	for ; count < len(r.pending); count++ {
		f := r.pending[count]
		if f.IsGenerated() && f.Expectations() == nil && f.Defines() { // release 0.5 wrote it
			break
		}
		if f.IsGenerated() && checkFills(f) != nil { // its new text records that this was accepted
			break
		}
		if err := migrate.Replay(ctx, r.temp, []*migrate.File{f}, false); err != nil && f.IsGenerated() {
			break
		} else if err != nil {
			return err
		}
	}
	kept, replaced := r.pending[:count], r.pending[count:]
	renames, later, err := r.collect(replaced)
	if err != nil {
		return err
	}
	if err := r.checkDrops(ctx, kept, replaced); err != nil {
		return err
	}
	plan, err := r.plan(ctx, slices.Concat(r.released, kept), append(renames, r.record.Pending...))
	if err != nil {
		return err
	}
	if later != "" { // the plan's checks may have restored the old schema
		if err := schemadiff.Restore(ctx, r.temp, r.target); err != nil {
			return err
		}
		if err := migrate.RunFill(ctx, r.temp, r.fillName, later, true, os.Stderr); err != nil {
			return err
		}
	}
	return r.replace(kept, replaced, plan, later)
}

// checkDrops asks about all losses again if a table or namespace that is dropped has changed. Its
// new columns may have values that the fill does not move.
func (r *migrationRebase) checkDrops(ctx context.Context, kept, replaced []*migrate.File) error {
	if len(r.acceptedLosses) == 0 {
		return nil
	}
	if err := r.replay(ctx, slices.Concat(r.released, kept)); err != nil {
		return err
	}
	now, err := schemadiff.Read(ctx, r.temp)
	if err != nil {
		return err
	}
	for _, f := range replaced {
		for _, e := range f.Expectations() {
			if e.IsWhole() && !e.IsNew() && now.Unmet([]schemadiff.Expectation{e}) != nil {
				r.acceptedLosses = nil
				fmt.Fprintf(os.Stderr, "warning: %s has changed since %s was written; check that no new "+
					"values are lost\n", shell.Printable(e.Part), shell.Printable(f.Name))
			}
		}
	}
	return nil
}

// collect takes the handwritten statements, renames and accepted losses from the files that are
// replaced. It returns the renames, and the statements that follow the switch.
func (r *migrationRebase) collect(files []*migrate.File) (
	renames []schemadiff.Rename, later string, _ error,
) {
	const advice = "Rebase one file at a time: move the later ones out of the folder, and leave " +
		"their changes out of schema.sql meanwhile"
	var changed, added []string    // by the files so far
	isNew := make(map[string]bool) // for their parts
	for _, f := range files {
		fill, rest, err := f.Handwritten()
		switch {
		case err != nil:
			return nil, "", err
		case !f.IsGenerated() && f.Defines(), later != "" && f.Defines():
			return nil, "", notWritten("%s can't be joined with the conflicting file before it. %s",
				f.Name, advice)
		case !f.IsGenerated():
			fill, rest = "", fill+rest
		}
		words := sqltext.Words(fill)
		for _, e := range f.Expectations() {
			// The rows would get another default, or keep values that were dropped in between.
			wasNew, seen := isNew[e.Part]
			isColumn := strings.HasPrefix(e.Part, "column ")
			if seen && (isColumn && wasNew || e.IsNew() && (isColumn || e.IsWhole())) {
				return nil, "", notWritten("%s and the conflicting file before it both change %s, and "+
					"joining them could give rows other values. %s", f.Name, e.Part, advice)
			}
			isNew[e.Part] = e.IsNew()
			if !e.IsNew() && slices.Contains(added, e.Name()) {
				words = append(words, sqltext.Words(r.fill)...)
				changed = append(changed, e.Name())
			}
		}
		for _, name := range changed { // all fills now run before all conversions
			if slices.Contains(words, name) {
				return nil, "", notWritten("%s and the conflicting file before it both concern %s, and "+
					"joining them could change what their handwritten statements do. %s", f.Name, name, advice)
			}
		}
		for _, e := range f.Expectations() {
			if e.IsNew() {
				added = append(added, e.Name())
			} else if strings.HasPrefix(e.Part, "column ") {
				changed = append(changed, e.Name())
			}
		}
		r.fill, later, renames = r.fill+fill, later+rest, append(renames, f.Renames()...)
		r.fillName = "the handwritten statements of " + files[0].Name
		r.acceptedLosses = append(r.acceptedLosses, f.Losses()...)
	}
	return renames, later, nil
}

var migrationNumber = regexp.MustCompile(`[0-9]+`)

// replace renumbers the kept files, and writes the plan in place of the replaced ones.
func (r *migrationRebase) replace(kept, replaced []*migrate.File, plan *schemadiff.Plan,
	later string,
) error {
	dir, number := filepath.Join(r.project, migrationsDir), nextNumber(r.released)
	renumbered := func(f *migrate.File) string {
		at := migrationNumber.FindStringIndex(f.Name)
		number = max(number, f.Number) + 1
		return fmt.Sprintf("%s%0*d%s", f.Name[:at[0]], at[1]-at[0], number-1, f.Name[at[1]:])
	}
	var names []string
	previous := lastName(r.released)
	for _, f := range kept {
		previous = renumbered(f)
		names = append(names, previous)
	}
	name := fmt.Sprintf("%04d_merge.sql", number)
	if len(replaced) > 0 {
		name = renumbered(replaced[0])
	}
	if len(plan.Changes()) == 0 && later == "" {
		name = ""
	} else if err := r.write(name, previous, plan, later); err != nil {
		return err
	}
	for _, f := range replaced {
		if f.Name != name {
			fmt.Println("removed", filepath.Join(dir, f.Name))
			if err := os.Remove(filepath.Join(dir, f.Name)); err != nil {
				return err
			}
		}
	}
	for i, f := range slices.Backward(kept) {
		if f.Name == names[i] {
			continue
		}
		fmt.Printf("renamed %s to %s\n", filepath.Join(dir, f.Name), names[i])
		old, _, _ := strings.Cut(f.Name, "/") // it may be a folder
		next, _, _ := strings.Cut(names[i], "/")
		if err := os.Rename(filepath.Join(dir, old), filepath.Join(dir, next)); err != nil {
			return err
		}
	}
	fmt.Println("the migrations match schema.sql")
	r.record.Remember(plan.Renames...)
	r.record.Pending = nil
	return r.record.Write(r.project)
}
