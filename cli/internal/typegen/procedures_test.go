package typegen

import (
	"strings"
	"testing"
)

func TestArguments_optional(t *testing.T) {
	param := func(name string, optional bool) field {
		return field{Name: name, Types: []string{"BOOLEAN"}, Nullable: true, Optional: optional}
	}
	got := arguments([]field{param("a", true), param("b", false), param("c", true)})
	const want = "[boolean | null, boolean | null, (boolean | null)?] | " +
		"{ a?: boolean | null; b: boolean | null; c?: boolean | null }"
	if got != want {
		t.Errorf("got %s", got)
	}
}

func TestWriteResultHashes(t *testing.T) {
	hashes := func(granted bool, result ...field) string {
		var m module
		m.writeResultHashes([]procedure{{name: "app.p", granted: granted, Result: result}})
		return m.String()
	}
	text := field{Name: "secret", Types: []string{"TEXT"}}
	if got := hashes(false, text) + hashes(true); got != "" {
		t.Errorf("without a grant or without rows: got %q", got)
	}
	seen := make(map[string]bool)
	for _, result := range [][]field{
		{text},
		{text, {Name: "id", Types: []string{"INT"}}},
		{{Name: "secret", Types: []string{"INT"}}},
		{{Name: "secret", Types: []string{"TEXT"}, Nullable: true}},
		{{Name: "other", Types: []string{"TEXT"}}},
	} {
		got := hashes(true, result...)
		if seen[got] || !strings.Contains(got, `"app.p"`) || strings.Contains(got, "secret") {
			t.Errorf("%v: got %q", result, got)
		}
		seen[got] = true
	}
}
