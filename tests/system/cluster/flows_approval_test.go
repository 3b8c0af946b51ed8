package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_ApprovalsSurviveFailover kills each node in turn while calls wait, and decides one of
// them through each other node.
func TestCluster_ApprovalsSurviveFailover(t *testing.T) {
	t.Parallel()
	provider := modeltest.Start(t)
	provider.Respond(func(r modeltest.Request) modeltest.Reply {
		if len(r.Messages) > 1 {
			return modeltest.Reply{Text: []string{"Done."}}
		}
		return modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "pay", Arguments: `{"n":` + r.Messages[0].Text + `}`}}}
	})
	c := cluster.Start(t, 3, fmt.Sprintf("[flows]\nhosts = [%q]", provider.Host))
	testkit.Must(t, c.Root(1), `CREATE NAMESPACE app; CREATE USER 'ana';
		CREATE TABLE app.turns (id INT PRIMARY KEY, answer TEXT, parts JSON);
		CREATE TABLE app.paid (id BIGINT AUTO_INCREMENT PRIMARY KEY, turn INT);
		CREATE PROCEDURE app.pay(n INT) DO (INSERT INTO paid (turn) VALUES (n));
		GRANT EXECUTE ON PROCEDURE app.pay TO user;
		CREATE MODEL chat WITH (api = 'openai', url = '`+provider.URL(modelapi.OpenAI)+`', name = 'n', secret = '`+modeltest.Secret+`');
		CREATE FLOW app.answer ON INSERT OF app.turns DO (GENERATE USING chat
			MESSAGES (SELECT 'user' AS role, CONCAT(NEW.id) AS content) TOOLS (pay WITH APPROVAL)
			INTO turns.answer PARTS parts WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms')`)
	awaitRows := func(node, n int, sql string) (rows [][]string) {
		t.Helper()
		testkit.Eventually(t, sql, func() bool {
			got, err := c.User(node, "ana").SQL(t.Context(), sql)
			if err == nil {
				rows = got.Strings()
			}
			return len(rows) == n
		})
		return rows
	}
	testkit.Must(t, c.User(2, "ana"), "INSERT INTO app.turns (id) VALUES (0), (1), (2), (3), (4), (5)")
	ids := awaitRows(3, 6, "SELECT parts->>'$[1].approval.id' FROM app.turns WHERE parts->>'$[1].state' = 'approval-requested' ORDER BY id")
	for down := 1; down <= 3; down++ {
		c.Node(down).Kill()
		for i, verb := range []string{"APPROVE", "DENY"} {
			turn, node := 2*(down-1)+i, (down+i)%3+1
			testkit.Eventually(t, "the decision", func() bool {
				_, err := c.User(node, "ana").SQL(t.Context(), verb+" TOOL CALL '"+ids[turn][0]+"'")
				return err == nil || strings.Contains(err.Error(), "waiting for your approval") // its answer was lost
			})
			awaitRows(node, turn+1, "SELECT id FROM app.turns WHERE answer = 'Done.'")
		}
		c.Restart(down)
		c.Settle()
	}
	if got := fmt.Sprint(awaitRows(1, 3, "SELECT turn FROM app.paid ORDER BY turn")); got != "[[0] [2] [4]]" {
		t.Errorf("the calls were %s", got)
	}
}
