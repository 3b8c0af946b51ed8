package lint_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// hostedModel matches the names of models that a provider can shut down.
var hostedModel = regexp.MustCompile(`\b(gpt-\d|o\d-(mini|pro)|claude-(\d|[a-z]+-\d)|gemini-(\d|[a-z]+-(\d|latest))|` +
	`text-embedding-|(mi|code|dev|magi|mini)stral-[a-z]|deepseek-[a-z]|grok-\d)([\w.-]*\w)?`)

// make model-names checks the table against the providers' SDKs.
func TestModelNames_areInTheTableOfCurrentModels(t *testing.T) {
	const page = "docs/data/model-providers.md"
	_, table, _ := strings.Cut(read(t, page), "\n## Current models\n")
	table, _, _ = strings.Cut(table, "\n## ")
	cmd := exec.Command("git", "grep", "--untracked", "-InE", "gpt-|o[0-9]-|claude-|gemini-|text-embedding-|stral-|deepseek-|grok-",
		"--", "*.md", "examples", "cli/cmd/kalam/project", "sdk/*/examples/*", "sql/dialect/model.go",
		":!CHANGELOG.md", ":!docs/changelog", ":!docs/adr", ":!docs/format", ":!*package-lock.json")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "shuts down") || strings.Contains(line, "shut down") {
			continue // an announcement has to name the old model
		}
		parts := strings.SplitN(line, ":", 3)
		for _, name := range hostedModel.FindAllString(parts[2], -1) {
			if !strings.Contains(table, "| `"+name+"` |") {
				t.Errorf("%s:%s names the model %s; use one from the table in %s, or add it there. "+
					"Write a family of models in capitals, as in GPT-5.6", parts[0], parts[1], name, page)
			}
		}
	}
}
