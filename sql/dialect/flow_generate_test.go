package dialect_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func TestParse_generateClauses(t *testing.T) {
	const into = " INTO t.a PARTS p WHERE id = 1"
	for clauses, want := range map[string]string{
		"INTO parts.parts WHERE parts = 1":                    `"Column":"parts","Where":"parts = 1"}}`,
		"INTO t.a PARTS Parts WHERE id = 1":                   `"Parts":"parts"}`,
		"TOOLS (flow, flow.b)" + into:                         `"Parts":"p"}`,
		"TOOLS (FLOW flow, FLOW n.b)" + into:                  `"FlowTools":["flow","b"]}`,
		"TOOLS (flow WITH APPROVAL)" + into:                   `"Parts":"p","Approvals":{"flow":86400000000000}}`,
		"TOOLS (a) LABEL SCHEMA()" + into:                     `"Label":"SCHEMA()"`,
		"TOOLS (a) LABEL 1 SCHEMA '{}'" + into:                `"Schema":"{}"`,
		"TOOLS (a, FLOW b WITH APPROVAL TIMEOUT '1s')" + into: `"FlowTools":["b"],"Approvals":{"b":1000000000}}`,

		"TOOLS (a WITH APPROVAL) INTO t.a WHERE id = 1": "WITH APPROVAL needs a JSON column",
		"TOOLS (a WITH APPROVAL TIMEOUT '0s')" + into:   "not a valid duration",
		"TOOLS (a, FLOW n.a)" + into:                    "two tools are named a",
		"SCHEMA 'null'" + into:                          "not a valid JSON object",
		"INTO t.a PARTS A WHERE id = 1":                 "already gets the text",
		"INTO t.a PARTS t.p WHERE id = 1":               "without its table",
		"INTO t.a PARTS WHERE id = 1":                   "after PARTS",
	} {
		got := nodeOrError(t, "CREATE FLOW f ON RUN DO (GENERATE USING m MESSAGES (SELECT 1) "+clauses+")")
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", clauses, got, want)
		}
	}
}

func TestParse_flowSignature(t *testing.T) {
	for signature, want := range map[string]string{
		"":                     `"Run":true,"When"`,
		"()":                   `"Signature":{}`,
		"(q TEXT) COMMENT 'c'": `"TypeText":"TEXT"}],"Comment":"c"}`,
		"(q TEXT, Q INT)":      "two parameters are named q",
	} {
		if got := nodeOrError(t, "CREATE FLOW f ON RUN "+signature+" DO (SELECT 1)"); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", signature, got, want)
		}
	}
}

// nodeOrError returns a statement's node as JSON, or the message of its error.
func nodeOrError(t *testing.T, sql string) string {
	all, err := dialect.Parse(sql, dialect.Limits{})
	if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(all[0].Node)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
