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

func TestStream_staysWithItsRow(t *testing.T) {
	t.Parallel()
	moved := make(chan struct{})
	a := openAPI(t, func(w http.ResponseWriter, r *http.Request, _ int) {
		sendPiece(w, "a")
		select {
		case <-moved:
		case <-r.Context().Done():
		}
		sendPiece(w, "b")
		sendEvent(w, "[DONE]")
	})
	a.run(user("alice"), "INSERT INTO shop.orders VALUES (2, 0, 'precious')")
	a.define(strings.Replace(streamFlow, "state WHERE id = NEW.id", "state WHERE n = NEW.n OR n = 7", 1))
	a.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, '')")
	a.eventually(user("alice"), streamedText+" ORDER BY id", "a precious")
	a.run(user("alice"), "UPDATE shop.orders SET n = 1 - n")
	close(moved)
	a.eventually(user("alice"), "SELECT about, text FROM shop.mails", "1|none")
	a.expect(user("alice"), streamedText+" ORDER BY id", "a precious")
}

func TestCreate_explainsTargets(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	got := a.warningsOf(root, "HTTP POST '"+a.url+"' STREAM '$' INTO orders.n WHERE id = 1")
	if len(got) != 1 || !strings.Contains(got[0], "needs a TEXT column") {
		t.Errorf("the warnings are %q", got)
	}
	_, err := a.Query(t.Context(), root, "CREATE FLOW shop.g ON INSERT OF shop.orders DO (EXECUTE AS USER CONCAT('u', NEW.id) (SELECT 1))")
	if err == nil || !strings.Contains(err.Error(), "in an earlier step") {
		t.Errorf("an expression as the user: %v", err)
	}
}
