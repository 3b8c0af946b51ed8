package flows_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

var aString = regexp.MustCompile(`'[^']*'`)

// The flow is only defined: its table stays empty, so no step runs.
func TestValues_replaceTheStringsOfEveryKind(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	steps := []string{
		"DROP USER IF EXISTS 'x'", "CREATE GROUP IF NOT EXISTS 'x' WITH (join = 'open')",
		"IMPORT USER DATA FROM 'x'", "CONSUME FROM shop.t GROUP 'g' FROM '1' LIMIT '1' WAIT '1s'",
		"EXECUTE AS USER 'x' (ALTER USER 'x' SET EMAIL 'x@example.com')",
	}
	for _, k := range dialect.Kinds() {
		if k.Kind == dialect.ApproveToolCall || k.Kind == dialect.DenyToolCall { // no flow may have them
			continue
		}
		if aString.MatchString(k.Example) && k.Kind != dialect.CreateFlow { // NEW is the inner flow's there
			steps = append(steps, k.Example)
		}
	}
	for _, step := range steps {
		step = aString.ReplaceAllString(step, "NEW.state")
		if _, err := s.Query(t.Context(), root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+step+")"); err != nil {
			t.Errorf("%s: %v", step, err)
		}
	}
	for step, code := range map[string]fault.Code{
		"CREATE NAMESPACE NEW.state":                        fault.InvalidSQL,
		"ERASE USER NEW.state WITH":                         fault.InvalidSQL,
		"ALTER GROUP NEW.state ADD MEMBER 'bob' ROLE chief": fault.InvalidParameter,
	} {
		_, err := s.Query(t.Context(), root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+step+")")
		if !fault.Is(err, code) || strings.Contains(err.Error(), "'reader'") {
			t.Errorf("%s: %v, want %s", step, err, code)
		}
	}
}

func TestValues_inStatementsAboutAccountsAndJobs(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (
		ALTER USER EVENT.owner SET EMAIL NEW.state;
		STEP e EXPORT USER DATA FOR EVENT.owner;
		STEP w WAIT FOR JOB STEP.e.job_id;
		INSERT INTO shop.mails (text) VALUES (STEP.w.status)) WITH (retries = 0)`)
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 0, 'o''hara@example.com')")
	s.eventually(user("alice"), "SELECT text FROM shop.mails", "completed")
	s.expect(root, "SELECT email FROM system.users WHERE id = 'alice'", "o'hara@example.com")
	s.run(user("bob"), "INSERT INTO shop.orders VALUES (1, 0, 'nonsense')")
	s.eventually(root, "SELECT error LIKE '%nonsense%' FROM system.flow_dead_letters", "true")
}

func TestValues_inTheChangeOfAGroupsPayer(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE GROUP 'acme'; ALTER GROUP 'acme' ADD MEMBER 'alice';
		CREATE TABLE shop.company (id INT PRIMARY KEY, payer TEXT) WITH (OWNERS = 'groups');
		CREATE FLOW shop.f ON INSERT OF shop.company DO (ALTER GROUP EVENT.owner SET (payer = NEW.payer))`)
	s.run(user("alice"), "INSERT INTO shop.acme.company VALUES (1, 'group')")
	s.eventually(root, "SELECT payer FROM system.groups", "group")
}

