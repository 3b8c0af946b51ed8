package flows_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestGenerate_cachedTokensAreBilledApart(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, "ALTER MODEL chat SET (daily_tokens = 200)")
	a.run(root, answerFlow(withNote+" ON ERROR CONTINUE"))
	a.provider.Script(
		modeltest.Reply{ToolCalls: notes("x"), Usage: modelapi.Usage{InputTokens: 90, OutputTokens: 5, CachedTokens: 64}},
		modeltest.Reply{Text: []string{"done"}, Usage: modelapi.Usage{InputTokens: 110, OutputTokens: 5, CachedTokens: 90}})
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "done|stop 200 10 1")
	a.eventually(alice, "SELECT SUM(input_tokens), SUM(cached_tokens) FROM system.model_usage", "200|154")
	a.eventually(root, "SELECT value FROM system.stats WHERE name = 'model_cached_tokens'", "154")

	a.run(alice, askSQL(2)) // the cap counts cached tokens too
	a.answers(alice, 2, "|error 0 0 0 RATE_LIMIT_EXCEEDED")
}
