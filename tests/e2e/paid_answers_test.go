package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// paidWorkspace is a server with the settings, schema and workspace of docs/start/paid-answers.md.
type paidWorkspace struct {
	t              *testing.T
	server         *testkit.Server
	root, ana, ben *blackbox.Client // ana is the admin and ben a writer
	finish         chan struct{}    // closing it lets the model finish its answers
	modelCalls     atomic.Int32
}

func paidAnswersBlock(t *testing.T, name string) string {
	t.Helper()
	return quickstart.Blocks(t, "docs/start/paid-answers.md", name)[0]
}

func newPaidWorkspace(t *testing.T) *paidWorkspace {
	t.Helper()
	w := &paidWorkspace{t: t, finish: make(chan struct{})}
	model := httptest.NewServer(http.HandlerFunc(w.serveModel))
	t.Cleanup(model.Close)
	mocked := strings.NewReplacer("https://api.openai.com", model.URL, "api.openai.com", model.Listener.Addr().String())
	var settings []string
	setting := regexp.MustCompile(`\[(\w+)\]\n(\w+) = \W*([\w.:]+)`)
	for _, m := range setting.FindAllStringSubmatch(mocked.Replace(paidAnswersBlock(t, "kalamdb.toml")), -1) {
		settings = append(settings, strings.ToUpper("KALAMDB_"+m[1]+"_"+m[2])+"="+m[3])
	}
	w.server = testkit.Start(t, settings...)
	w.server.Process(t)
	w.root, w.ana, w.ben = w.server.Root(), w.server.User(t, "ana"), w.server.User(t, "ben")
	w.ana.Group, w.ben.Group = "acme", "acme"
	testkit.Must(t, w.root, mocked.Replace(paidAnswersBlock(t, "schema.sql")))
	testkit.Must(t, w.root, paidAnswersBlock(t, "workspace"))
	testkit.Must(t, w.root, "ALTER FLOW app.answer SET (backoff = '10ms')")
	return w
}

// serveModel refuses the question "refuse", and breaks off each answer to "break". It answers any other
// with "Re: ", and adds the question once finish is closed.
func (w *paidWorkspace) serveModel(out http.ResponseWriter, r *http.Request) {
	w.modelCalls.Add(1)
	var request struct{ Messages []struct{ Content string } }
	if json.NewDecoder(r.Body).Decode(&request) != nil || len(request.Messages) != 1 ||
		r.Header.Get("Authorization") != "Bearer sk-..." || request.Messages[0].Content == "refuse" {
		out.WriteHeader(http.StatusBadRequest)
		return
	}
	question := request.Messages[0].Content
	const piece = `data: {"choices":[{"delta":{"content":%q}}]}` + "\n\n"
	out.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprintf(out, piece, "Re: ")
	out.(http.Flusher).Flush()
	if question == "break" {
		return
	}
	select {
	case <-w.finish:
		fmt.Fprintf(out, piece+`data: {"choices":[{"finish_reason":"stop"}]}`+"\n\ndata: [DONE]\n\n", question)
	case <-r.Context().Done():
	}
}

