package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

// Each shard has one replica, so most statements are sent to a node without their rows.
func testClusterModels(t *testing.T) {
	provider := modeltest.Start(t)
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) { o.Models.Hosts = []string{provider.Host} })
	ns.must(1, root, "CREATE MODEL mini WITH (api = 'openai', url = '"+provider.URL(modelapi.OpenAI)+
		"', name = 'text-embedding-3-small', secret = '"+modeltest.Secret+"', dimensions = 4)")
	ns.must(2, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, e EMBEDDING(4))")
	ns.must(3, root, "CREATE PROCEDURE app.add(n INT) DO (INSERT INTO notes VALUES (n, EMBED('mini', n)))")
	ns.must(3, root, "GRANT EXECUTE ON PROCEDURE app.add TO user")
	ns.must(3, root, "GRANT EXECUTE ON MODEL mini TO user")
	user := person(0)
	for at := ident.NodeID(1); at <= 3; at++ {
		insert := func(n ident.NodeID) string {
			return fmt.Sprintf("INSERT INTO app.notes VALUES (%d, EMBED('mini', '%[1]d'))", 10*at+n)
		}
		socket := ns.socket(at, user)
		socket.ok("", fmt.Sprintf("CALL app.add(%d)", 10*at))
		socket.ok("", insert(1))
		mysql := connectMySQL(t, ns.engine(at), user)
		mysql.ok("", insert(2))
		mysql.ok("", "BEGIN")
		mysql.ok("", insert(3))
		mysql.ok(fmt.Sprint(10*at+3), "SELECT id FROM notes ORDER BY L2_DISTANCE(e, EMBED('mini', ?)) LIMIT 1 FOR UPDATE",
			fmt.Sprint(10*at+3))
		mysql.ok("", "COMMIT")
	}
	ns.expect(user, "SELECT COUNT(e) FROM app.notes", "[12 ]")
	if n := len(provider.Requests()); n != 15 {
		t.Errorf("15 statements made %d requests", n)
	}
	ns.must(2, root, "REVOKE EXECUTE ON MODEL mini FROM user")
	for at := ident.NodeID(1); at <= 3; at++ {
		for _, id := range ns.onDifferentShards() {
			if _, err := ns.ask(at, id, "SELECT EMBED('mini', 'a')"); !fault.Is(err, fault.PermissionDenied) ||
				!strings.Contains(err.Error(), "EXECUTE") {
				t.Errorf("%s on node %d after REVOKE: %v", id.Caller, at, err)
			}
		}
	}
}

// New users and visitors call through all nodes at once, until the model's cap stops them.
func testClusterModelCap(t *testing.T) {
	provider := modeltest.Start(t)
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) { o.Models.Hosts = []string{provider.Host} })
	ns.must(1, root, "CREATE MODEL mini WITH (api = 'ollama', url = '"+provider.URL(modelapi.Ollama)+
		"', name = 'n', dimensions = 4, daily_tokens = 200)")
	ns.must(2, root, "CREATE PROCEDURE app.p() DO (SELECT EMBED('mini', 'a b'))")
	ns.must(3, root, "GRANT EXECUTE ON PROCEDURE app.p TO user, visitor")
	round := 0
	flood := func() {
		var callers sync.WaitGroup
		for i := range 60 {
			id := person(100*round + i)
			if i%2 == 0 {
				id.Caller = principal.Visitor
			}
			callers.Go(func() {
				_, err := ns.ask(ident.NodeID(1+i%3), id, "CALL app.p()")
				if err != nil && (!fault.Is(err, fault.RateLimitExceeded) || fault.From(err).RetryAfter <= 0) {
					t.Errorf("%s: %v", id.Caller, err)
				}
			})
		}
		callers.Wait()
		round++
	}
	flood()
	for id := ident.NodeID(1); id <= 3; id++ {
		ns.restart(id)
	}
	for id := range ns.open {
		ns.until(id, root, "SELECT SUM(calls) FROM system.model_usage", fmt.Sprintf("[%d ]", len(provider.Requests())))
	}
	for before := -1; before < len(provider.Requests()) && round < 30; flood() {
		before = len(provider.Requests())
	}
	ns.expect(root, "SELECT SUM(calls) FROM system.model_usage", fmt.Sprintf("[%d ]", len(provider.Requests())))
	ns.expect(root, "SELECT SUM(input_tokens) AS n FROM system.model_usage GROUP BY day ORDER BY n DESC LIMIT 1", "[200 ]")
}
