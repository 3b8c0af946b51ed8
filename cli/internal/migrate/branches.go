package migrate

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

var fileNumber = regexp.MustCompile(`^\D*(\d+)(.*)`)

// splitName returns the number in a file's name, and the rest, which stays when it is renumbered.
func splitName(name string) (number int64, rest string) {
	if m := fileNumber.FindStringSubmatch(name); m != nil {
		number, _ = strconv.ParseInt(m[1], 10, 64) // 0 makes more files count as unknown
		rest = m[2]
	}
	return number, rest
}

// unknownAmong returns the files before f that a merge has brought, so that its author has not seen
// them. A generated file names the one that it was written after. If that has been renumbered, it
// is of the same branch, and so on.
func (f *File) unknownAmong(before []*File) []*File {
	unknown, lowest := slices.Clone(before), f.Number
	for own := f; ; {
		names := own.comments(schemadiff.AfterPrefix)
		if names == nil {
			break
		}
		number, rest := splitName(names[0])
		lowest = min(lowest, number+1)
		at := slices.IndexFunc(unknown, func(other *File) bool {
			_, otherRest := splitName(other.Name)
			return otherRest == rest && other.Number >= number
		})
		if at < 0 {
			break
		}
		own = unknown[at]
		// Before a rebase, a file of the same branch still shares its number with the other's.
		isShared := slices.ContainsFunc(unknown, func(other *File) bool {
			return other != own && other.Number == number
		})
		if own.Number == number && !isShared {
			break
		}
		unknown, lowest = slices.Delete(unknown, at, at+1), min(lowest, number)
	}
	return slices.DeleteFunc(unknown, func(other *File) bool { return other.Number < lowest })
}

// CheckFills refuses handwritten statements that use values which another branch's files have
// changed. before has the files that precede f.
func (f *File) CheckFills(before []*File) error {
	for _, other := range f.unknownAmong(before) {
		if column := f.conflictWith(other); column != "" {
			return refuse("%s has changed the values of %s, which a statement in %s uses. Delete that "+
				"if its work is done; otherwise check it, and run kalam migrate rebase with --allow-drift "+
				"on the unreleased files", other.Name, column, f.Name)
		}
	}
	return nil
}

// conflictWith returns a column that f's handwritten statements use and other's change, or "".
func (f *File) conflictWith(other *File) string {
	for _, theirs := range other.updates() {
		for _, ours := range f.updates() {
			for name := range theirs.assigned {
				if ours.table == theirs.table && (ours.assigned[name] || ours.sources[name]) {
					return ours.table.String() + "." + name
				}
			}
		}
	}
	return ""
}

func (f *File) updates() (list []*update) {
	for _, s := range f.steps {
		for _, st := range s.statements {
			if u := asUpdate(st.Text, s.namespace); u != nil {
				list = append(list, u)
			}
		}
	}
	return list
}
