package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// release is what a change of the schema needs besides schema.sql: renames and a fill.
type release struct {
	record   schemadiff.RenameRecord
	known    []schemadiff.Rename // confirmed earlier, here or by the author of a migration
	answered []schemadiff.Rename // confirmed for this save

	fill, fillName string   // the statements that have not run on this database, and their file
	filled         []string // the fingerprints of all statements in fill.sql, and of the migrations
	skipped        []string // the new migrations whose fills don't run on this database
	forgets        bool     // a statement has run on it, but is no longer in fill.sql
}

// readRelease reads the renames and the fill for a change. A migration supplies them if the
// database has yet to get its changes, as after pulling a teammate's work.
func (s *session) readRelease(from, to *schemadiff.Schema) (next *release, err error) {
	next = &release{fillName: migrate.FillFile}
	if next.record, err = schemadiff.ReadRenames(s.Project); err != nil {
		return nil, err
	}
	text, err := migrate.ReadFill(filepath.Join(s.Project, migrate.FillFile))
	if err != nil {
		return nil, err
	}
	noted, err := os.ReadFile(s.db.dir.path("data", filledName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	done := strings.Fields(string(noted))
	next.fill, next.filled, err = migrate.NewStatements(migrate.FillFile, text, done)
	if err != nil {
		return nil, err
	}
	// kalam migrate reports a folder that can't be read. Here that only leads to more questions.
	files, _ := migrate.LoadUnchecked(filepath.Join(s.Project, "migrations"))
	var renames []schemadiff.Rename
	for _, f := range files {
		renames = append(renames, f.Renames()...)
		fill, _, _ := f.Handwritten() // likewise
		name := "file:" + strings.Join(strings.Fields(f.Name), "_")
		if next.filled = append(next.filled, name); fill == "" || !f.IsGenerated() {
			continue
		}
		untried, _, _ := migrate.NewStatements(f.Name, fill, done)
		switch expected := f.Expectations(); {
		case expected != nil && from.Unmet(expected) == nil && to.Unmet(expected) != nil &&
			next.fill == "":
			next.fill, next.fillName = fill, "the fill of "+f.Name
		case untried != "" && len(done) > 0 && !slices.Contains(done, name):
			next.skipped = append(next.skipped, f.Name)
		}
	}
	// A new migration may have taken the statements.
	next.forgets = !slices.ContainsFunc(next.filled, func(s string) bool {
		return strings.HasPrefix(s, "file:") && !slices.Contains(done, s)
	}) && slices.ContainsFunc(done, func(s string) bool {
		return !strings.HasPrefix(s, "file:") && !slices.Contains(next.filled, s)
	})
	for _, r := range slices.Concat(renames, next.record.Remembered, next.record.Pending) {
		if !slices.Contains(next.known, r) {
			next.known = append(next.known, schemadiff.Harmless([]schemadiff.Rename{r}, from, to)...)
		}
	}
	if len(from.Namespaces()) == 0 { // there are no rows to move
		next.fill = ""
	}
	return next, nil
}

// markFilled notes that the statements of fill.sql have run. The note is in the snapshot, so it is
// rolled back with the rows.
func (s *session) markFilled(next *release) error {
	return os.WriteFile(s.db.dir.path("data", filledName), []byte(strings.Join(next.filled, "\n")),
		0o600)
}

// recordRenames keeps the renames that this developer has confirmed for kalam migrate diff.
func (s *session) recordRenames(plan *schemadiff.Plan, next *release) error {
	count := len(next.record.Pending)
	for _, r := range plan.Renamed {
		if at := slices.Index(next.record.Remembered, r); at >= 0 {
			next.record.Remembered = slices.Delete(next.record.Remembered, at, at+1)
			next.record.Pending = append(next.record.Pending, r)
		}
	}
	if len(next.record.Pending) == count {
		return nil
	}
	return next.record.Write(s.Project)
}

// explainMissingFill adds advice to the failure of a plan that leaves required columns empty.
func explainMissingFill(plan *schemadiff.Plan, err error) error {
	if plan.Unfilled == nil || !fault.Is(err, fault.NotNullViolation) {
		return err
	}
	return fmt.Errorf("%w\ngive %s a DEFAULT, or save an UPDATE of namespace.*.table in %s", err,
		strings.Join(plan.Unfilled, " and "), migrate.FillFile)
}
