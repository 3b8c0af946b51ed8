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
	root.exec("CREATE TABLE @.asks (id INT PRIMARY KEY, answer TEXT, parts JSON, outcome TEXT)")
	root.exec("CREATE TABLE @.notes (token TEXT PRIMARY KEY, who TEXT)")
	root.exec("CREATE PROCEDURE @.note(word TEXT) COMMENT 'Stores a word.' DO " +
		"(INSERT INTO notes VALUES (word, CURRENT_USER()) RETURNING token)")
	root.exec("GRANT EXECUTE ON PROCEDURE @.note TO writer")
	root.exec("CREATE MODEL @_chat WITH (api = 'openai', url = '%s/v1', name = 'n')", origin)
	decided, lookedUp, imported := approvals(root), flowTools(root, origin), importedAnswers(root)
	const hasParts = " AND JSON_LENGTH(parts) = 5 AND parts->>'$[2].output[0].token' = token " +
		"AND parts->>'$[4].text' = CONCAT('I noted ', token)"
	root.exec("CREATE FLOW @.answer ON INSERT OF @.asks DO (STEP a GENERATE USING @_chat " +
		"MESSAGES (SELECT 'user' AS role, 'why?' AS content) TOOLS (note) INTO asks.answer " +
		"PARTS parts WHERE id = NEW.id; UPDATE asks SET outcome = CONCAT(STEP.a.finish_reason, " +
		"STEP.a.tool_calls) WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms', " +
		"owner_concurrency = 8)")
	const maxAsks = 100 // stays within limits.user.model_calls
	return script{
		before: decided.before,
		during: func() {
			if root.steps <= maxAsks {
				ana.exec("INSERT INTO @.asks (id) VALUES (%d)", root.steps)
				decided.during()
				lookedUp.during()
				imported.during()
			}
		},
		after: func() {
			decided.after()
			lookedUp.after()
			imported.after()
			asks := min(root.steps, maxAsks)
			ana.await(asks, "SELECT COUNT(*) FROM @.asks WHERE outcome = 'stop1'")
			ana.expect(asks, "SELECT COUNT(*) FROM @.notes")
			const isWhole = "answer = CONCAT('Wait.\n\nI noted ', token)"
			ana.expect("", "SELECT id, answer, parts FROM @.asks WHERE NOT EXISTS "+ // for the message
				"(SELECT 1 FROM @.notes WHERE %s%s)", isWhole, hasParts)
			ana.expect(asks, "SELECT COUNT(*) FROM @.asks JOIN @.notes ON %s WHERE who = '@_ana'%s",
				isWhole, hasParts)
		},
		last: func() {
			decided.last()
			imported.last()
			reasoningAndCachedTokens(root)
		},
	}
}

// reasoningAndCachedTokens uses clauses that release 0.5 lacks, so it runs only in script.last.
func reasoningAndCachedTokens(root *actor) {
	eve := root.newUser("eve")
	root.exec("CREATE TABLE @.thoughts (id INT PRIMARY KEY, answer TEXT, parts JSON, cached INT)")
	root.exec("CREATE FLOW @.think ON INSERT OF @.thoughts DO (STEP a GENERATE USING @_chat "+
		"MESSAGES (SELECT 'user' AS role, '%s' AS content) INTO thoughts.answer "+
		"PARTS parts WITH REASONING WHERE id = NEW.id; "+
		"UPDATE thoughts SET cached = STEP.a.cached_tokens WHERE id = NEW.id) "+
		"WITH (retries = 20, backoff = '100ms')", askToThink)
	eve.exec("INSERT INTO @.thoughts (id) VALUES (1)")
	eve.await(cachedTokens, "SELECT cached FROM @.thoughts")
	eve.expect("reasoning done Hmm. Done.", "SELECT CONCAT_WS(' ', parts->>'$[1].type', "+
		"parts->>'$[1].state', parts->>'$[1].text', answer) FROM @.thoughts")
}

const (
	askToThink   = "think"
	cachedTokens = 7
)

// approvals adds calls that wait, and checks that only the approved ones are made, once each.
func approvals(root *actor) script {
	ben := root.newUser("ben")
	root.exec("CREATE TABLE @.turns (id INT PRIMARY KEY, answer TEXT, parts JSON)")
	root.exec("GRANT EXECUTE ON PROCEDURE @.note TO user")
	const inState = " FROM @.turns WHERE parts->>'$[2].state' = "
	asked, decided := 0, 0
	ask := func() {
		ben.exec("INSERT INTO @.turns (id) VALUES (%d)", asked)
		asked++
	}
	decideNext := func() error {
		ids := ben.exec("SELECT parts->>'$[2].approval.id' AS approval"+inState+
			"'approval-requested' AND id = %d", decided).column("approval")
		if len(ids) == 0 {
			return fmt.Errorf("turn %d does not ask for approval", decided)
		}
		root.refuses("NOT_FOUND", "APPROVE TOOL CALL '%s'", ids[0])
		if decided++; decided%2 == 0 {
			ben.exec("APPROVE TOOL CALL '%s'", ids[0])
		} else {
			ben.exec("DENY TOOL CALL '%s'", ids[0])
		}
		return nil
	}
	return script{
		before: func() {
			root.exec("CREATE OR REPLACE FLOW @.ask_first ON INSERT OF @.turns DO (GENERATE USING @_chat " +
				"MESSAGES (SELECT 'user' AS role, 'why?' AS content) " +
				"TOOLS (note WITH APPROVAL TIMEOUT '365d') " +
				"INTO turns.answer PARTS parts WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms')")
			ask()
			ask()
		},
		during: func() {
			if decideNext() == nil {
				ask()
			}
		},
		after: func() {
			for decided < asked {
				ben.eventually(decideNext)
			}
			ben.await(asked/2, "SELECT COUNT(*)"+inState+"'output-available'")
			ben.await(asked-asked/2, "SELECT COUNT(*)"+inState+"'output-denied'")
			ben.expect(asked/2, "SELECT COUNT(*) FROM @.notes")
		},
		last: func() {
			ask()
			ben.await(1, "SELECT COUNT(*)"+inState+"'approval-requested'")
			root.exec("DROP FLOW IF EXISTS @.ask_first")
			ben.await(1, "SELECT COUNT(*)"+inState+"'output-error'")
		},
	}
}

// callToolThenQuoteIt is a model that calls the tool note with a new word each time, and then
// answers with the word that the tool has returned. To askToThink it reasons and answers instead.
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
	} else if last.Content == askToThink {
		send(`{"reasoning_content": "Hmm."}`, "null")
		send(`{"content": "Done."}`, `"stop"`)
		fmt.Fprintf(w, `data: {"choices": [], "usage": {"prompt_tokens": 10, "completion_tokens": 2, `+
			`"prompt_tokens_details": {"cached_tokens": %d}}}`+"\n\n", cachedTokens)
	} else {
		send(`{"content": "Wait."}`, "null")
		send(`{"tool_calls": [{"index": 0, "id": "c", "function": {"name": "note", `+
			`"arguments": "{\"word\": \"`+rand.Text()+`\"}"}}]}`, `"tool_calls"`)
	}
	fmt.Fprint(w, "data: [DONE]\n\n")
}
