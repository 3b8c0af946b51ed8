package results_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

func recorded(t *testing.T) results.Run {
	t.Helper()
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	r, err := results.Read(filepath.Join(root, results.File))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []results.SteadyLoad{results.Notify, results.Group, results.Append} {
		r.Figures[results.Key(s.Name()+"_p50", s.Subscribers)] = 1
		r.Figures[results.Key(s.Name()+"_p99", s.Subscribers)] = 7
	}
	return r
}

func TestRun_showsOnlyLatenciesAtTheStatedRate(t *testing.T) {
	r := recorded(t)
	const want = "**7.0 ms** (p99) from an INSERT to its subscriber, with 1,000 subscribers and 500 inserts a second."
	with, err := r.Summarize()
	if err != nil || with.Headlines[0] != want || with.Measurements[0].Result != "1.0 ms; 7.0 ms" {
		t.Fatalf("got %+v, %v", with, err)
	}
	delete(r.Figures, "notify_at_500_p99/1000")
	r.Add("notify_at_400_p99/1000", 7)
	r.Add("notify_p99/8", 7)
	without, err := r.Summarize()
	if err != nil || !slices.Equal(without.Headlines, with.Headlines[1:]) ||
		!slices.Equal(without.Measurements, with.Measurements[1:]) {
		t.Errorf("got %+v, %v", without, err)
	}
	if err := r.Write(filepath.Join(t.TempDir(), "run.json")); err == nil {
		t.Error("a run without a latency was written")
	}
}

func TestRun_AppTimes(t *testing.T) {
	r := results.Run{Figures: map[string]float64{
		"apps_plain": 4, "apps_pocketbase": 25, "apps_delivery": 1, "apps_activity": 1,
	}}
	if _, err := r.AppTimes(); err == nil {
		t.Error("a missing figure was not reported")
	}
	r.Add("apps_assistant", 1)
	if got, err := r.AppTimes(); err != nil || got[0].Own != 4 || got[0].Other != 25 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestRun_WriteRequestCosts_needsEverySize(t *testing.T) {
	r, path := results.Run{Rows: []int{600, 6000}}, filepath.Join(t.TempDir(), "run.json")
	err := r.WriteRequestCosts(path)
	if err == nil || !strings.Contains(err.Error(), "base_large_6000_default_last_50_p99") {
		t.Errorf("got %v, want an error that names the figure", err)
	}
}

func TestRun_Write(t *testing.T) {
	for name, spoil := range map[string]func(*results.Run){
		"a missing figure":    func(r *results.Run) { delete(r.Figures, "postgres_insert/16") },
		"a figure of zero":    func(r *results.Run) { r.Figures["postgres_insert/16"] = 0 },
		"an ambiguous figure": func(r *results.Run) { r.Add("postgres_insert/16", 1) },
	} {
		t.Run("writes nothing with "+name, func(t *testing.T) {
			r, path := recorded(t), filepath.Join(t.TempDir(), "run.json")
			spoil(&r)
			if err := r.Write(path); err == nil || !strings.Contains(err.Error(), "postgres_insert/16") {
				t.Errorf("got %v, want an error that names the figure", err)
			}
			if _, err := os.Stat(path); err == nil {
				t.Error("the file was written")
			}
		})
	}
	t.Run("drops unused figures", func(t *testing.T) {
		r, path := recorded(t), filepath.Join(t.TempDir(), "run.json")
		r.Add("unused", 1)
		if err := r.Write(path); err != nil {
			t.Fatal(err)
		}
		if got, err := results.Read(path); err != nil || !maps.Equal(got.Figures, recorded(t).Figures) {
			t.Errorf("got %v, %v", got.Figures, err)
		}
	})
}

// Rates, times and ratios of CPU time must all become speeds, for which more is better.
func TestRun_Summarize(t *testing.T) {
	r := recorded(t)
	maps.Copy(r.Figures, map[string]float64{
		"stock_insert/16": 5000, "postgres_insert/16": 10_000, "insert/16": 20_000,
		"search_words_kalamdb/1": 1, "search_words_postgres/1": 4, "sql_cold_upsert/1": 1000,
	})
	s, err := r.Summarize()
	if err != nil {
		t.Fatal(err)
	}
	byLabel := map[string]results.Comparison{}
	for _, c := range s.Comparisons {
		byLabel[c.Label] = c
	}
	for label, want := range map[string]float64{
		"inserts, 16 clients": 0.5, "inserts, 16 goroutines": 2, "top 10 for any of 3 words, 1 client": 4,
	} {
		if got := byLabel[label].PostgreSQL; got != want {
			t.Errorf("%s: %v times PostgreSQL, want %v", label, got, want)
		}
	}
	if got := byLabel["the worst: upsert, cold rows"].MariaDB; got != 0.001 {
		t.Errorf("the worst statement has %v times MariaDB's speed, want 0.001", got)
	}
	const want = "**5,000 inserts a second** from 16 ordinary HTTP clients, 0.50 times"
	if !strings.HasPrefix(s.Headlines[1], want) {
		t.Errorf("got %q, want it to begin with %q", s.Headlines[1], want)
	}
}

func TestRun_Plans(t *testing.T) {
	r := results.Run{Figures: map[string]float64{
		"plans_hot_a_kalamdb": 32, "plans_hot_a_mysql": 1, "plans_hot_b_kalamdb": 1,
		"plans_hot_b_mysql": 2, "plans_hot_c_kalamdb": 2, "plans_hot_c_mysql": 4,
		"plans_cold_a_kalamdb": 1,
	}}
	s, err := r.Plans("hot")
	if err != nil || results.Number(s.Mean) != "2.0" || s.Median != 0.5 || s.Faster != 2 ||
		s.Worst.Query != "a" {
		t.Errorf("got %+v, %v", s, err)
	}
	if err := r.WritePlans(filepath.Join(t.TempDir(), "run.json")); err == nil {
		t.Error("a run without one of MySQL's figures was written")
	}
}

func TestNumber(t *testing.T) {
	for f, want := range map[float64]string{
		0.104: "0.10", 2: "2.0", 6.394: "6.4", 9.97: "10", 99.7: "100", 293.94: "294", 8191.6: "8,190",
		1e6: "1,000,000",
	} {
		if got := results.Number(f); got != want {
			t.Errorf("Number(%v) = %q, want %q", f, got, want)
		}
	}
}
