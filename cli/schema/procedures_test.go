package schema

import "testing"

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
