package migrate

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

var invalidWarning = regexp.MustCompile(`^(view|procedure|flow) (\S+) (?:\(.*?\) )?is now invalid`)

// repairs reports whether a step after s replaces or drops what a warning calls invalid.
func (f *File) repairs(s *step, warning string) bool {
	m := invalidWarning.FindStringSubmatch(warning)
	at := slices.IndexFunc(f.steps, func(other step) bool { return other.checksum == s.checksum })
	return m != nil && slices.ContainsFunc(f.steps[at+1:], func(later step) bool {
		t := later.tokens()
		if t.definedKind() != m[1] || !t.is(0, "drop") && !t.is(2, "replace") {
			return false
		}
		t = t.after(m[1])
		t.skip("if", "exists")
		name := strings.Join(t.path(), ".")
		return strings.EqualFold(name, m[2]) || strings.EqualFold(later.namespace+"."+name, m[2])
	})
}

// describeClosed says what a failed file has left closed, or returns "".
func (m *Migrator) describeClosed(ctx context.Context, f *File) string {
	if !slices.ContainsFunc(f.steps, func(s step) bool {
		return schemadiff.IsGuard(s.statements[0].Text)
	}) {
		return ""
	}
	const advice = " To open them, complete the migration."
	s, err := schemadiff.Read(ctx, m.Client)
	if err != nil {
		return "Tables may still be closed to users' writes; the check failed: " + err.Error() + "." +
			advice
	}
	if closed := s.Closed(); closed != nil {
		return "Still closed to users' writes: " + strings.Join(closed, ", ") + "." + advice
	}
	return ""
}
