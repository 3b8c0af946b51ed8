package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A defect replaces some code of the Go client, and a scenario must notice that.
type defect struct {
	name, scenario string
	file           string
	code, broken   string // statements
}

var defects = []defect{
	{"resumes without its cursor", "resume-cursors",
		"subscription_frames.go", "o.From = &from", ""},
	{"rounds its cursor to a float", "resume-cursors",
		"subscription_frames.go", "o.From = &from", "from = wire.Seq(float64(from)); o.From = &from"},
	{"resumes from before its last commit", "resume-cursors",
		"groups.go", "s.cursor = clock.Seq(f.Seq)", ""},
	{"moves its cursor inside a commit", "resume-incomplete-commit", "subscription_frames.go",
		"s.pending = append(s.pending, e)", "s.pending, s.cursor = append(s.pending, e), seq"},
	{"ignores progress", "resume-after-progress",
		"subscription_frames.go", "s.cursor = seq", ""},
	{"applies an inbox's changes twice", "inbox-repeated-changes",
		"groups.go", "s.place.told[group] = max(s.place.told[group], clock.Seq(f.Seq))", ""},
	{"counts an append's offset in characters", "append-multibyte", "rowset.go",
		"values[i] = appendString(nil, before[:a.Offset]+a.Text)",
		"values[i] = appendString(nil, before[:len([]rune(before))]+a.Text)"},
	{"does not cut the text before an append", "append-truncates", "rowset.go",
		"values[i] = appendString(nil, before[:a.Offset]+a.Text)",
		"values[i] = appendString(nil, before+a.Text)"},
	{"continues the wrong row with a short append", "append-two-rows", "subscription_frames.go",
		"s.last = f", "s.last = f; f.Rows[0] = map[string]json.RawMessage{\"id\": []byte(\"1\")}"},
}

func TestSuite_failsForABrokenClient_packages(t *testing.T) {
	program := buildWithDefects(t)
	run := func(defect, scenario string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, "-test.run", "^TestGo$/^"+scenario+"$")
		cmd.Env = append(os.Environ(), "KALAM_DEFECT="+defect)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run("", ".*"); err != nil {
		t.Fatalf("without a defect: %v\n%s", err, out)
	}
	for _, d := range defects {
		t.Run(d.name, func(t *testing.T) {
			if out, err := run(d.name, d.scenario); err == nil || !strings.Contains(out, "unexpected") {
				t.Errorf("the scenario %s does not notice it: %v\n%s", d.scenario, err, out)
			}
		})
	}
}

// buildWithDefects compiles this package's tests with a client in which the variable KALAM_DEFECT
// turns on one of the defects.
func buildWithDefects(t *testing.T) string {
	sources := map[string]string{
		"defect.go": `package client; import "os"; var defect = os.Getenv("KALAM_DEFECT")`,
	}
	client, err := filepath.Abs("../../cli/client")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range defects {
		if sources[d.file] == "" {
			source, err := os.ReadFile(filepath.Join(client, d.file))
			if err != nil {
				t.Fatal(err)
			}
			sources[d.file] = string(source)
		}
		before, after, found := strings.CutLast(sources[d.file], d.code)
		if !found {
			t.Fatalf("%s no longer has %q; update the defect %q", d.file, d.code, d.name)
		}
		sources[d.file] = fmt.Sprintf("%sif defect == %q { %s } else { %s }%s",
			before, d.name, d.broken, d.code, after)
	}
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replacements := object{}
	for file, source := range sources {
		replacements[filepath.Join(client, file)] = write(file, source)
	}
	program := filepath.Join(dir, "conformance.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", program,
		"-overlay", write("overlay.json", encode(object{"Replace": replacements})), ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}
