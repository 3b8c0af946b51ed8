package consistency

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	assignmentGroup  = "assignments"
	assigner         = "assigner"
	assignmentPeriod = 1300 * time.Millisecond
	countAssignments = "SELECT COUNT(*) FROM consistency.assignments WHERE agent = $1"
)

// assignments is the load of IS_MEMBER. Each round adds an agent to a group, and removes the agent
// while a policy and a procedure assign tickets to them. None may be committed after the removal.
type assignments struct {
	run *run
	// atRemoval has each agent's number of tickets, as read right after the removal.
	atRemoval map[string]string
}

func newAssignments(r *run) *assignments { return &assignments{r, map[string]string{}} }

func (a *assignments) client(name string) *harness.Client {
	c := a.run.Client("assignments-"+name, assigner)
	c.Group = assignmentGroup
	return c
}

func (a *assignments) setUp(ctx context.Context) error {
	c := a.run.Client("assignments", "")
	for _, sql := range []string{
		"CREATE USER TABLE IF NOT EXISTS consistency.assignments " +
			"(id BIGINT AUTO_INCREMENT PRIMARY KEY, agent TEXT NOT NULL)",
		"CREATE OR REPLACE POLICY assignable ON consistency.assignments CHECK (IS_MEMBER(NEW.agent))",
		"CREATE OR REPLACE PROCEDURE consistency.assign(who TEXT) DO (RAISE 'not a member' " +
			"WHEN NOT IS_MEMBER(who); INSERT INTO assignments (agent) VALUES (who))",
		"GRANT EXECUTE ON PROCEDURE consistency.assign TO admin",
		"CREATE GROUP IF NOT EXISTS '" + assignmentGroup + "'",
		"ALTER GROUP '" + assignmentGroup + "' ADD MEMBER '" + assigner + "' ROLE admin",
	} {
		if _, err := c.Ask(ctx, sql); err != nil && !harness.HasCode(err, "ALREADY_EXISTS") {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (a *assignments) work(ctx context.Context) {
	const insert = "INSERT INTO consistency.assignments (agent) VALUES ('%s')"
	writers := map[string]*harness.Client{
		insert:                          a.client("statement"),
		"BEGIN; " + insert + "; COMMIT": a.client("transaction"),
		"CALL consistency.assign('%s')": a.client("procedure"),
	}
	admin, reader := a.run.Client("assignments-admin", ""), a.client("reader")
	for round := range a.run.operations(ctx, assignmentPeriod) {
		agent := fmt.Sprint("agent", round)
		// Try only once, because a delayed attempt could add the agent again after the removal.
		add := fmt.Sprintf("ALTER GROUP '%s' ADD MEMBER '%s'", assignmentGroup, agent)
		if _, err := admin.Once(ctx, admin.AnyNode(), blackbox.Request{SQL: add}); err != nil {
			a.run.unexpected("assignments", err)
			continue
		}
		var started, finished sync.WaitGroup
		for format, c := range writers {
			sql := fmt.Sprintf(format, agent)
			started.Add(1)
			finished.Go(func() {
				a.assign(ctx, c, sql)
				started.Done()
				a.assign(ctx, c, sql)
			})
		}
		started.Wait()
		a.run.unexpected("assignments", a.remove(ctx, admin, reader, agent))
		finished.Wait()
	}
}

func (a *assignments) assign(ctx context.Context, c *harness.Client, sql string) {
	switch _, err := c.Ask(ctx, sql); {
	case err == nil:
		a.run.count("assignments")
	case harness.HasCode(err, "PERMISSION_DENIED", "RAISED"):
		a.run.count("refused assignments")
	default:
		a.run.unexpected("assignments", err)
	}
}

func (a *assignments) remove(
	ctx context.Context, admin, reader *harness.Client, agent string,
) error {
	_, err := admin.Ask(ctx, fmt.Sprintf("ALTER GROUP '%s' DROP MEMBER '%s'", assignmentGroup, agent))
	if err != nil && !harness.HasCode(err, "NOT_FOUND") { // an earlier attempt may have succeeded
		return err
	}
	rows, err := reader.Rows(ctx, countAssignments, agent)
	if err == nil {
		a.atRemoval[agent] = rows[0][0]
	}
	return err
}

func (a *assignments) check(ctx context.Context) error {
	if !a.run.counted("assignments") {
		return errors.New("no ticket was assigned")
	}
	c := a.client("check")
	for agent, want := range a.atRemoval {
		rows, err := c.Rows(ctx, countAssignments, agent)
		if err != nil {
			return err
		}
		if got := rows[0][0]; got != want {
			a.run.violation("assignments", "%s has %s tickets, but had %s after being removed",
				agent, got, want)
		}
	}
	return nil
}
