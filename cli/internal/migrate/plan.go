package migrate

import (
	"cmp"
	"fmt"
	"slices"
)

// Entry is the status of one migration.
type Entry struct {
	Number int64
	File   string
	// Status is applied, pending, partial, failed, interrupted, changed, missing, out of order
	// or invalid.
	Status string
	Detail string
	// Problem says why no migration can be applied, and what to do. It is nil for most entries.
	Problem error

	file   *File  // nil if it is missing
	record record // with Revision 0 if there is none
}

const statusApplied = "applied"

// compare matches files with records, and returns an entry for each, ordered by number. An entry
// that is still to be applied has the record that it starts from.
func compare(files []*File, records []record) []Entry {
	unmatched := make(map[int64]*File, len(files))
	for _, f := range files {
		unmatched[f.Number] = f
	}
	next := record{Ordinal: 1}
	var entries []Entry
	var newest *record
	for i := range records {
		r := &records[i]
		if i == len(records)-1 && r.hadNoEffect() {
			next = *r // its file may be renumbered or deleted
			break
		}
		entries = append(entries, started(unmatched[r.Number], r))
		delete(unmatched, r.Number)
		newest, next = r, record{Ordinal: r.Ordinal + 1}
	}
	for _, f := range files {
		if unmatched[f.Number] == nil {
			continue
		}
		e := Entry{Number: f.Number, File: f.Name, Status: "pending", file: f, record: next}
		switch {
		case newest != nil && f.Number < newest.Number:
			e.Status = "out of order"
			e.Problem = invalid("%s is out of order, because %s was applied before it; give it a "+
				"number above %d, or run kalam migrate rebase", f.Name, newest.File, newest.Number)
		case f.invalid != nil:
			e.Status, e.Problem = "invalid", f.invalid
		case next.State == stateFailed && next.Number == f.Number:
			e.Status, e.Detail = stateFailed, next.Error
		}
		entries, next = append(entries, e), record{Ordinal: next.Ordinal + 1}
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Number, b.Number) })
	return entries
}

// started returns the entry of a file that has a record. f is nil if the file is missing.
func started(f *File, r *record) Entry {
	e := Entry{Number: r.Number, File: r.File, Status: r.State, file: f, record: *r}
	if f == nil {
		e.Status = "missing"
		e.Problem = invalid("%s is missing, but the database has applied it or a part of it; "+
			"restore the file, or use --project if these are another project's migrations", r.File)
		return e
	}
	e.File = f.Name
	switch {
	case r.State == stateApplied && r.Checksum == f.checksum:
		e.Detail = r.UpdatedAt + " by " + r.UpdatedBy
	case r.State == stateApplied:
		e.Status = "changed"
		e.Problem = invalid("%s was changed after it was applied (its checksum differs); restore "+
			"the file and put the change in a new one, or use --project if these are another "+
			"project's migrations", f.Name)
	case f.invalid != nil:
		e.Status, e.Problem = "invalid", f.invalid
	case r.StepsDone > len(f.steps) || r.Checksum != f.checksumOf(r.StepsDone):
		e.Status = "changed"
		e.Problem = invalid("%s was changed in the part that is already applied (its checksum "+
			"differs); restore everything before its statement number %d, counting a transaction "+
			"as one", f.Name, r.StepsDone+1)
	default:
		if r.State == stateSent {
			e.Status = "interrupted"
		}
		e.Detail = fmt.Sprintf("%d of %d statements done", r.StepsDone, len(f.steps))
		if r.Error != "" {
			e.Detail += "; " + r.Error
		}
	}
	return e
}
