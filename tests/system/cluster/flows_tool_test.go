package cluster_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_FlowToolSurvivesFailover kills nodes until one was running a tool's request.
func TestCluster_FlowToolSurvivesFailover(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	attempts := make(map[string]int) // by webhook-id
	counts := func() (calls, requests int) {
		mu.Lock()
		defer mu.Unlock()
		for _, n := range attempts {
			requests += n
		}
		return len(attempts), requests
	}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		first := len(attempts) == 0
		attempts[r.Header.Get("webhook-id")]++
		if mu.Unlock(); first {
			<-r.Context().Done()
		}
		fmt.Fprint(w, "found")
	}))
	t.Cleanup(service.Close)
	model := modeltest.Start(t)
	model.Respond(func(r modeltest.Request) modeltest.Reply {
		if last := r.Messages[len(r.Messages)-1]; last.Role == modelapi.RoleTool {
			return modeltest.Reply{Text: []string{last.Text}}
		}
		return modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "search", Arguments: `{"q":"x"}`}}}
	})
	c := cluster.Start(t, 3, fmt.Sprintf("[flows]\nhosts = [%q, %q]", model.Host, service.Listener.Addr()))
	for _, sql := range []string{
		"CREATE NAMESPACE app",
		"CREATE TABLE app.turns (id INT PRIMARY KEY, answer TEXT)",
		"CREATE TABLE app.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT) WITH (HISTORY = '1d')",
		fmt.Sprintf("CREATE MODEL chat WITH (api = 'openai', url = '%s', name = 'n', secret = '%s')",
			model.URL(modelapi.OpenAI), modeltest.Secret),
		"CREATE FLOW app.search ON RUN (q TEXT) DO (INSERT INTO notes (body) VALUES (EVENT.q); STEP r HTTP GET '" +
			service.URL + "'; SELECT CONCAT_WS(' ', CURRENT_USER(), STEP.r.body, COUNT(*)) AS r FROM notes) WITH (timeout = '1h')",
		"CREATE FLOW app.answer ON INSERT OF app.turns DO (GENERATE USING chat MESSAGES (SELECT 'user' AS role, " +
			"'hello' AS content) TOOLS (FLOW search) LABEL 'turn' INTO turns.answer WHERE id = NEW.id)",
		"EXECUTE AS USER 'ana' (INSERT INTO app.turns (id) VALUES (1))",
	} {
		testkit.Must(t, c.Root(1), sql)
	}
	testkit.Eventually(t, "the request", func() bool { calls, _ := counts(); return calls > 0 })
	for node, requests := 1, 1; node <= 3 && requests == 1; node++ {
		c.Node(node).Kill()
		c.Restart(node)
		c.Settle()
		_, requests = counts()
	}
	root := c.Root(2)
	testkit.Eventually(t, "the answer", func() bool {
		got, err := root.SQL(t.Context(), `SELECT 1 FROM app."ana".turns WHERE answer = '[{"r":"ana found 1"}]'`)
		return err == nil && len(got.Rows) == 1
	})
	if calls, _ := counts(); calls != 1 {
		t.Errorf("the service got %d different calls", calls)
	}
	got := fmt.Sprint(testkit.Must(t, root, "EXECUTE AS USER 'ana' (UNDO CHANGES LABEL 'turn')").Warnings)
	if !strings.Contains(got, labels.OutsideCallStays) {
		t.Errorf("the undo warns %s", got)
	}
}
