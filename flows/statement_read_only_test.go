package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

func TestReadOnly_seesNoValuesOfRuns(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'; CREATE TABLE shop.links (id INT PRIMARY KEY, token TEXT, n INT)")
	s.run(user("alice"), "INSERT INTO shop.links (id) VALUES (1)")
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (
		STEP invite CREATE INVITE FOR GROUP 'room';
		STEP keep UPDATE shop.links SET token = STEP.invite.token;
		STEP spread UPDATE shop.*.links SET n = STEP.invite.token;
		STEP fail UPDATE shop.links SET n = STEP.invite.token) WITH (retries = 0)`)
	s.run(root, "ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, 'new')")
	run := s.runWhere("step = 'fail' AND status = 'failed'")
	secret := s.text(user("alice"), "SELECT LEFT(token, 20) FROM shop.links")
	job := s.text(root, "SELECT job_id FROM system.jobs WHERE kind = 'update'")

	reader := root
	reader.ReadOnly = true
	for _, sql := range []string{
		"WAIT FOR JOB '" + job + "'",
		"SELECT parameters FROM system.jobs",
		"SELECT error FROM system.jobs",
		"SHOW JOBS",
		"SELECT * FROM system.actions",
		"SELECT input FROM system.flow_steps",
		"SELECT output FROM system.flow_steps",
		"SELECT * FROM system.flow_runs",
		"SELECT * FROM system.flow_dead_letters",
		"SHOW FLOW RUNS",
		"SHOW FLOW RUNS FOR shop.f",
		"EXPLAIN FLOW RUN '" + run + "'",
	} {
		if got := s.text(root, sql); !strings.Contains(got, secret) {
			t.Errorf("%s lacks the token for a caller who may write: %s", sql, got)
		}
		if got := s.text(reader, sql); strings.Contains(got, secret) || !strings.Contains(got, "hidden from read-only access") {
			t.Errorf("%s, read-only: %s", sql, got)
		}
	}
	s.expect(reader, "SELECT step, status FROM system.flow_runs", "fail|failed")
	for _, table := range strings.Fields(s.text(root, "SELECT table_name FROM information_schema.tables WHERE table_schema = 'system'")) {
		if got := s.text(reader, "SELECT * FROM system.`"+table+"`"); strings.Contains(got, secret) {
			t.Errorf("system.%s, read-only: %s", table, got)
		}
	}
}

func TestReadOnly_seesNoErrorOfARetryingRun(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (INSERT INTO shop.orders (id) VALUES (NEW.state)) WITH (backoff = '1h')")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, 'secret')")
	explain := "EXPLAIN FLOW RUN '" + s.runWhere("status = 'retrying' AND error LIKE '%secret%'") + "'"
	reader := root
	reader.ReadOnly = true
	if got := s.text(reader, explain); strings.Contains(got, "secret") || !strings.Contains(got, "has been failing") {
		t.Errorf("the explanation is %q", got)
	}
}
