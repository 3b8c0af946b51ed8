package features

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// mcp checks that a write which an MCP client repeats with its request id takes effect once, and
// that every node returns it to that user only.
func mcp(root *actor) script {
	ana, ben := root.newUser("ana"), root.newUser("ben")
	root.exec("CREATE TABLE @.counter (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.counter VALUES (1, 0)")
	const read = "SELECT n FROM @.counter"
	return script{
		during: func() { ana.callTool("execute", "UPDATE @.counter SET n = n + 1") },
		after: func() {
			for _, n := range root.env.Members() {
				root.check(root.compare(ana.at(n).callTool("query", read), root.steps))
				root.check(root.compare(ben.at(n).callTool("query", read), ""))
			}
		},
	}
}

// callTool is like exec for one of the MCP tools that take SQL.
func (a *actor) callTool(tool, sql string) result {
	arguments := map[string]string{"sql": a.expand("%s", sql)}
	if tool == "execute" {
		arguments["request_id"] = rand.Text()
	}
	request, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": "tools/call",
		"params": map[string]any{"name": tool, "arguments": arguments}})
	a.check(err)
	r := result{source: fmt.Sprintf("MCP's %s of %s", tool, arguments["sql"])}
	a.eventually(func() error {
		response, body, err := a.send(http.MethodPost, "/mcp", string(request), http.Header{
			"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"},
		})
		if err != nil {
			return err
		}
		var answer struct {
			Error  *blackbox.Error // of a request that did not reach the tool
			Result struct {
				StructuredContent struct {
					Error *blackbox.Error
					Rows  [][]any
				}
			}
		}
		a.check(json.Unmarshal([]byte(body), &answer))
		content := answer.Result.StructuredContent
		switch failure := cmp.Or(answer.Error, content.Error); {
		case failure == nil && content.Rows != nil:
			r.Rows = content.Rows
			return nil
		case failure == nil || !harness.IsTransient(failure):
			a.failf("%s: %s %s", r.source, response.Status, body)
		}
		return fmt.Errorf("%s: %s", r.source, body)
	})
	return r
}
