package realmodel_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// assistant is a new user of the template.
type assistant struct {
	*testing.T
	provider
	root, user *blackbox.Client
}

// startTemplate starts a server with the template's schema, and with the provider's models.
func startTemplate(t *testing.T, p provider) *testkit.Server {
	s := testkit.Start(t, "KALAMDB_FLOWS_HOSTS="+p.chatHost+","+p.embedHost)
	schema := readFile(t, "../../../cli/cmd/kalam/project/assistant/schema.sql")
	for _, host := range []string{p.chatHost, p.embedHost} {
		schema = strings.Replace(schema, "https://api.openai.com/v1", "http://"+host+p.path, 1)
	}
	root := s.Root()
	testkit.Must(t, root, strings.ReplaceAll(schema, "secret = ?", "secret = 'none'"))
	testkit.Must(t, root, "ALTER MODEL chat SET (name = 'chat', api = $1)", cmp.Or(p.chatAPI, p.api))
	testkit.Must(t, root, "ALTER MODEL embedder SET (name = 'embedder', api = $1, options = $2)",
		p.api, p.wholeTexts)
	return s
}

func testTemplate(t *testing.T, p provider) {
	s := startTemplate(t, p)
	root := s.Root()
	for i, c := range []struct {
		name string
		run  func(*assistant)
	}{
		{"searches by meaning", searchesByMeaning},
		{"answers", answers},
		{"goes on past a full context", goesOnPastFullContext},
		{"answers a question that is too long to embed", answersWithoutMemory},
		{"stops", stops},
		{"calls a tool after an approval", callsTool},
		{"follows a schema", followsSchema},
		{"refuses an image", refusesImage},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := &assistant{t, p, root, s.User(t, fmt.Sprint("user", i))}
			a.setModel(12, "")
			a.sql("CALL app.open_wallet()")
			c.run(a)
		})
	}
}

// sql returns the values of a statement's first row, separated by spaces.
func (a *assistant) sql(sql string, params ...any) string {
	a.Helper()
	if rows := testkit.Must(a, a.user, sql, params...).Strings(); len(rows) > 0 {
		return strings.Join(rows[0], " ")
	}
	return ""
}

func (a *assistant) await(query string) {
	a.Helper()
	testkit.Eventually(a, query, func() bool { return a.sql(query) != "" })
}

func (a *assistant) setModel(maxTokens int, options string) {
	testkit.Must(a, a.root, "ALTER MODEL chat SET (max_tokens = $1, options = $2)", maxTokens, options)
}

const (
	lastTurn = " FROM app.turns WHERE id = (SELECT MAX(id) FROM app.turns)"
	answered = "state IN ('done', 'cut') AND answer <> ''"
)

// wantTurn waits for the end of the last turn, which must meet a condition.
func (a *assistant) wantTurn(condition string) {
	a.Helper()
	a.await("SELECT id" + lastTurn + " AND state <> 'pending'")
	if a.sql("SELECT id"+lastTurn+" AND "+condition) == "" {
		a.Fatalf("the turn is %s, want %s", a.sql("SELECT state, problem, answer, parts"+lastTurn), condition)
	}
}

func (a *assistant) ask(question, condition string) {
	a.Helper()
	a.sql("CALL app.ask($1)", question)
	a.wantTurn(condition)
}

// questionOf returns a question with a little more than so many tokens, for both models.
func questionOf(tokens int) string {
	return strings.Repeat("1,", tokens/2) + "\nWhat is the capital of France?"
}

func answers(a *assistant) {
	a.ask("What is the capital of France?", answered+" AND answer LIKE '%Paris%' AND parts->>'$[1].text' = answer")
	a.ask("What is the capital of Italy?", answered+" AND answer LIKE '%Rome%'")
	a.await("SELECT id" + lastTurn + " AND meaning IS NOT NULL")
}

func goesOnPastFullContext(a *assistant) {
	for range 5 { // only two fit
		a.ask(questionOf(contextTokens/3), answered)
	}
	a.ask(questionOf(contextTokens), "state = 'failed' AND problem = 'model_context_full'")
	a.ask("What is the capital of Italy?", answered)
}

