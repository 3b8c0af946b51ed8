package schemadiff_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
)

const appPassword = "plum-Kettle-47"

// oldApp writes through the offline client as ana, and keeps a model of her rows.
type oldApp struct {
	t        *testing.T
	requests *json.Encoder
	outcomes *json.Decoder

	posts, notes map[int]string // the acknowledged values by their keys
	sent         int
	refused      map[*appWrite]string // with their errors
	allowed      []string             // the forbidden statements that have succeeded
}

// appWrite is a statement that sets one value of the model.
type appWrite struct {
	sql   string
	model map[int]string
	id    int
	value string
}

func startOldApp(t *testing.T, url string) *oldApp {
	cmd := exec.Command("node", "testdata/old-app.mjs", url, "ana", appPassword)
	cmd.Stderr = os.Stderr
	in, out := must(cmd.StdinPipe())(t), must(cmd.StdoutPipe())(t)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // which reports the signal
	})
	return &oldApp{t: t, requests: json.NewEncoder(in), outcomes: json.NewDecoder(out), posts: map[int]string{}, notes: map[int]string{}}
}

// writes returns one new write of each kind, with the names of a version.
func (a *oldApp) writes(v version) (list []*appWrite) {
	for i, format := range []string{
		"INSERT INTO <posts> (<posts.id>, <posts.title>) VALUES (%d, '%s')",
		"INSERT INTO <posts> (<posts.id>, <posts.title>, <posts.score>) VALUES (%d, '%s', 7)",
		"CALL post(%d, '%s')",
		"UPDATE <posts> SET <posts.title> = '%[2]s' WHERE <posts.id> = %[1]d",
		"CALL book(%d, '%s')",
		"CALL book(%d, '%s')",
	} {
		a.sent++
		w := &appWrite{model: a.posts, id: 100 + a.sent, value: fmt.Sprint("v", a.sent)}
		switch i {
		case 3:
			w.id-- // the row of the call
		case 4:
			w.model = a.notes
		case 5:
			w.model, w.id = a.notes, a.sent%7 // an edit of a row that a first pass may have copied
		}
		w.sql = fmt.Sprintf(v.named(format), w.id, w.value)
		list = append(list, w)
	}
	return list
}

// send queues writes, and returns their errors when all have ended.
func (a *oldApp) send(writes ...*appWrite) (errs []string) {
	var texts []string
	for _, w := range writes {
		texts = append(texts, w.sql)
	}
	if err := a.requests.Encode(texts); err != nil || a.outcomes.Decode(&errs) != nil {
		a.t.Error("the client has ended; run make sdk-build")
	}
	for i, err := range errs {
		if w := writes[i]; err == "" && (w.model[w.id] != "" || !strings.HasPrefix(w.sql, "UPDATE")) {
			w.model[w.id] = w.value
		}
	}
	return errs
}

// start sends the writes that the old version allows until stop is called. Meanwhile ben tries what both versions forbid.
func (a *oldApp) start(old, next version, root *client.Client) (stop func()) {
	a.refused, a.allowed = map[*appWrite]string{}, nil
	before := a.send(a.writes(old)...)
	if len(before) == 0 || before[2]+before[4] != "" {
		a.t.Fatalf("the procedures don't work: %v", before)
	}
	var probes []string
	for _, sql := range append(slices.Clone(forbidden), "INSERT INTO app.ledger (id, amount) VALUES (1, 0)") {
		probes = append(probes, old.named(sql), next.named(sql))
	}
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !stopped.Load() && !a.t.Failed() {
			var writes []*appWrite
			for i, w := range a.writes(old) {
				if before[i] == "" {
					writes = append(writes, w)
				}
			}
			for i, err := range a.send(writes...) {
				if err != "" {
					a.refused[writes[i]] = err
				}
			}
		}
	})
	wg.Go(func() {
		for i := 0; !stopped.Load() && !a.t.Failed(); i++ {
			if _, err := root.Do(a.t.Context(), client.Request{SQL: probes[i%len(probes)], As: "ben"}); err == nil {
				a.allowed = append(a.allowed, probes[i%len(probes)])
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	a.t.Cleanup(func() { stopped.Store(true) })
	return stop
}

// problems lists the broken rules, and the writes that were given up although the new version allows them too.
func (a *oldApp) problems() (list []string) {
	for _, sql := range a.allowed {
		list = append(list, sql+" was allowed")
	}
	for w, err := range a.refused {
		if strings.HasPrefix(w.sql, "CALL") || slices.Equal(a.send(w), []string{""}) {
			list = append(list, w.sql+" was given up: "+err)
		}
	}
	return list
}
