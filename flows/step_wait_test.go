package flows_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/flows"
)

func TestWaitUntilTime(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (
		STEP w WAIT UNTIL TIME CONVERT_TZ(DATE(NOW()) + INTERVAL NEW.n HOUR, NEW.state, 'UTC');
		INSERT INTO shop.mails (about, text) VALUES (NEW.id, DATE_FORMAT(STEP.w.time, '%d %H')))`)
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 9, 'Asia/Tokyo'), (2, 33, 'America/New_York'), (3, NULL, 'UTC')")
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails", "1|01 00")
	s.runWhere("status = 'failed' AND error LIKE '%NULL or not a time%'")
	s.explains(s.runWhere("status = 'waiting'"), "step w has been waiting since TIME until TIME")
	s.pass(24 * time.Hour) // computing the time again would now add a day
	s.restart()
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "1")
	s.pass(time.Hour)
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails ORDER BY id", "1|01 00 2|02 13")
}

func TestDepth_waitsAndCalls(t *testing.T) {
	t.Parallel()
	url, host := receiver(t, func(http.ResponseWriter, *http.Request) {})
	for name, c := range map[string]struct{ by, step, want string }{
		"a wait":              {"root", "WAIT '10ms'", "completed|120"},
		"a call":              {"root", "HTTP POST '" + url + "'", "completed|101 failed|1"},
		"a time in the past":  {"root", "WAIT UNTIL TIME '2020-01-01'", "completed|16 failed|1"},
		"a user's short wait": {"alice", "WAIT '10ms'", "completed|16 failed|1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{Hosts: []string{host}})
			by := root
			if c.by != "root" {
				by = user(c.by)
			}
			s.run(by, "CREATE FLOW shop.f ON INSERT OF shop.orders WHEN NEW.id <= 120 DO ("+c.step+
				"; INSERT INTO shop.orders (id) VALUES (NEW.id + 1))")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status", c.want)
		})
	}
}
