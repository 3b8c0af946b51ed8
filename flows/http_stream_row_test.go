package flows_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestStream_hidesSecrets(t *testing.T) {
	t.Parallel()
	a := openAPI(t, func(w http.ResponseWriter, _ *http.Request, _ int) {
		for _, piece := range []string{"a sk-12", "345", "6789 sk-", "1"} {
			sendPiece(w, piece)
		}
		sendEvent(w, "[DONE]")
	})
	a.define(strings.Replace(streamFlow, "BODY", "HEADERS (x = '${key}') BODY", 1))
	a.run(root, "ALTER FLOW shop.f SET (secret_key = 'sk-123456789')")
	a.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	a.eventually(user("alice"), "SELECT state, text FROM shop.orders, shop.mails", "a ${key} sk-1|a ${key} sk-1")
}
