package cluster_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_FlowsAreAnnounced asks even a node that leads no shard to load a flow with GENERATE.
func TestCluster_FlowsAreAnnounced(t *testing.T) {
	t.Parallel()
	model := httptest.NewServer(http.NotFoundHandler())
	defer model.Close()
	c := cluster.Start(t, 3, fmt.Sprintf("[flows]\nhosts = [%q]", model.Listener.Addr()))
	root := c.Root(1)
	testkit.Must(t, root, "CREATE NAMESPACE app")
	testkit.Must(t, root, "CREATE TABLE app.turns (id INT PRIMARY KEY, answer TEXT)")
	testkit.Must(t, root, "CREATE MODEL chat WITH (api = 'openai', url = '"+model.URL+"', name = 'unused')")
	const create = "CREATE OR REPLACE FLOW app.answer ON INSERT OF app.turns DO (STEP a GENERATE USING chat " +
		"MESSAGES (SELECT 'user' AS role, 'hello' AS content) INTO app.turns.answer WHERE id = NEW.id)"
	if got := fmt.Sprint(testkit.Must(t, root, create).Warnings); strings.Contains(got, "not all nodes") {
		t.Errorf("with all nodes up: %s", got)
	}
	c.Node(3).Kill()
	testkit.Eventually(t, "a warning about node 3", func() bool {
		got, err := root.SQL(t.Context(), create)
		return err == nil && strings.Contains(fmt.Sprint(got.Warnings), "node 3 is not responding")
	})
}