// openLookalikes has the users rene and René, and a card of rene under MySQL's default collation.
func openLookalikes(t *testing.T) *shop {
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE NAMESPACE m WITH (compatibility = 'mysql');
		CREATE SHARED TABLE m.cards (who VARCHAR(200) PRIMARY KEY, card TEXT) WITH (ACCESS = 'public');
		INSERT INTO m.cards VALUES ('rene', 'gold');
		CREATE USER TABLE m.posts (id INT PRIMARY KEY, author TEXT, claim TEXT) WITH (AUTHOR = 'author');
		CREATE USER TABLE m.plain (id INT PRIMARY KEY, author TEXT COLLATE utf8mb4_0900_bin);
		ALTER TABLE m.plain SET (AUTHOR = 'author');
		CREATE SHARED TABLE m.log (what VARCHAR(50), who VARBINARY(50), n INT, PRIMARY KEY (what, who));
		CREATE TABLE shop.notes (id INT PRIMARY KEY, author TEXT) WITH (AUTHOR = 'author');
		CREATE USER 'rene'; CREATE USER 'René'; CREATE GROUP 'room';
		ALTER GROUP 'room' ADD MEMBER 'rene'; ALTER GROUP 'room' ADD MEMBER 'René'`)
	return s
}

func TestIDs_compareExactlyInQueries(t *testing.T) {
	t.Parallel()
	s := openLookalikes(t)
	for i, u := range []string{"rene", "René"} {
		s.run(user(u), fmt.Sprintf(`INSERT INTO m.posts (id) VALUES (1); INSERT INTO shop.notes (id) VALUES (1);
			EXECUTE IN GROUP 'room' (INSERT INTO m.plain (id) VALUES (%d))`, i))
	}
	for _, source := range []string{
		"SELECT _owner AS id FROM m.*.posts", "SELECT author AS id FROM m.*.posts",
		"SELECT author AS id FROM shop.*.notes", "SELECT author AS id FROM m.room.plain",
		"SELECT id FROM system.users WHERE id LIKE '_en_'", "SELECT user_id AS id FROM system.group_members",
		"SELECT MAX(_owner) AS id FROM m.*.posts GROUP BY _owner",
		"SELECT _owner AS id FROM m.*.posts UNION SELECT who FROM m.cards",
	} {
		for _, from := range []string{"(" + source + ")", "m.v"} {
			if from == "m.v" {
				if strings.Contains(source, "system.") || strings.Contains(source, ".room.") {
					continue // which a view can't read
				}
				s.run(root, "CREATE OR REPLACE VIEW m.v AS "+source)
			}
			for query, want := range map[string]string{
				"SELECT x.id FROM %s x JOIN m.cards c ON c.who = x.id":                        "rene",
				"SELECT x.id FROM %s x WHERE x.id IN (SELECT who FROM m.cards)":               "rene",
				"SELECT x.id FROM %s x WHERE EXISTS (SELECT 1 FROM m.cards WHERE who = x.id)": "rene",
				"SELECT x.id FROM %s x, m.cards c WHERE c.who IN (x.id, 'nobody')":            "rene",
				"SELECT x.id FROM %s x WHERE x.id = 'rene'":                                   "rene",
				"SELECT COUNT(DISTINCT x.id) FROM %s x":                                       "2",
				"SELECT COUNT(*) FROM %s x, m.cards c GROUP BY COALESCE(x.id, c.who)":         "1 1",
			} {
				s.expect(root, fmt.Sprintf(query, from), want)
			}
		}
	}
	const join = "EXPLAIN SELECT card FROM m.*.posts p LEFT JOIN m.cards c ON c.who = p._owner"
	if plan := s.text(root, join); !strings.Contains(plan, "PRIMARY") && !strings.Contains(plan, "primary key") {
		t.Errorf("the join does not search the key: %s", plan)
	}
}

func TestIDs_compareExactlyInFlowsAndProcedures(t *testing.T) {
	t.Parallel()
	s := openLookalikes(t)
	count := func(what, id string) string {
		return fmt.Sprintf("INSERT INTO m.log SELECT '%s', %s, COUNT(*) FROM m.cards WHERE who = %[2]s", what, id)
	}
	s.run(root, `CREATE PROCEDURE m.p(p_who TEXT) DO (`+count("argument", "p_who")+`;
		STEP me SELECT p_who AS id; `+count("procedure step", "STEP.me.id")+`)`)
	s.run(root, "CREATE FLOW m.child ON RUN DO ("+count("child", "EVENT.id")+")")
	s.run(root, `CREATE FLOW m.f ON INSERT OF m.posts DO (
		STEP me SELECT author FROM m.posts;
		WAIT '1h';
		`+count("owner", "EVENT.owner")+`; `+count("author", "NEW.author")+`; `+count("step", "STEP.me.author")+`;
		FOR EACH r IN (SELECT EVENT.owner AS id) DO (`+count("loop", "EACH.r.id")+`);
		CALL m.p(EVENT.owner);
		RUN FLOW m.child WITH (id = EVENT.owner);
		`+count("text", "NEW.claim")+`) WITH (retries = 0)`)
	s.run(root, `CREATE FLOW m.g ON INSERT OF m.posts WHEN EVENT.owner = LOWER(NEW.claim) DO (`+count("when", "EVENT.owner")+`)`)
	for _, u := range []string{"rene", "René"} {
		s.run(user(u), "INSERT INTO m.posts (id, claim) VALUES (1, '"+u+"')")
	}
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "2")
	s.pass(2 * time.Hour)
	s.restart() // the values come from the stored runs
	s.eventually(root, "SELECT COUNT(*) FROM m.log WHERE what = 'text'", "2")
	s.expect(root, "SELECT what, SUM(n), COUNT(*) FROM m.log GROUP BY what ORDER BY what",
		"argument|1|2 author|1|2 child|1|2 loop|1|2 owner|1|2 procedure step|1|2 step|1|2 text|2|2 when|1|1")
}

func TestIDs_compareExactlyInAJobForAllOwners(t *testing.T) {
	t.Parallel()
	s := openLookalikes(t)
	s.run(user("rene"), "INSERT INTO m.posts (id, claim) VALUES (1, 'rene'), (2, 'René')")
	s.run(root, "CREATE FLOW m.f ON INSERT OF shop.notes DO (DELETE FROM m.*.posts WHERE claim = EVENT.owner)")
	s.run(user("René"), "INSERT INTO shop.notes (id) VALUES (1)")
	s.eventually(user("rene"), "SELECT id FROM m.posts", "1")
}

// A flow sees the writes of a call, and one that triggers itself through a call stops like any other.
func TestFlow_callsProcedure(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE SHARED TABLE shop.counts (id INT PRIMARY KEY);
		CREATE PROCEDURE shop.next(n INT) DO (INSERT INTO mails (about) VALUES (n); INSERT INTO counts VALUES (n + 1));
		GRANT EXECUTE ON PROCEDURE shop.next TO user;
		CREATE FLOW shop.f ON INSERT OF shop.counts DO (CALL next(NEW.id))`)
	s.run(user("alice"), "CALL shop.next(0)")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "1")
	s.eventually(root, "SELECT COUNT(*) FROM shop.counts", "17")
}
