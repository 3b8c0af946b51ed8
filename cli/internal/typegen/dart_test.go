package typegen

// These tests use private names, because a server rarely produces their cases.
// tests/clients/dart analyzes and runs the output for a real server.

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

func TestDartMemberName(t *testing.T) {
	for text, want := range map[string]string{
		"sent_at": "sentAt", "shownAt": "shownAt", "IN_PROGRESS": "inProgress", "_seq": "seq",
		"COUNT(*)": "count", "class": "class_", "to_string": "toString_", "1st": "$1st",
		"café": "cafe", "名前": "u540dU524d", "+": "u002b", "≠": "u2260", "": "empty",
	} {
		if got := dartMemberName(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestDartLibrary_procedures(t *testing.T) {
	got := dartLibrary(description{namespace: "app", procedures: []procedure{{
		name: "app.p",
		Result: []field{
			{Name: "widened", Types: []string{"INT", "BIGINT"}},
			{Name: "mixed", Types: []string{"INT", "DOUBLE"}},
			{Name: "newer", Types: []string{"GEOMETRY"}},
			{Name: "kind", Types: []string{"ENUM"}, Nullable: true},
		},
	}}})
	for _, want := range []string{
		"final class PRow extends _Row {", "final int widened;", "final Object? mixed;", "final Object? newer;",
		"final String? kind;",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func FuzzDartText(f *testing.F) {
	for _, seed := range []string{"", "_", "9", "a b", "'$x\\", "\xff", "\u0301", "\r\n\u2028[a]{@b}"} {
		f.Add(seed)
	}
	member := regexp.MustCompile(`^([a-z]|\$[0-9])[A-Za-z0-9]*_?$`)
	class := regexp.MustCompile(`^[A-Z][A-Za-z0-9]*Row$`)
	literal := regexp.MustCompile(`^'([^'\\$]|\\['\\$]|\\u\{[0-9a-f]+\})*'$`)
	comment := regexp.MustCompile("^/// a[^\\[\\]<@`\\\\]*$")
	invisible := func(r rune) bool { return !unicode.IsPrint(r) }
	f.Fuzz(func(t *testing.T, text string) {
		for pattern, got := range map[*regexp.Regexp]string{
			member: dartMemberName(text), class: dartClassName(text), literal: dartString(text),
			comment: strings.TrimSuffix(dartComment("a", text), "\n"),
		} {
			if !pattern.MatchString(got) || strings.ContainsFunc(got, invisible) {
				t.Errorf("%q became %q, which does not match %s", text, got, pattern)
			}
		}
	})
}
