package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// maxHistoryBytes bounds a run's history. When it is full, the older half is dropped.
const maxHistoryBytes = 64 << 20

// Failure is a broken rule.
type Failure struct {
	Kind   string // the workload and the rule; only the first failure of a kind is kept
	Detail string
	// For Shrink, a workload with numbered sequences names the one that failed, and how many steps
	// a sequence has.
	Sequence, Steps int
}

// Report is the result of a run.
type Report struct {
	Scenario Scenario
	Counts   map[string]int
	Failures []Failure
	files    map[string][]byte // the history and the servers' logs, if there are failures
}

// record collects what happens in a run.
type record struct {
	mu       sync.Mutex
	history  []byte
	counts   map[string]int
	failures []Failure
}

// Logf adds a line to the history.
func (r *record) Logf(format string, args ...any) {
	line := fmt.Appendf(time.Now().UTC().AppendFormat(nil, "15:04:05.000 "), format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.history) > maxHistoryBytes {
		r.history = slices.Delete(r.history, 0, maxHistoryBytes/2)
	}
	r.history = append(append(r.history, line...), '\n')
}

// Count adds to a counter of the report, and returns its new value.
func (r *record) Count(name string, n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts == nil {
		r.counts = map[string]int{}
	}
	r.counts[name] += n
	return r.counts[name]
}

// Failf reports a failure. The run continues to the end of the phase.
func (r *record) Failf(kind, format string, args ...any) {
	r.Fail(Failure{Kind: kind, Detail: fmt.Sprintf(format, args...)})
}

// Fail is Failf with all fields.
func (r *record) Fail(f Failure) {
	r.Logf("-- FAILURE: %s", f.Kind)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !hasKind(r.failures, f.Kind) {
		r.failures = append(r.failures, f)
	}
}

// Failures returns the failures so far.
func (r *record) Failures() []Failure {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.failures)
}

func hasKind(failures []Failure, kind string) bool {
	return slices.ContainsFunc(failures, func(f Failure) bool { return f.Kind == kind })
}

func (e *Env) report() *Report {
	r := &Report{Scenario: e.Scenario, Counts: e.counts, Failures: e.failures}
	if len(r.Failures) == 0 {
		return r
	}
	r.files = map[string][]byte{"history.txt": e.history}
	for _, n := range e.created {
		log, err := os.ReadFile(n.logFile())
		if err != nil {
			log = []byte(err.Error())
		}
		r.files[filepath.Base(n.logFile())] = log
	}
	for _, f := range r.Failures {
		r.files["failures.txt"] = fmt.Appendf(r.files["failures.txt"], "%s\n%s\n\n", f.Kind, f.Detail)
	}
	return r
}

const scenarioFile = "scenario.json"

// Save writes the scenario, failures, history and server logs to a new folder in parent.
func (r *Report) Save(parent string) (dir string, err error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(parent, fmt.Sprint(r.Scenario.Seed, "-")); err != nil {
		return "", err
	}
	scenario, err := json.Marshal(r.Scenario)
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, scenarioFile), scenario, 0o600))
	for name, content := range r.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return dir, err
}

// Load reads the scenario from a folder that Report.Save wrote.
func Load(dir string) (s Scenario, err error) {
	f, err := os.Open(filepath.Join(dir, scenarioFile))
	if err != nil {
		return s, err
	}
	defer f.Close()
	decoder := json.NewDecoder(f)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return s, fmt.Errorf("read %s: %w", f.Name(), err)
	}
	return s, nil
}
