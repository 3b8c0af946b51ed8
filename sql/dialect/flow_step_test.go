package dialect_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// flowStepCases maps the steps of a flow to their stored form, without empty members.
var flowStepCases = map[string]string{
	"STEP a WHEN INSERT(NEW.set, 1, 1, 'x') = RUN.id INSERT t VALUES (1)": `[{"Name":"a","SQL":"INSERT t VALUES (1)",` +
		`"When":"INSERT(NEW.set, 1, 1, 'x') = RUN.id"}]`,
	"WHEN CASE WHEN (SELECT 1) THEN 1 END WAIT '2d'": `[{"Wait":172800000000000,"When":"CASE WHEN (SELECT 1) THEN 1 END"}]`,
	"WAIT UNTIL TIME NEW.at + INTERVAL 1 DAY":        `[{"UntilTime":"NEW.at + INTERVAL 1 DAY"}]`,
	"WAIT UNTIL SELECT 1 TIMEOUT '1s'":               `[{"Until":"SELECT 1","Timeout":1000000000}]`,
	"FOR EACH A IN (SELECT 1) DO (FOR EACH b IN (SELECT 2) DO (SELECT 3;); SELECT 4); SELECT 5": `[` +
		`{"Loop":{"Name":"a","Query":"SELECT 1","Steps":3}},{"Loop":{"Name":"b","Query":"SELECT 2","Steps":1}},` +
		`{"SQL":"SELECT 3"},{"SQL":"SELECT 4"},{"SQL":"SELECT 5"}]`,
	"HTTP GET 'u' HEADERS (x_a = b, n = -1) BODY NEW.stream": `[{"HTTP":{"Method":"GET","URL":"u",` +
		`"Headers":{"n":"-1","x-a":"b"},"Body":"NEW.stream"}}]`,
	"HTTP PUT CONCAT('u/', NEW.a, '?q=') HEADERS (k = NEW.k) BODY f(1) ACCEPT (404, 410, 404) STREAM '$.t' INTO n.t.C WHERE id = 1": `[` +
		`{"HTTP":{"Method":"PUT","URL":"u/","Headers":{},"Body":"f(1)","URLRest":[{"Value":"NEW.a"},{"Text":"?q="}],` +
		`"ComputedHeaders":{"k":"NEW.k"},"Accept":[404,410],` +
		`"Stream":{"Path":"$.t","Table":{"Namespace":"n","Name":"t"},"Column":"c","Where":"id = 1"}}}]`,
}

var emptyMember = regexp.MustCompile(`"\w+":(""|0|null|false),|,"\w+":(""|0|null|false)`)

func TestFlowSteps(t *testing.T) {
	for steps, want := range flowStepCases {
		all, err := dialect.Parse("CREATE FLOW f ON RUN DO ("+steps+")", dialect.Limits{})
		if err != nil {
			t.Errorf("%s: %v", steps, err)
			continue
		}
		stored, err := json.Marshal(all[0].Node.(*ast.CreateFlow).Steps)
		for emptyMember.Match(stored) {
			stored = emptyMember.ReplaceAll(stored, nil)
		}
		if string(stored) != want || err != nil {
			t.Errorf("%s: %v\n got %s\nwant %s", steps, err, stored, want)
		}
	}
}

// The words would otherwise become part of the condition, and fail each run.
func TestFlowSteps_refuseOnErrorAfterStream(t *testing.T) {
	_, err := dialect.Parse("CREATE FLOW f ON RUN DO (HTTP GET 'u' STREAM '$.t' INTO t.c "+
		"WHERE id = 1 ON ERROR CONTINUE)", dialect.Limits{})
	if !fault.Is(err, fault.InvalidSQL) || !strings.Contains(err.Error(), "only GENERATE") {
		t.Errorf("got %v", err)
	}
}

// FuzzFlowSteps checks that a loop never has more steps than follow it, wherever a text is cut.
func FuzzFlowSteps(f *testing.F) {
	for steps := range flowStepCases {
		f.Add(steps)
	}
	f.Fuzz(func(t *testing.T, whole string) {
		for cut := range min(len(whole), 200) + 1 {
			all, err := dialect.Parse("CREATE FLOW f ON RUN DO ("+whole[:cut]+")", dialect.Limits{})
			if err != nil {
				continue
			}
			steps := all[0].Node.(*ast.CreateFlow).Steps
			for i, step := range steps {
				if step.Loop != nil && (step.Loop.Steps == 0 || i+step.Loop.Steps >= len(steps)) {
					t.Fatalf("%q: the loop at %d has %d of %d steps", whole[:cut], i, step.Loop.Steps, len(steps))
				}
			}
		}
	})
}
