package realmodel_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// testPromptCache checks how much of a chat with the template llama.cpp takes from its cache.
func testPromptCache(t *testing.T, p provider) {
	const turns = 30
	s := startTemplate(t, p)
	a := &assistant{t, p, s.Root(), s.User(t, "gardener")}
	a.setModel(16, "")
	a.sql("CALL app.open_wallet()")
	for _, memory := range []string{
		"My garden has clay soil, and I grow tomatoes in its beds.",
		"I water the plants in my garden every morning.",
		"My garden beds get a lot of sun and rain.",
	} {
		a.sql("CALL app.send($1, NULL, NULL, NULL)", memory)
		a.wantTurn(answered)
	}
	a.await("SELECT 1 FROM app.turns HAVING COUNT(meaning) = 3")

	usage := func() (input, cached float64) {
		row := testkit.Must(t, a.root, "SELECT SUM(input_tokens), SUM(cached_tokens) "+
			"FROM system.model_usage WHERE model = 'chat'").Strings()[0]
		input, err := strconv.ParseFloat(row[0], 64)
		check(t, err)
		cached, err = strconv.ParseFloat(row[1], 64)
		check(t, err)
		return input, cached
	}
	inputBefore, cachedBefore := usage()
	for i := range turns {
		question := fmt.Sprintf("I am planning bed number %d of my garden. ", i+1) + strings.Repeat(
			"It gets sun until the afternoon, and its soil stays wet for days after the rain. ", 5) +
			"Which plants should I grow there?"
		// The flow recalls turns within this distance.
		testkit.WantRows(t, a.root, fmt.Sprintf("SELECT COUNT(*) FROM app.*.turns WHERE chat <> 1 AND "+
			"COSINE_DISTANCE(meaning, EMBED('embedder', '%s')) < 0.8", question), []string{"3"})
		a.ask(question, answered)
	}
	input, cached := usage()
	input, cached = input-inputBefore, cached-cachedBefore
	t.Logf("%.0f of %.0f input tokens were cached in %d turns: %.1f %%", cached, input, turns,
		100*cached/input)
	if cached < 0.85*input {
		t.Error("want at least 85 %")
	}
}
