package quickstart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The page about a first app shows nothing but what stands in examples/chat, and commands,
// which the example's own test types.
func TestFirstApp_showsTheExample(t *testing.T) {
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	shown := 0
	for i, part := range strings.Split(read("docs/start/first-app.md"), "```") {
		fence, body, _ := strings.Cut(part, "\n")
		language, name, _ := strings.Cut(fence, " ")
		if i%2 == 0 || language == "sh" {
			continue
		}
		shown++
		if !strings.Contains(read(filepath.Join("examples/chat", name)), body) {
			t.Errorf("examples/chat/%s does not have what docs/start/first-app.md shows of it:\n%s", name, body)
		}
	}
	if shown == 0 {
		t.Error("docs/start/first-app.md shows nothing of the example")
	}
}
