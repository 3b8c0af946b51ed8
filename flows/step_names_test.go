package flows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// openNamesakes returns a database whose tables and namespaces are named like a flow's values.
func openNamesakes(t *testing.T) *shop {
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE NAMESPACE step; CREATE NAMESPACE event;
		CREATE SHARED TABLE shop.event (id INT PRIMARY KEY, time TIMESTAMP);
		CREATE SHARED TABLE shop.run (id TEXT PRIMARY KEY, state TEXT);
		CREATE SHARED TABLE shop.step (id INT PRIMARY KEY);
		CREATE SHARED TABLE step.first (id INT PRIMARY KEY);
		CREATE SHARED TABLE event.log (id INT PRIMARY KEY, v TEXT);
		INSERT INTO shop.event VALUES (1, '2020-01-01'), (2, '2120-01-01');
		INSERT INTO shop.run VALUES ('r', 'open'); INSERT INTO shop.step VALUES (3); INSERT INTO step.first VALUES (4)`)
	return s
}

func TestFlow_ambiguousNamesAreRefused(t *testing.T) {
	t.Parallel()
	s := openNamesakes(t)
	for _, step := range []string{
		"DELETE FROM shop.event WHERE event.time < '2100-01-01'",
		`DELETE FROM "Event" WHERE EVENT."Time" < '2100-01-01'`,
		"UPDATE run SET state = 'done' WHERE Run.id = 'r'",
		"EXECUTE AS USER 'alice' (DELETE FROM shop.orders AS old WHERE old.n = 1)",
		"SELECT 1 FROM shop.sums s JOIN shop.bob.orders new ON new.id = s.id",
		"DELETE FROM event WHERE EXISTS (SELECT 1 FROM sums WHERE event.time IS NULL)",
		"WITH new AS (SELECT 1 AS id) SELECT new.id FROM new",
		"INSERT INTO sums VALUES (1, 2) AS new ON DUPLICATE KEY UPDATE n = new.n",
		"INSERT INTO run VALUES ('r', '') ON CONFLICT (id) DO UPDATE SET state = run.id",
		"WAIT UNTIL SELECT 1 FROM run WHERE run.id = 'r'",
		"RUN FLOW other WITH (at = (SELECT MAX(event.time) FROM event))",
		"STEP first SELECT 1 AS id; SELECT step.first.id FROM step.first",
	} {
		_, err := s.Query(t.Context(), root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+step+")")
		if !fault.Is(err, fault.InvalidSQL) || !strings.Contains(err.Error(), "is ambiguous") || !strings.Contains(err.Error(), "write `") {
			t.Errorf("%s: %v", step, err)
		}
	}
	s.refuses(root, "CREATE FLOW shop.f ON RUN DO (DELETE FROM event WHERE id = EVENT.id)", fault.InvalidSQL)
	s.refuses(root, "CREATE FLOW shop.f ON INSERT OF shop.orders WHEN EXISTS (SELECT 1 FROM run WHERE run.id = 'r') DO (SELECT 1)",
		fault.Unsupported)
	// A refusal would reveal the columns of a table that alice can't read.
	s.run(root, "ALTER TABLE shop.event SET (ACCESS = 'private')")
	s.run(user("alice"), "CREATE FLOW shop.f ON RUN DO (DELETE FROM event WHERE event.time IS NULL)")
}

func TestFlow_namesOfTablesAndValues(t *testing.T) {
	t.Parallel()
	s := openNamesakes(t)
	queries := [][2]string{
		{"SELECT MAX(event.id) FROM event", "2"},
		{"SELECT EVENT.action FROM event WHERE event.id = 1", "INSERT"},
		{"SELECT COUNT(*) FROM event WHERE `event`.time < '2100-01-01'", "1"},
		{"SELECT COUNT(*) FROM shop.event WHERE shop.event.time < '2100-01-01'", "1"},
		{"SELECT COUNT(*) FROM event e WHERE e.time < EVENT.time", "1"},
		{"SELECT run.state FROM run", "open"},
		{"SELECT step.id FROM step", "3"},
		{"SELECT step.first.id FROM step.first", "4"},
		{"SELECT NEW.n + new.other FROM (SELECT 1 AS other) new", "21"},
		{"SELECT COUNT(event.log.id) FROM event.log WHERE event.log.id = 0", "1"},
	}
	var steps, want []string
	for i, q := range queries {
		steps = append(steps, fmt.Sprintf("INSERT INTO event.log VALUES (%d, (%s))", i, q[0]))
		want = append(want, q[1])
	}
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+strings.Join(steps, "; ")+
		"; INSERT INTO event VALUES (NEW.id, EVENT.time)) WITH (retries = 0)")
	s.run(root, "CREATE FLOW shop.g ON INSERT OF shop.event WHEN EVENT.time > NEW.time AND NEW.id = 8 "+
		"DO (INSERT INTO event.log VALUES (99, NEW.id))")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (7, 20, 'new')")
	s.eventually(root, "SELECT status FROM system.flow_runs WHERE flow = 'shop.f'", "completed")
	s.run(root, "INSERT INTO shop.event VALUES (8, '2001-01-01')")
	s.eventually(root, "SELECT v FROM event.log ORDER BY id", strings.Join(append(want, "8"), " "))
}

// TestFlow_storedAmbiguousName has flows that CREATE would refuse: one that an earlier release
// stored, and one whose table got the column later. They load, and their runs change nothing.
func TestFlow_storedAmbiguousName(t *testing.T) {
	t.Parallel()
	s := openNamesakes(t)
	s.run(root, `CREATE FLOW shop.stored ON RUN DO (INSERT INTO sums VALUES (1, 1); SELECT 1);
		CREATE FLOW shop.altered ON INSERT OF shop.orders DO (DELETE FROM event WHERE EVENT.owner = 'alice');
		ALTER TABLE shop.event ADD COLUMN owner TEXT`)
	tables := s.Flows().(*flows.Service).Tables
	var f flows.Flow
	seq, err := tables.Get(catalog.KeptFlows, "shop.stored", &f)
	if err != nil {
		t.Fatal(err)
	}
	f.Steps[1].SQL = "DELETE FROM shop.event WHERE event.time < '2100-01-01'"
	if err := tables.Put(t.Context(), catalog.KeptFlows, "shop.stored", &f, seq); err != nil {
		t.Fatal(err)
	}
	s.restart()
	s.run(root, "RUN FLOW shop.stored")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (7, 20, 'new')")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE error LIKE '%is ambiguous%'", "2")
	if got := s.text(root, "SELECT (SELECT COUNT(*) FROM shop.event), (SELECT COUNT(*) FROM shop.sums)"); got != "2|0" {
		t.Errorf("events and sums: %s, want 2|0", got)
	}
}

func TestFlow_valuesBehaveLikeColumns(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE TABLE shop.docs (id INT PRIMARY KEY, doc JSON);
		CREATE FLOW shop.f ON INSERT OF shop.docs DO (
			STEP a SELECT NEW.id, NEW.doc, NEW.doc->>'$.to' AS name;
			INSERT INTO mails (about, text) VALUES (STEP.a.id, CONCAT(STEP.a.name, STEP.a.doc->'$.cc'->>'$[1]')))`)
	s.run(user("alice"), `INSERT INTO shop.docs VALUES (7, '{"to": "ann", "cc": ["bob", "eve"]}')`)
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails", "7|anneve")
}
