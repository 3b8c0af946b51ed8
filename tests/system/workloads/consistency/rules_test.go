package consistency

import (
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// TestRegisterModel has the model refuse what a register can't answer.
func TestRegisterModel(t *testing.T) {
	op := func(client int, call, back int64, in request, out reply) porcupine.Operation {
		return porcupine.Operation{ClientId: client, Input: in, Call: call, Output: out, Return: back}
	}
	put := request{key: "k", action: insert, to: 1}
	change := request{key: "k", action: swap, from: 1, to: 2}
	get := request{key: "k", action: read}
	tests := []struct {
		name string
		want bool
		ops  []porcupine.Operation
	}{
		{"in order", true, []porcupine.Operation{
			op(0, 0, 1, get, reply{value: absent}), op(0, 2, 3, put, reply{done: true}),
			op(0, 4, 5, change, reply{done: true}), op(0, 6, 7, get, reply{value: 2}),
			op(0, 8, 9, request{key: "k", action: remove}, reply{done: true}),
			op(0, 10, 11, get, reply{value: absent}),
		}},
		{"a stale read", false, []porcupine.Operation{
			op(0, 0, 1, put, reply{done: true}), op(1, 2, 3, get, reply{value: absent}),
		}},
		{"a lost write", false, []porcupine.Operation{
			op(0, 0, 1, put, reply{done: true}), op(0, 2, 3, change, reply{done: true}),
			op(1, 4, 5, get, reply{value: 1}),
		}},
		{"a swap twice", false, []porcupine.Operation{
			op(0, 0, 1, put, reply{done: true}), op(0, 2, 3, change, reply{done: true}),
			op(1, 4, 5, change, reply{done: true}),
		}},
		{"an unknown write that is seen late", true, []porcupine.Operation{
			op(0, 0, 100, put, reply{unknown: true}), op(1, 2, 3, get, reply{value: absent}),
			op(1, 4, 5, get, reply{value: 1}),
		}},
		{"an unknown write that is seen and goes again", false, []porcupine.Operation{
			op(0, 0, 100, put, reply{unknown: true}), op(1, 2, 3, get, reply{value: 1}),
			op(1, 4, 5, get, reply{value: absent}),
		}},
		{"other keys are others", true, []porcupine.Operation{
			op(0, 0, 1, put, reply{done: true}),
			op(1, 2, 3, request{key: "l", action: read}, reply{value: absent}),
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := porcupine.CheckOperations(registerModel, tt.ops); got != tt.want {
				t.Errorf("linearizable: %t", got)
			}
		})
	}
}

func testRun() *run { return &run{Env: &harness.Env{}} }

func TestRun_checkCounts(t *testing.T) {
	r := testRun()
	for _, kind := range requiredCounts {
		if r.checkCounts() == nil {
			t.Errorf("a run without %s passed", kind)
		}
		r.count(kind)
	}
	if err := r.checkCounts(); err != nil {
		t.Error(err)
	}
}

func TestBank_total(t *testing.T) {
	for _, tt := range []struct {
		rows     [][]string
		failures int
	}{{[][]string{{"90"}, {"110"}}, 0}, {[][]string{{"90"}, {"100"}}, 1}, {[][]string{{"200"}}, 1}} {
		r := testRun()
		if newBank(r).total("t", tt.rows, 2); len(r.Failures()) != tt.failures {
			t.Errorf("%v: failures %v, want %d", tt.rows, r.Failures(), tt.failures)
		}
	}
}

func TestFits(t *testing.T) {
	tests := []struct {
		name   string
		told   [claimants]claim
		owners []int
		want   bool
	}{
		{"one has it", [claimants]claim{got, taken}, []int{0}, true},
		{"one has it and the other did not ask", [claimants]claim{got}, []int{0}, true},
		{"one may have it", [claimants]claim{unclear, taken}, []int{0}, true},
		{"nobody knows", [claimants]claim{unclear, unclear}, nil, true},
		{"both have it", [claimants]claim{got, got}, []int{0, 1}, false},
		{"it was lost", [claimants]claim{got, taken}, nil, false},
		{"it went to the other", [claimants]claim{got, taken}, []int{1}, false},
		{"both were refused", [claimants]claim{taken, taken}, nil, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if fits(tt.told, tt.owners) != tt.want {
				t.Errorf("%v with owners %v: %t", tt.told, tt.owners, !tt.want)
			}
		})
	}
}

// TestFollower tells a follower what a server must not tell.
func TestFollower(t *testing.T) {
	row := func(id, n string) []map[string]any { return []map[string]any{{"id": id, "n": n}} }
	change := func(kind, id, n string) *blackbox.Message {
		return &blackbox.Message{Type: "change", ChangeType: kind, Rows: row(id, n)}
	}
	tests := []struct {
		name  string
		tell  []*blackbox.Message
		fault bool
	}{
		{"in order", []*blackbox.Message{change("insert", "1", "1"), change("insert", "2", "2"),
			change("update", "1", "3")}, false},
		{"twice", []*blackbox.Message{change("insert", "1", "1"), change("insert", "1", "1")}, true},
		{"a gap", []*blackbox.Message{change("insert", "1", "1"), change("insert", "3", "3")}, true},
		{"an update of nothing", []*blackbox.Message{change("update", "1", "1")}, true},
		{"a delete", []*blackbox.Message{change("insert", "1", "1"), change("delete", "1", "2")}, true},
		{"no number", []*blackbox.Message{change("insert", "1", "x")}, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := testRun()
			l := &follower{run: r, caller: r.Client("t", ""), rows: map[string]int64{}}
			for _, m := range tt.tell {
				l.change(m)
			}
			if l.fatal != tt.fault || (len(r.Failures()) > 0) != tt.fault {
				t.Errorf("fault %t, %v", l.fatal, r.Failures())
			}
		})
	}
}
