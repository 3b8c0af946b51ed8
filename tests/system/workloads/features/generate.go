package features

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// generate checks that each question in a group gets one whole answer, and that its tool is called
// exactly once, as the member who asked.
func generate(root *actor) script {
	origin := root.serve(root.env.ChatProvider, http.HandlerFunc(callToolThenQuoteIt))
	ana := root.newUser("ana").inGroup("@_team")
	root.exec("CREATE GROUP '@_team'")
	root.exec("ALTER GROUP '@_team' ADD MEMBER '@_ana'")
	root.exec("CREATE TABLE @.asks (id INT PRIMARY KEY, answer TEXT, outcome TEXT)")
	root.exec("CREATE TABLE @.notes (token TEXT PRIMARY KEY, who TEXT)")
	root.exec("CREATE PROCEDURE @.note(word TEXT) COMMENT 'Stores a word.' DO " +
		"(INSERT INTO notes VALUES (word, CURRENT_USER()) RETURNING token)")
	root.exec("GRANT EXECUTE ON PROCEDURE @.note TO writer")
	root.exec("CREATE MODEL @_chat WITH (api = 'openai', url = '%s/v1', name = 'n')", origin)
	root.exec("CREATE FLOW @.answer ON INSERT OF @.asks DO (STEP a GENERATE USING @_chat " +
		"MESSAGES (SELECT 'user' AS role, 'why?' AS content) TOOLS (note) " +
		"INTO asks.answer WHERE id = NEW.id; UPDATE asks SET outcome = CONCAT(STEP.a.finish_reason, " +
		"STEP.a.tool_calls) WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms', " +
		"owner_concurrency = 8)")
	const maxAsks = 100 // stays within limits.user.model_calls
	return script{
		during: func() {
			if root.steps <= maxAsks {
				ana.exec("INSERT INTO @.asks (id) VALUES (%d)", root.steps)
			}
		},
		after: func() {
			asks := min(root.steps, maxAsks)
			ana.await(asks, "SELECT COUNT(*) FROM @.asks WHERE outcome = 'stop1'")
			ana.expect(asks, "SELECT COUNT(*) FROM @.notes")
			ana.expect(asks, "SELECT COUNT(*) FROM @.asks JOIN @.notes "+
				"ON answer = CONCAT('Wait.\n\nI noted ', token) WHERE who = '@_ana'")
		},
	}
}

// callToolThenQuoteIt is a model that calls the tool note with a new word each time, and then
// answers with the word that the tool has returned.
func callToolThenQuoteIt(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Messages []struct{ Role, Content string }
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || len(request.Messages) == 0 {
		http.Error(w, "no messages", http.StatusBadRequest)
		return
	}
	send := func(delta, finish string) {
		fmt.Fprintf(w, `data: {"choices": [{"delta": %s, "finish_reason": %s}]}`+"\n\n", delta, finish)
		w.(http.Flusher).Flush()
		time.Sleep(30 * time.Millisecond) // so that faults meet answers that are under way
	}
	if last := request.Messages[len(request.Messages)-1]; last.Role == "tool" {
		word := strings.TrimSuffix(strings.TrimPrefix(last.Content, `[{"token":"`), `"}]`)
		send(`{"content": "I noted "}`, "null")
		send(fmt.Sprintf(`{"content": %q}`, word), `"stop"`)
	} else {
		send(`{"content": "Wait."}`, "null")
		send(`{"tool_calls": [{"index": 0, "id": "c", "function": {"name": "note", `+
			`"arguments": "{\"word\": \"`+rand.Text()+`\"}"}}]}`, `"tool_calls"`)
	}
	fmt.Fprint(w, "data: [DONE]\n\n")
}
