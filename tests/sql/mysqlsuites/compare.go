package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const (
	knownFile = "known.txt"
	// minPercent is the share of MySQL's passes that must pass on KalamDB.
	minPercent = 99
)

type result struct{ outcome, message string }

func (r result) passed() bool { return r.outcome == "pass" }

// parseResults returns the result of each test. A test with several lines passes only if all do.
func parseResults(text string) map[string]result {
	results := map[string]result{}
	for line := range strings.Lines(text) {
		outcome, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		name, message, _ := strings.Cut(rest, "\t")
		if earlier, ok := results[name]; !ok || earlier.passed() {
			results[name] = result{outcome, message}
		}
	}
	return results
}

// parseKnown returns the cause of each known difference.
func parseKnown(text string) (map[string]string, error) {
	causes, cause := map[string]string{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch comment, isComment := strings.CutPrefix(line, "#"); {
		case line == "":
			cause = ""
		case isComment:
			cause = strings.TrimSpace(cause + comment)
		case cause == "":
			return nil, fmt.Errorf("%s: add a comment with the cause above %s", knownFile, line)
		default:
			causes[line] = cause
		}
	}
	return causes, nil
}

// compare reports the tests that pass only on MySQL. It fails if there are too many, or if they are
// not exactly the known ones. After a partial run, it looks only at the tests that ran.
func compare(w io.Writer, control, ours map[string]result, known string, partial bool) error {
	causes, err := parseKnown(known)
	if err != nil {
		return err
	}
	var problems []error
	var total, passed int
	counts := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(control)) {
		r, ran := ours[name]
		if !control[name].passed() || partial && !ran {
			continue
		}
		total++
		switch cause := causes[name]; {
		case r.passed():
			passed++
		case cause != "":
			counts[cause]++
			delete(causes, name)
		case !ran:
			problems = append(problems, fmt.Errorf("%s: did not run", name))
		default:
			problems = append(problems, fmt.Errorf("%s: %s: %s", name, r.outcome, r.message))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(causes)) {
		if _, ran := ours[name]; ran || !partial {
			problems = append(problems,
				fmt.Errorf("%s: no longer differs; remove it from %s", name, knownFile))
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(w, "%4d  %s\n", counts[cause], cause)
	}
	fmt.Fprintf(w, "KalamDB passes %d of the %d tests that MySQL passes\n", passed, total)
	if total == 0 {
		problems = append(problems, errors.New("none of the tests that MySQL passes ran"))
	} else if !partial && passed*100 < total*minPercent {
		problems = append(problems, fmt.Errorf("that is less than %d %%", minPercent))
	}
	return errors.Join(problems...)
}
