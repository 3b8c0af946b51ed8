package noisy_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// outcomes counts how the noisy users' requests ended.
type outcomes struct {
	settings map[string]bool // the names of all settings

	mu         sync.Mutex
	counts     map[string]map[string]int // by workload, then "done" or the setting that refused it
	unexpected map[string]string         // an example for each workload and kind of error
}

var dottedName = regexp.MustCompile(`[a-z_]+(\.[a-z_]+)+`)

func newOutcomes(t *testing.T, root *blackbox.Client) *outcomes {
	o := &outcomes{settings: map[string]bool{}, counts: map[string]map[string]int{}, unexpected: map[string]string{}}
	for _, row := range testkit.Must(t, root, "SELECT name FROM system.settings").Rows {
		o.settings[fmt.Sprint(row[0])] = true
	}
	return o
}

func (o *outcomes) record(w workload, err error) {
	outcome, expected := o.classify(w, err)
	o.mu.Lock()
	defer o.mu.Unlock()
	if !expected {
		o.unexpected[w.name+": "+outcome] = err.Error()
	}
	if o.counts[w.name] == nil {
		o.counts[w.name] = map[string]int{}
	}
	o.counts[w.name][outcome]++
}

// classify returns the outcome of a request, and whether it is acceptable. A refusal is acceptable
// if it names a setting.
func (o *outcomes) classify(w workload, err error) (string, bool) {
	if err == nil {
		return "done", true
	}
	var refusal *blackbox.Error
	if errors.As(err, &refusal) {
		for _, name := range dottedName.FindAllString(refusal.Message, -1) {
			if o.settings[name] {
				return name, true
			}
		}
		return refusal.Code, slices.Contains(w.expected, refusal.Code)
	}
	var network net.Error
	if errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "connection closed", w.mayBeCut
	}
	return "other error", false
}

func (o *outcomes) report(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(o.counts)) {
		t.Logf("%-22s %v", name, o.counts[name])
	}
	for _, kind := range slices.Sorted(maps.Keys(o.unexpected)) {
		t.Errorf("%s does not name a limit: %.400s", kind, o.unexpected[kind])
	}
}