// watch subscribes ana to the page's live query on a table. The returned function waits until the
// sorted values of the columns are the wanted ones.
func (w *paidWorkspace) watch(table string, columns ...string) func(want ...string) {
	t := w.t
	t.Helper()
	c, err := client.New(client.Options{URL: w.server.URL, Namespace: "app", Group: "acme",
		Token: strings.TrimPrefix(w.ana.Authorization, "Bearer ")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	query := regexp.MustCompile(`SELECT \* FROM ` + table + `[^"]*`).FindString(paidAnswersBlock(t, "client"))
	view, err := c.Live(t.Context(), query, client.LiveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return func(want ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
		defer cancel()
		for state := view.State(); ; {
			var got []string
			for _, row := range state.Rows {
				var values []string
				for _, column := range columns {
					value, _ := row.Value(column)
					values = append(values, fmt.Sprint(value))
				}
				got = append(got, strings.Join(values, "|"))
			}
			if slices.Sort(got); slices.Equal(got, want) {
				return
			}
			if state, err = view.Next(ctx); err != nil {
				t.Fatalf("%s has %q, want %q: %v", table, got, want, err)
			}
		}
	}
}

func TestPaidAnswers_chargesAndStreams(t *testing.T) {
	t.Parallel()
	w := newPaidWorkspace(t)
	answers, credits := w.watch("answers", "asker", "state", "answer"), w.watch("credits", "balance")
	credits("5")

	var asking sync.WaitGroup
	var accepted atomic.Int32
	for range 12 {
		asking.Go(func() {
			if _, err := w.ben.SQL(t.Context(), "CALL app.ask('why?')"); err == nil {
				accepted.Add(1)
			} else if !strings.Contains(err.Error(), "RAISED: no credits left") {
				t.Error(err)
			}
		})
	}
	asking.Wait()
	if n := accepted.Load(); n != 5 {
		t.Fatalf("5 credits paid for %d questions", n)
	}
	credits("0")
	answers(slices.Repeat([]string{"ben|pending|Re: "}, 5)...)
	close(w.finish)
	answers(slices.Repeat([]string{"ben|done|Re: why?"}, 5)...)
	testkit.WantCode(t, w.ana, "CALL app.ask('one more')", "RAISED")
	testkit.WantRows(t, w.ana, "SELECT balance FROM app.credits", []string{"0"})
	if n := w.modelCalls.Load(); n != 5 {
		t.Errorf("the model got %d calls for 5 questions", n)
	}

	setup := paidAnswersBlock(t, "workspace")
	testkit.Must(t, w.root, setup[strings.Index(setup, "INSERT"):])
	credits("5")
}

func TestPaidAnswers_membersCannotForge(t *testing.T) {
	t.Parallel()
	w := newPaidWorkspace(t)
	id := testkit.Must(t, w.ben, "CALL app.ask('why?')").Strings()[0][0]
	outsideGroup := w.server.User(t, "ben")
	for _, member := range []*blackbox.Client{w.ana, w.ben} {
		for _, sql := range []string{
			"UPDATE app.credits SET balance = 100",
			"REPLACE INTO app.credits VALUES (1, 100)",
			"DELETE FROM app.credits",
			"INSERT INTO app.answers (question, answer, state) VALUES ('q', 'forged', 'done')",
			"UPDATE app.answers SET answer = 'forged'",
			"CALL app.give_back(" + id + ")",
		} {
			testkit.WantCode(t, member, sql, "PERMISSION_DENIED")
		}
	}
	testkit.WantCode(t, w.ben, "DELETE FROM app.answers", "PERMISSION_DENIED")
	testkit.WantCode(t, outsideGroup, "INSERT INTO app.credits VALUES (1, 100)", "PERMISSION_DENIED")
	testkit.WantCode(t, outsideGroup, "CALL app.ask('free?')", "PERMISSION_DENIED")

	// A question that can't be stored costs nothing, and a group without a row of credits has none.
	if _, err := w.ben.SQL(t.Context(), "CALL app.ask($1)", strings.Repeat("x", 4001)); err == nil {
		t.Error("a question of 4,001 characters was accepted")
	}
	testkit.WantRows(t, w.ben, "SELECT balance FROM app.credits", []string{"4"})
	testkit.Must(t, w.root, "CREATE GROUP 'unpaid'; ALTER GROUP 'unpaid' ADD MEMBER 'ben'")
	testkit.WantCode(t, outsideGroup, "EXECUTE IN GROUP 'unpaid' (CALL app.ask('free?'))", "RAISED")

	testkit.Must(t, w.ana, "DELETE FROM app.answers WHERE asker = 'ben'")
	testkit.WantRows(t, w.ana, "SELECT COUNT(*) FROM app.answers", []string{"0"})
}

func TestPaidAnswers_refundsOnce(t *testing.T) {
	t.Parallel()
	w := newPaidWorkspace(t)
	answers := w.watch("answers", "question", "state", "answer")
	wantBalance := func(balance string) {
		t.Helper()
		testkit.WantRows(t, w.ben, "SELECT balance FROM app.credits", []string{balance})
	}
	for _, question := range []string{"break", "cancel", "refuse"} {
		testkit.Must(t, w.ben, "CALL app.ask($1)", question)
	}
	answers("break|refunded|", "cancel|pending|Re: ", "refuse|refunded|")
	wantBalance("4")
	if n := w.modelCalls.Load(); n != 6 {
		t.Errorf("the model got %d calls, want 4 for the broken stream and 1 for each other question", n)
	}

	pending := testkit.Must(t, w.ben, "SELECT id, run_id FROM app.answers WHERE state = 'pending'").Strings()[0]
	testkit.Must(t, w.root, "CANCEL FLOW RUN '"+pending[1]+"'")
	answers("break|refunded|", "cancel|refunded|", "refuse|refunded|")
	wantBalance("5")

	testkit.Must(t, w.root, "EXECUTE IN GROUP 'acme' (CALL app.give_back("+pending[0]+"))")
	wantBalance("5")
}
