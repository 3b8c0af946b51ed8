package conformance

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// variableKinds has the fields whose values differ between recordings and must stay consistent
// within one, with the kind of each.
var variableKinds = map[string]string{
	"seq": "seq", "_seq": "seq", "row_seq": "seq", "last_seq_id": "seq", "from": "seq",
	"cursor": "cursor",
}

// firstSeq is just above 2^53, so that a client that reads seqs as floats confuses neighbours.
const firstSeq = 1<<53 + 3

// Seqs above inventedSeqs are written by hand. They are later than any of the server's.
const inventedSeqs = 9_000_000_000_000_000_000

// With KALAM_REWRITE=1, this test writes the files instead of comparing them.
func TestServer_sendsWhatTheScenariosRecord_system(t *testing.T) {
	server := testkit.Start(t)
	server.RequireTestSecret(t)
	runConcurrently(t, loadScenarios(t), func(t *testing.T, s *scenario) {
		ctx, cancel := patience(t.Context(), t)
		defer cancel()
		for choice := range countChoices(s) {
			recorded, err := record(ctx, server.Root(), s, choice)
			if err != nil {
				t.Fatal(err)
			}
			renameVariables(recorded)
			if choice == 0 && os.Getenv("KALAM_REWRITE") == "1" {
				s = recorded
				if err := os.WriteFile(s.path(), formatScenario(s), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			for i := range s.Steps {
				if got, want := masked(recorded.Steps[i]), masked(s.Steps[i]); got != want {
					t.Errorf("step %d differs; if that is intended, run this test with KALAM_REWRITE=1"+
						"\n got %s\nwant %s", i+1, got, want)
				}
			}
		}
	})
}

// countChoices returns the length of the longest list of alternatives for the client, at least 1.
// The server must respond to all of them alike.
func countChoices(s *scenario) int {
	n := 1
	for _, step := range s.Steps {
		transform(object{"client": step.Client, "request": step.Request}, func(key string, v any) any {
			if options, ok := v.([]any); ok && key == either {
				n = max(n, len(options))
			}
			return v
		})
	}
	return n
}

// transform replaces the step's objects with transformed copies.
func (s *step) transform(f func(key string, v any) any) {
	for _, o := range []*object{&s.Sees, &s.Client, &s.Server, &s.Close, &s.Request, &s.Response} {
		*o = transform(*o, f)
	}
}

// masked returns a step without its seqs and cursors, and without the wording of messages.
func masked(s step) string {
	s.transform(func(key string, v any) any {
		if text, ok := v.(string); ok && (variableKinds[key] != "" && text != "0" || key == "message") {
			return "*"
		}
		return v
	})
	delete(s.Server, "row_seq") // a window has it if another user has written meanwhile
	return encode(s)
}

// renameVariables replaces what differs between recordings with short, stable values. Seqs keep
// their order.
func renameVariables(s *scenario) {
	values := map[string][]string{}
	visit := func(f func(kind, value string) string) {
		for i := range s.Steps {
			s.Steps[i].transform(func(key string, v any) any {
				switch text, ok := v.(string); {
				case key == "took":
					return 1
				case ok && strings.HasSuffix(key, "_at"):
					return "2027-01-01T00:00:00Z"
				case ok && variableKinds[key] != "" && text != "0" && integer(text) < inventedSeqs:
					return f(variableKinds[key], text)
				}
				return v
			})
		}
	}
	visit(func(kind, value string) string {
		if !slices.Contains(values[kind], value) {
			values[kind] = append(values[kind], value)
		}
		return value
	})
	slices.SortFunc(values["seq"], func(a, b string) int { return cmp.Compare(integer(a), integer(b)) })
	visit(func(kind, value string) string {
		i := slices.Index(values[kind], value)
		if kind == "seq" {
			return fmt.Sprint(firstSeq + i)
		}
		return fmt.Sprintf("%s-%d", kind, i+1)
	})
}
