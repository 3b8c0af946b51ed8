package schemadiff

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// RenamesFile is where a project has the renames that its developer has confirmed.
const RenamesFile = ".kalam/renames"

const rememberedPrefix = "# "

// RenameRecord is the contents of a RenamesFile.
type RenameRecord struct {
	// Pending has the renames for the next migration.
	Pending []Rename
	// Remembered has the earlier ones. They are needed again if their migration is deleted, or was
	// written on another branch.
	Remembered []Rename
}

// ReadRenames reads a project's RenamesFile, which may be missing.
func ReadRenames(project string) (record RenameRecord, _ error) {
	data, err := os.ReadFile(filepath.Join(project, RenamesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return record, err
	}
	for line := range strings.Lines(strings.TrimPrefix(string(data), "\ufeff")) {
		text, remembered := strings.CutPrefix(strings.TrimSpace(line), rememberedPrefix)
		switch r, err := ParseRename(text); {
		case text == "":
		case err != nil:
			return record, explain(err, RenamesFile)
		case remembered:
			record.Remembered = append(record.Remembered, r)
		default:
			record.Pending = append(record.Pending, r)
		}
	}
	return record, nil
}

// Remember adds renames to those that are remembered.
func (record *RenameRecord) Remember(renames ...Rename) {
	for _, r := range renames {
		if !slices.Contains(record.Remembered, r) {
			record.Remembered = append(record.Remembered, r)
		}
	}
}

// Write replaces a project's RenamesFile.
func (record RenameRecord) Write(project string) error {
	var text string
	for _, r := range record.Remembered {
		text += rememberedPrefix + r.String() + "\n"
	}
	for _, r := range record.Pending {
		text += r.String() + "\n"
	}
	path := filepath.Join(project, RenamesFile)
	if _, err := os.Stat(path); err != nil && text == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Harmless returns the renames that can be followed without asking again, since they neither take
// a name that is in use nor free one that is still wanted.
func Harmless(renames []Rename, from, to *Schema) []Rename {
	return slices.DeleteFunc(slices.Clone(renames), func(r Rename) bool {
		return to.Has(r.From) || from.Has(r.newPath())
	})
}

// Drops reports whether the plan drops a table or column, such as app.notes.body.
func (p *Plan) Drops(path string) bool {
	return slices.ContainsFunc(p.Losses(), func(loss string) bool {
		return strings.Contains(loss, "drops column "+path+" with ") ||
			strings.Contains(loss, "drops table "+path+" with ") && !p.to.Has(path)
	})
}

// ApplyTo returns other renames as they must be after r has led to the schema now.
func (r Rename) ApplyTo(others []Rename, now *Schema) []Rename {
	others = slices.Clone(others)
	for i, other := range others {
		rest, ok := strings.CutPrefix(other.From+".", r.From+".")
		if ok && other != r && !now.Has(r.From) {
			others[i].From = strings.TrimSuffix(r.newPath()+"."+rest, ".")
		}
	}
	return others
}
