// Package results defines the data files that the benchmarks record, and selects the figures that
// the docs show. It measures nothing and writes no pages: tests/bench does the first, and
// tests/tools/docgen the second. It starts no goroutines.
package results

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
)

// File is the data file's path in the repository.
const File = "docs/reference/benchmarks.json"

// Run is one run of the benchmarks. All ratios in the docs are computed within one Run.
type Run struct {
	Commit string `json:"commit"` // of the server, as git describe prints it
	PGO    bool   `json:"pgo"`    // whether the server was built with PGO=yes
	Date   string `json:"date"`
	CPU    string `json:"cpu"`
	Cores  int    `json:"cores"`

	// The versions of the other programs.
	PostgreSQL string `json:"postgresql,omitempty"`
	MariaDB    string `json:"mariadb,omitempty"`
	MySQL      string `json:"mysql,omitempty"`
	Sysbench   string `json:"sysbench,omitempty"`
	PocketBase string `json:"pocketbase,omitempty"`

	// The flags -time, -million, -messages, -members and -rows of tests/bench.
	Seconds  float64 `json:"seconds,omitempty"`
	Million  int     `json:"million,omitempty"`
	Messages int     `json:"messages,omitempty"`
	Members  int     `json:"members,omitempty"`
	Rows     []int   `json:"rows,omitempty"`

	// Figures has the values by [Key], in the units that tests/bench prints.
	Figures map[string]float64 `json:"figures"`
}

// Key returns a figure's key in [Run.Figures], such as "stock_insert/16". clients is 0 for a figure
// without a load.
func Key(name string, clients int) string {
	if clients == 0 {
		return name
	}
	return fmt.Sprintf("%s/%d", name, clients)
}

// Add stores a figure. A key that is added twice is ambiguous, and counts as missing.
func (r *Run) Add(key string, value float64) {
	if r.Figures == nil {
		r.Figures = map[string]float64{}
	}
	if _, duplicate := r.Figures[key]; duplicate {
		value = math.NaN()
	}
	r.Figures[key] = value
}

// Read returns the run in a file.
func Read(path string) (r Run, err error) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	return r, err
}

// Write saves the run with only the figures that the docs use. If one is missing, it returns an
// error and leaves the file unchanged.
func (r Run) Write(path string) error {
	l := newLookup(r)
	for _, s := range steadyLoads {
		l.get(s.key("p99")) // a stored run may lack these, but a new one must not
	}
	if _, err := l.summarize(); err != nil {
		return err
	}
	r.Figures = l.used
	return r.save(path)
}

func (r Run) save(path string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(data, '\n'), 0o644)
}

// lookup reads the figures of a run, and records which ones were used and which were missing.
type lookup struct {
	Run
	used    map[string]float64
	missing error
}

func newLookup(r Run) *lookup { return &lookup{Run: r, used: map[string]float64{}} }

// get returns a figure. For one that is missing or not positive, it records an error and returns 1.
func (l *lookup) get(key string) float64 {
	if value, ok := l.used[key]; ok {
		return value
	}
	value := l.Figures[key]
	if !(value > 0) || math.IsInf(value, 0) {
		l.missing = errors.Join(l.missing,
			fmt.Errorf("figure %s is missing or invalid (%v); measure it again", key, value))
		value = 1
	}
	l.used[key] = value
	return value
}
