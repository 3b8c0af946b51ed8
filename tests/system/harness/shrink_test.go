package harness_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

func TestShrink_keepsOnlyWhatTheFailureNeeds(t *testing.T) {
	run := func(s harness.Scenario) *harness.Report {
		failure := harness.Failure{Kind: "another failure"}
		if s.Nodes > 1 && s.Has(harness.Leave) && slices.Contains(s.Workloads, "b") &&
			!slices.Contains(s.Skip, 2) && !slices.Contains(s.Skip, 7) {
			failure = harness.Failure{Kind: "lost", Sequence: 4, Steps: 10}
		}
		return &harness.Report{Scenario: s, Failures: []harness.Failure{failure}}
	}
	report := harness.Shrink(run(harness.Scenario{Seed: 1<<64 - 1, Nodes: 6, Workloads: []string{"a", "b", "c"},
		Faults: []harness.Fault{harness.Kill, harness.Leave}}), run)

	dir, err := report.Save(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	got, err := harness.Load(dir)
	slices.Sort(got.Skip)
	want := harness.Scenario{Seed: 1<<64 - 1, Nodes: 3, Workloads: []string{"b"}, Only: 4,
		Faults: []harness.Fault{harness.None, harness.Leave}, Skip: []int{0, 1, 3, 4, 5, 6, 8, 9}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v; want %#v", got, err, want)
	}
}
