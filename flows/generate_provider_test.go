package flows_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestGenerate_errorReasons(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, "ALTER TABLE shop.asks ADD COLUMN parts JSON")
	a.run(root, strings.Replace(answerFlow(theQuestion+" INTO asks.answer PARTS parts WHERE id = NEW.id ON ERROR CONTINUE"),
		"error_code", "error_code, STEP.a.error_reason", 1))
	id := 0
	for want, failure := range map[string]modeltest.Failure{
		"INVALID_PARAMETER model_context_full":   {Status: 429, Message: "Request too large"},
		"INVALID_PARAMETER model_content_filter": {Status: 400, Code: "content_filter"},
		"PRECONDITION_FAILED model_balance":      {Status: 200, Body: ": wait\n\n" + `data: {"error":{"code":402}}` + "\n\n"},
		"INVALID_PARAMETER":                      {Status: 400},
	} {
		id++
		a.provider.Fail(failure)
		a.run(alice, askSQL(id))
		a.answers(alice, id, "|error 0 0 0 "+want)
	}
}

func TestGenerate_stopsWhileWaitingForRetry(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(theQuestion+intoAnswer+" AND question <> 'stop'"))
	for id, restart := range []bool{false, true} {
		a.provider.Fail(modeltest.Failure{Status: 429, Header: http.Header{"Retry-After": {"3600"}}})
		a.run(alice, askSQL(id))
		const retrying = "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'retrying'"
		if a.eventually(root, retrying, "1"); restart {
			a.restart()
			a.eventually(root, retrying, "1")
		}
		a.run(alice, "UPDATE shop.asks SET question = 'stop'")
		a.answers(alice, id, "|cancelled 0 0 0")
	}
}