func answersWithoutMemory(a *assistant) {
	question := questionOf(520)
	testkit.WantCode(a, a.root, "SELECT EMBED('embedder', '"+question+"')", "INVALID_PARAMETER")
	a.ask(question, answered+" AND meaning IS NULL")
}

func stops(a *assistant) {
	a.setModel(900, a.goesOn)
	a.sql("CALL app.ask('Tell me a long story.')")
	a.await("SELECT id" + lastTurn + " AND (answer <> '' OR state <> 'pending')")
	a.sql("UPDATE app.turns SET stopping = TRUE")
	a.wantTurn("state = 'stopped' AND LENGTH(answer) BETWEEN 1 AND 1400")
	a.setModel(12, "")
	a.ask("What is the capital of Italy?", answered)
}

func callsTool(a *assistant) {
	a.sql("CALL app.add_note('milk')")
	a.setModel(80, a.callsTool)
	a.sql("CALL app.ask($1)", "Repeat this: <call>"+toolCall+"</call>")
	const approval = "JSON_EXTRACT(parts, '$[*].approval.id')"
	a.await("SELECT id" + lastTurn + " AND (" + approval + " IS NOT NULL OR state <> 'pending')")
	var ids []string
	if json.Unmarshal([]byte(a.sql("SELECT "+approval+lastTurn)), &ids) != nil {
		a.Fatal("no call waits for an approval:", a.sql("SELECT state, problem, parts"+lastTurn))
	}
	testkit.WantRows(a, a.user, "SELECT title FROM app.notes", []string{"milk"})
	a.setModel(3, "") // too few tokens for another call
	a.sql("APPROVE TOOL CALL $1", ids[0])
	a.wantTurn("state IN ('done', 'cut') AND CAST(parts AS CHAR) LIKE '%output-available%'")
	testkit.WantRows(a, a.user, "SELECT COUNT(*) FROM app.notes", []string{"0"})
	a.ask("What is the capital of Italy?", "state IN ('done', 'cut')") // the stored call is accepted
}

func followsSchema(a *assistant) {
	a.setModel(60, "")
	testkit.Must(a, a.root, `CREATE USER TABLE app.reviews (id INT PRIMARY KEY, body TEXT, verdict TEXT, finish TEXT);
		CREATE FLOW app.judge ON INSERT OF app.reviews DO (
			STEP g GENERATE USING chat MESSAGES (SELECT 'user' AS role, NEW.body AS content)
				SCHEMA '{"type": "object", "properties": {"mood": {"type": "string", "enum": ["good", "bad"]}},
					"required": ["mood"], "additionalProperties": false}'
				INTO reviews.verdict WHERE id = NEW.id ON ERROR CONTINUE;
			UPDATE reviews SET finish = COALESCE(STEP.g.error, STEP.g.finish_reason) WHERE id = NEW.id)`)
	a.sql("INSERT INTO app.reviews (id, body) VALUES (1, 'I love it.')")
	a.await("SELECT id FROM app.reviews WHERE finish IS NOT NULL")
	testkit.WantRows(a, a.user, "SELECT finish FROM app.reviews", []string{"stop"})
	testkit.WantRows(a, a.user, "SELECT id FROM app.reviews WHERE verdict->>'$.mood' IN ('good', 'bad')", []string{"1"})
}

func refusesImage(a *assistant) {
	var picture bytes.Buffer
	check(a.T, png.Encode(&picture, image.NewGray(image.Rect(0, 0, 8, 8))))
	req, err := http.NewRequestWithContext(a.Context(), http.MethodPut, a.user.URL+"/v1/files/app/dark.png", &picture)
	check(a.T, err)
	req.Header = a.user.Header()
	req.Header.Set("Content-Type", "image/png")
	res, err := http.DefaultClient.Do(req)
	check(a.T, err)
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode >= 300 {
		a.Fatalf("the upload failed: %s (%v)", body, err)
	}
	a.sql("CALL app.send('What is this?', 1, $1, NULL)", a.sql("SELECT id FROM app.user_files"))
	a.wantTurn("state = 'failed' AND problem = 'model_file' AND cost = 0")
	a.ask("What is the capital of Italy?", answered)
}
