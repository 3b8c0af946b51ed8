package main

import (
	"os"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/config"
)

// settingSyntax turns a limit as the page writes it into the syntax of a setting's default.
var settingSyntax = strings.NewReplacer(",", "", " min", "m", " hours", "h", " ", "")

// limitAsDefault returns the default that a limit cell stands for: "16 MiB" gives "16MiB".
// "none" and "automatic: ..." are the two meanings of 0.
func limitAsDefault(cell string) string {
	if cell == "none" || strings.HasPrefix(cell, "automatic: ") {
		return "0"
	}
	return settingSyntax.Replace(cell)
}

// docs/reference/limits.md is written by hand, so nothing else keeps it in step with the settings.
func TestLimits_tableMatchesTheSettings(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	defaults := map[string]string{}
	for _, s := range config.Settings() {
		defaults[s.Name()] = s.Default
	}
	_, rows, found := strings.Cut(string(page), "| area | what | limit | setting |\n|---|---|---|---|\n")
	if !found {
		t.Fatal("the page has no table with the columns area, what, limit and setting")
	}
	listed := map[string]bool{}
	for row := range strings.Lines(rows) {
		if !strings.HasPrefix(row, "|") {
			break
		}
		cells := strings.Split(row, "|")
		if len(cells) != 6 { // with the empty ones outside of the bars
			t.Errorf("the row does not have four cells: %s", row)
			continue
		}
		limit, name := strings.TrimSpace(cells[3]), strings.Trim(cells[4], " `")
		if name == "" {
			continue
		}
		listed[name] = true
		if want, ok := defaults[name]; !ok {
			t.Errorf("the table names %s, which is not a setting", name)
		} else if limitAsDefault(limit) != want {
			t.Errorf("the table gives %q for %s, but its default is %s", limit, name, want)
		}
	}
	for name := range defaults {
		if strings.HasPrefix(name, "limits.") && !listed[name] {
			t.Errorf("the table has no row for %s", name)
		}
	}
}
