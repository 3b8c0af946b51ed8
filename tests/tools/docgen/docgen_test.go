package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func allPages(t *testing.T) []page {
	t.Helper()
	all, err := pages()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestReference_isWhatTheCodeSays(t *testing.T) {
	if err := run(true); err != nil {
		t.Error(err)
	}
}

func TestFill_RefusesAPageWithoutMarks(t *testing.T) {
	list := []block{{"a", "| new |\n"}}
	for name, page := range map[string]string{
		"no mark": "text\n", "no end": "<!-- a -->\n| old |\n",
	} {
		if got, err := fill(page, list); err == nil {
			t.Errorf("%s: filled to %q", name, got)
		}
	}
	got, err := fill("x\n<!-- a -->\n| old |\n<!-- end -->\ny\n", list)
	if want := "x\n<!-- a -->\n| new |\n<!-- end -->\ny\n"; err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestUpdate(t *testing.T) {
	const old = "<!-- a -->\nold\n<!-- end -->\n"
	root := t.TempDir()
	page := filepath.Join(root, "page.md")
	if err := os.WriteFile(page, []byte(old), 0o644); err != nil {
		t.Fatal(err)
	}
	all := map[string][]block{"page.md": {{"a", "new\n"}}, "chart.svg": {{wholeFile, "<svg/>"}}}
	if err := update(root, all, false); err == nil || !strings.Contains(err.Error(), "chart.svg, page.md; run make docs") {
		t.Errorf("checking outdated files returned %v", err)
	}
	all["unmarked.md"] = []block{{"a", "new\n"}}
	if err := update(root, all, true); err == nil {
		t.Error("a page without marks was accepted")
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != old {
		t.Errorf("a failed update left %q, %v", got, err)
	}
	delete(all, "unmarked.md")
	if err := errors.Join(update(root, all, true), update(root, all, false)); err != nil {
		t.Error(err)
	}
	if update(root, map[string][]block{"chart.svg": {{wholeFile, "other"}}}, false) == nil {
		t.Error("a changed file was accepted")
	}
}

func TestPages_keepEachRowOnOneLine(t *testing.T) {
	for _, p := range allPages(t) {
		for line := range strings.Lines(string(p.text())) {
			if strings.HasPrefix(line, "|") && !strings.HasSuffix(line, "|\n") {
				t.Errorf("%s: a row is broken: %q", p.file, line)
			}
		}
	}
}

func TestPages_repeatNoHeading(t *testing.T) {
	for _, p := range allPages(t) {
		seen := map[string]bool{}
		for line := range strings.Lines(string(p.text())) {
			if !strings.HasPrefix(line, "#") {
				continue
			}
			heading := strings.ToLower(strings.Trim(line, "# \n"))
			if seen[heading] {
				t.Errorf("%s repeats the heading %q", p.file, heading)
			}
			seen[heading] = true
		}
	}
}

// The forms in the documentation are of statements that parse.
func TestStatements_examplesParse(t *testing.T) {
	for _, k := range dialect.Kinds() {
		all, err := dialect.Parse(k.Example, dialect.Limits{})
		if err != nil || len(all) != 1 || all[0].Kind != k.Kind {
			t.Errorf("%s: %q gives %v, %v", k.Text, k.Example, all, err)
		}
	}
}
