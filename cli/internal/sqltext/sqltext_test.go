package sqltext_test

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestString_is_read_back_by_the_server_system(t *testing.T) {
	t.Parallel()
	root := testkit.Start(t).Root()
	for _, text := range []string{"", "it's", `C:\new\table`, `ends in \`, `\', 'more`, `50\% \_`, "a\x00b", "? $1 --"} {
		testkit.WantRows(t, root, "SELECT "+sqltext.String(text), []string{text})
	}
}

func TestEnumLabels(t *testing.T) {
	want := []string{"it's", `a\b`, `ends in \`, "x', 'y"}
	declared := "ENUM("
	for _, label := range want {
		declared += sqltext.String(label) + ", "
	}
	if got := sqltext.EnumLabels(declared + ")"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNameParts(t *testing.T) {
	for text, want := range map[string][]string{
		"chat.messages":             {"chat", "messages"},
		"chat.\"room 1\".`a.b`":     {"chat", "room 1", "a.b"},
		"`a``b`.\"c\"\"\"":          {"a`b", `c"`},
		"chat.messages; SELECT 1":   nil,
		"chat.messages WHERE FALSE": nil,
		`chat."open`:                nil,
		"chat.":                     nil,
	} {
		if got := sqltext.NameParts(text); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
