package procedure_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
)

// FuzzCompile_ownerValues checks that each owner has one step which computes it.
func FuzzCompile_ownerValues(f *testing.F) {
	for _, from := range []string{
		"app.@user(who).t", "@group(LOWER(who)).t a, @user((SELECT 1 FROM @user('a').t)).t", "@user(", "@user().t",
		"@user(who -- c\n).t", "@user(who).", "app.@owner7.t", "'@user(who).t'",
	} {
		f.Add(from)
	}
	f.Fuzz(func(t *testing.T, from string) {
		d := procedure.Definition{Namespace: "app", Name: "p", Text: "(who TEXT) DO (SELECT 1 FROM " + from + ")"}
		p, err := d.Compile()
		if err != nil {
			return
		}
		computed := 0
		for _, step := range p.Steps {
			if step.Owner != nil {
				computed++
			}
		}
		if computed != len(p.Owners) || p.Steps[len(p.Steps)-1].Owner != nil {
			t.Errorf("%d steps compute %d owners", computed, len(p.Owners))
		}
	})
}

func FuzzProgram_NamedArguments(f *testing.F) {
	d := procedure.Definition{Namespace: "app", Name: "p", Text: "(n INT, j JSON, e EMBEDDING(2)) DO (SELECT 1)"}
	p, err := d.Compile()
	if err != nil {
		f.Fatal(err)
	}
	for _, text := range []string{`{"n":1,"j":[],"e":[1,2]}`, `{"n":1e999}`, `{"e":[{}]}`, `{"j":"\ud800"}`, "{", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		args, err := p.NamedArguments(value.NewText(text))
		if err == nil && (len(args) != len(p.Params) || !strings.Contains(text, "{")) {
			t.Errorf("%q gives %v", text, args)
		}
	})
}
