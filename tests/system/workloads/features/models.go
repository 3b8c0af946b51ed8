package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	modelCallsPerHour = 1000 // the default of limits.user.model_calls
	textsPerStatement = 50
)

// models checks that a model's secret, its grants and a user's count of calls outlast a fault, and
// that every node has the latest, by every protocol.
func models(root *actor) script {
	origin := root.serve(root.env.ModelProvider, http.HandlerFunc(embedKeyAndLength))
	ana := root.newUser("ana")
	spender := modelSpender{actor: root.newUser("ben"), since: root.env.Now()}
	serviceKey := root.field(root.once("CREATE USER '@' WITH API KEY ROLE service"), "api_key")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY, e EMBEDDING(2))")
	root.exec("CREATE TABLE @.latest (way VARCHAR(9) PRIMARY KEY, e EMBEDDING(2))")
	root.exec("CREATE MODEL @_mini WITH (api = 'openai', url = '%s/v1', name = 'n', "+
		"dimensions = 2)", origin)
	root.exec(`CREATE PROCEDURE @.note(who TEXT, q TEXT) DO (
		REPLACE INTO @.@user(who).latest VALUES ('visitor', EMBED('@_mini', q)))`)
	root.exec("GRANT EXECUTE ON PROCEDURE @.note TO visitor")
	const call = "SELECT VECTOR_TO_STRING(EMBED('@_mini', 'abc'))"
	key := "k"
	capped := cappedModel{root: root, user: root.newUser("cem"), origin: origin}
	return script{
		before: func() {
			key += "k"
			root.exec("ALTER MODEL @_mini SET (secret = '%s')", key)
			root.exec("GRANT EXECUTE ON MODEL @_mini TO user")
			spender.spendAll()
			capped.spend()
		},
		during: func() {
			if root.steps <= 100 { // stays within limits.user.model_calls
				ana.exec("REPLACE INTO @.notes VALUES (%d, EMBED('@_mini', 'abc'))", root.steps)
			}
		},
		after: func() {
			ana.expect(min(root.steps, 100), "SELECT COUNT(e) FROM @.notes")
			ana.expect(fmt.Sprintf("[%d, 3]", len("Bearer "+key)), call)
			for _, n := range root.env.Members() {
				embedByEveryProtocol(ana.at(n), serviceKey, len("Bearer "+key))
			}
			spender.spendAll()
			capped.check()
			root.exec("REVOKE EXECUTE ON MODEL @_mini FROM user")
			ana.refuses("PERMISSION_DENIED", call)
		},
		last: func() {
			root.shows("openai", "SHOW MODELS")
			root.await(1, "SELECT COUNT(TRY_EMBED('@_mini', 'abc'))")
			root.exec("DROP MODEL @_mini")
			root.exec("DROP MODEL IF EXISTS @_capped")
		},
	}
}

// embedByEveryProtocol writes ana's rows through her actor's node, which may lack her shard.
func embedByEveryProtocol(ana *actor, serviceKey string, credentialLength int) {
	text := strings.Repeat("a", int(ana.node.ID))
	vector := fmt.Sprintf("[%d, %d]", credentialLength, len(text))
	ana.callAsVisitor(http.StatusOK, ana.expand("@.note"),
		ana.expand(`{"who": "@_ana", "q": %q}`, text))
	socket := ana.openSocket("result", map[string]any{"type": "query", "id": "1",
		"params": []any{text},
		"sql":    ana.expand("REPLACE INTO @.latest VALUES ('socket', EMBED('@_mini', $1))")})
	ana.check(socket.Close())
	ana.eventually(func() error {
		s := ana.beginMySQL(ana.node, serviceKey)
		defer s.close()
		s.exec(ana.expand("REPLACE INTO latest VALUES ('mysql', EMBED('@_mini', ?))"), text)
		s.exec("COMMIT")
		s.exec("START TRANSACTION READ ONLY")
		s.expect(vector, "SELECT VECTOR_TO_STRING(EMBED('@_mini', ?))", text)
		return s.err
	})
	ana.returns(3, "SELECT COUNT(*) FROM @.latest WHERE VECTOR_TO_STRING(e) = '%s'", vector)
}

// modelSpender is a user who makes as many calls of a model as possible.
type modelSpender struct {
	*actor
	since time.Time
	calls int
}

// spendAll embeds through each node until it refuses, and checks the total against the limit.
func (s *modelSpender) spendAll() {
	statement := "SELECT 0"
	for i := range textsPerStatement {
		statement += fmt.Sprintf(", EMBED('@_mini', '%d')", i)
	}
	for _, n := range s.env.Members() {
		for {
			_, err := s.at(n).try("%s", statement)
			if harness.HasCode(err, "RATE_LIMIT_EXCEEDED") {
				break
			}
			s.check(err)
			s.calls += textsPerStatement
			// In each phase, a leader whose clock is ahead may refill the budget early.
			elapsed := s.env.Now().Sub(s.since) + time.Duration(s.phase)*time.Second
			if allowed := int(modelCallsPerHour * (1 + elapsed.Hours())); s.calls > allowed {
				s.failf("node %d raised a user's calls to %d; the limit allows %d", n.ID, s.calls, allowed)
			}
		}
	}
	if s.calls == 0 {
		s.failf("a new user got no calls")
	}
}

// cappedModel checks that a user's tokens and a model's cap outlast a fault.
type cappedModel struct {
	root, user *actor
	origin     string
	since      time.Time // of the first call
}

const cappedCall = "SELECT EMBED('@_capped', 'two more')" // which is estimated as 2 tokens

func (c *cappedModel) spend() {
	if !c.since.IsZero() {
		return
	}
	c.since = c.root.env.Now()
	c.root.exec("CREATE MODEL @_capped WITH (api = 'openai', url = '%s/v1', name = 'n', "+
		"dimensions = 2, daily_tokens = 1000, query = 'api-version=1')", c.origin)
	c.root.exec("GRANT EXECUTE ON MODEL @_capped TO user")
	c.user.exec(cappedCall)
	c.root.exec("ALTER MODEL @_capped SET (daily_tokens = 2)")
}

func (c *cappedModel) check() {
	if c.since.IsZero() {
		return
	}
	c.root.shows("api-version=1", "SHOW MODELS")
	c.user.expect(2, "SELECT SUM(input_tokens) DIV SUM(calls) FROM system.model_usage")
	const skew = 10 * time.Minute // the cap starts over at midnight, by each node's clock
	if c.since.Add(-skew).UTC().YearDay() == c.root.env.Now().Add(skew).UTC().YearDay() {
		c.user.refuses("RATE_LIMIT_EXCEEDED", cappedCall)
	}
}

// embedKeyAndLength is a provider whose vectors have the lengths of the credential and of the text.
func embedKeyAndLength(w http.ResponseWriter, r *http.Request) {
	var request struct{ Input []string }
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var items []string
	for i, text := range request.Input {
		items = append(items, fmt.Sprintf(`{"index": %d, "embedding": [%d, %d]}`,
			i, len(r.Header.Get("Authorization")), len(text)))
	}
	fmt.Fprintf(w, `{"data": [%s]}`, strings.Join(items, ", "))
}
