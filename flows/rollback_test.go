package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// TestFlow_stoppedForRelease02 reads the stored state of flows as release 0.2 does.
func TestFlow_stoppedForRelease02(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for rest, stopped := range map[string]bool{
		"SCHEDULE '@daily' DO (SELECT 1; WAIT '1d')":      false,
		"SCHEDULE '@daily' FOR EACH USER DO (SELECT 1)":   true,
		"SCHEDULE '0 0 L * *' DO (SELECT 1)":              true,
		"ACTION 'user created' DO (SELECT 1)":             true,
		"RUN DO (STEP s WHEN 1 = 0 SELECT 1)":             true,
		"RUN DO (FOR EACH r IN (SELECT 1) DO (SELECT 2))": true,
	} {
		s.run(root, "DROP FLOW IF EXISTS shop.f; CREATE FLOW shop.f ON "+rest)
		var doc struct {
			Paused  bool
			Stopped string
		}
		if _, err := s.Flows().(*flows.Service).Get(catalog.KeptFlows, "shop.f", &doc); err != nil {
			t.Fatal(err)
		}
		if doc.Paused != stopped || strings.Contains(doc.Stopped, "release 0.3") != stopped {
			t.Errorf("%s is stored with %+v", rest, doc)
		}
		const status = "SELECT status, message FROM system.flows WHERE name = 'shop.f'"
		s.expect(root, status, "active|")
		s.run(root, "ALTER FLOW shop.f PAUSE")
		s.expect(root, status, "paused|")
	}
}
