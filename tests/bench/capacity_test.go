package main

import (
	"io"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

func TestSummarize(t *testing.T) {
	got := summarize([][][]float64{
		{{50, 100}, {200}, {300}},
		{{90, 80}, {240}, {200}},
		{{40, 110}, {165}, {440}},
	})
	want := results.Capacity{Single: 200, All: 150, Busiest: 100, Ratio: 2, Low: 1.5, High: 3, FormerRatio: 3}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestParseFlags_refusesUnknownValues(t *testing.T) {
	for _, arg := range []string{"-nodes=1", "-nodes=3,", "-mix=chat,x", "-route=leader", "-users=3", "-rate=0"} {
		if _, err := parseFlags([]string{arg}, io.Discard, io.Discard); err == nil {
			t.Errorf("%s was accepted", arg)
		}
	}
}

func TestRun_allMixes_system(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a clock for each process")
	}
	binary, file := testkit.Binary(t, "kalamdb-server"), filepath.Join(t.TempDir(), "costs.json")
	if err := results.RecordCapacity(file, results.Capacity{Mix: "chat", Route: results.Hint, Nodes: 3, Shards: 2}); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := run(t.Context(), []string{
		"-bin", binary, "-former", binary, "-only=capacity", "-record-capacity", file,
		"-nodes=3", "-shards=2", "-users=8", "-burst=6", "-rounds=1",
		"-time=50ms", "-mix", strings.Join(slices.Collect(maps.Keys(mixes)), ","),
	}, &out)
	if err != nil {
		t.Fatal(err)
	}
	list, err := results.ReadCapacity(file)
	if err != nil || len(list) != 2*len(mixes) || strings.Count(out.String(), `_former"`) != len(list) {
		t.Fatalf("recorded %v, %v, and printed\n%s", list, err, &out)
	}
	for _, m := range list {
		if m.Single <= 0 || m.Busiest <= 0 || m.All < m.Busiest {
			t.Errorf("%+v", m)
		}
	}
}
