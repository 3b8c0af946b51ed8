package exec_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/all"
)

// refusing is a log that fails every command with err.
type refusing struct {
	replica.Log
	err error
}

func (l *refusing) Propose(context.Context, *command.Command) (apply.Outcome, error) {
	return apply.Outcome{}, l.err
}

func (l *refusing) ProposeAll(context.Context, []*command.Command) ([]apply.Outcome, error) {
	return nil, l.err
}

// The log knows only what became of this attempt. An earlier one may still commit.
func TestExecutor_RepeatWarnsOfEarlierAttempt(t *testing.T) {
	const warning = "an earlier attempt"
	p := startLed(t)
	p.run(root, createT)
	log := &refusing{Log: p.log}
	x := all.New(over(t, p, log), exec.Limits{})
	for _, refusal := range []error{
		fault.New(fault.NoQuorum, "too few nodes answer; nothing was written, send it again later"),
		replica.ErrClosing,
	} {
		log.err = refusal
		want := fault.From(refusal)
		cause, advice, _ := strings.Cut(want.Message, "; ")
		for _, sql := range []string{
			"INSERT INTO app.t VALUES (1)", "BEGIN; INSERT INTO app.t VALUES (1); COMMIT",
			"CREATE NAMESPACE other",
		} {
			for _, retry := range []bool{false, true} {
				got := fault.From(x.Run(t.Context(), root,
					exec.Request{SQL: sql, RequestID: "a", Retry: retry},
					func(*exec.Result) error { return nil }))
				if got == nil || got.Code != want.Code || !strings.Contains(got.Message, cause) ||
					strings.Contains(got.Message, warning) != retry ||
					strings.Contains(got.Message, advice) == retry {
					t.Errorf("%s, retry %t: %v", sql, retry, got)
				}
			}
		}
	}
}

func TestExecutor_RepeatWarnsOnlyOfWrites(t *testing.T) {
	p := startPair(t, false)
	p.other.run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY)")
	p.log.cut = fault.New(fault.NoQuorum, "cut off; try again later")
	for sql, warns := range map[string]bool{
		"SELECT * FROM a.t": false, "SELECT * FROM a.t; INSERT INTO a.t VALUES (1)": true,
	} {
		err := p.x.Run(t.Context(), alice, exec.Request{SQL: sql, RequestID: "a", Retry: true},
			func(*exec.Result) error { return nil })
		if !fault.Is(err, fault.NoQuorum) || strings.Contains(err.Error(), "an earlier attempt") != warns {
			t.Errorf("%s: %v", sql, err)
		}
	}
}
