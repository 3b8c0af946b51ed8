package flows_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

// A dba's flow needs no grant, and its calls count against the owner of the row.
func TestFlow_embeds(t *testing.T) {
	t.Parallel()
	provider := modeltest.Start(t)
	s := openShop(t, flows.Options{})
	s.base.Models.Hosts, s.base.Models.CallsPerHour = []string{provider.Host}, 1
	s.restart()
	s.run(root, `CREATE MODEL mini WITH (api = 'ollama', url = '`+provider.URL(modelapi.Ollama)+`', name = 'n', dimensions = 4);
		CREATE USER TABLE shop.notes (id INT PRIMARY KEY, body TEXT, e EMBEDDING(4));
		CREATE FLOW shop.f ON INSERT OF shop.notes DO (UPDATE notes SET e = EMBED('mini', NEW.body) WHERE id = NEW.id)
			WITH (retries = 0)`)
	for _, id := range []string{"alice", "bob"} {
		s.run(user(id), "INSERT INTO shop.notes (id, body) VALUES (1, 'a text')")
		s.eventually(user(id), "SELECT COUNT(e) FROM shop.notes", "1")
	}
	s.run(root, "GRANT EXECUTE ON MODEL mini TO user")
	s.refuses(user("alice"), "SELECT EMBED('mini', 'more')", fault.RateLimitExceeded)
}
