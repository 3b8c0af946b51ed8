package ws_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestSocket_secondFactorAndSuspension(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD 'secret-secret'")
	subscribed := func() (*client, string) {
		_, body := s.Do(t, http.MethodPost, wire.PathLogin, strings.NewReader(`{"user": "ana", "password": "secret-secret"}`))
		var tokens wire.TokenResponse
		if err := json.Unmarshal(body, &tokens); err != nil {
			t.Fatal(err)
		}
		c := dial(t, s, http.Header{"Authorization": {"Bearer " + tokens.AccessToken}})
		c.expect(wire.TypeAuthSuccess)
		c.subscribe("a", "SELECT * FROM chat.messages")
		c.ready("a")
		return c, tokens.AccessToken
	}
	other, _ := subscribed()
	own, token := subscribed()
	ana := blackbox.Client{URL: s.URL, Authorization: "Bearer " + token}
	enrolled, err := ana.EnrolTOTP(t.Context(), "secret-secret", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	s.MustSQL(t, servertest.Bearer(token), "INSERT INTO chat.messages VALUES (2, 'only for the confirming login')")
	other.expect(wire.TypeUnsubscribed)
	other.closeFrame()
	own.expect(wire.TypeChange)
	own.send(`{"type":"authenticate","method":"jwt","token":%q}`, enrolled.AccessToken)
	own.expect(wire.TypeAuthSuccess)
	s.MustSQL(t, servertest.Bearer(token), "INSERT INTO chat.messages VALUES (1, 'still subscribed')")
	own.expect(wire.TypeChange)

	withPassword := dial(t, s, nil)
	withPassword.send(`{"type":"authenticate","method":"basic","username":"ana","password":"secret-secret"}`)
	if _, reason := withPassword.closeFrame(); reason.Code != "MFA_REQUIRED" || reason.Reconnect {
		t.Errorf("a password: %+v", reason)
	}
	s.MustSQL(t, servertest.Root(), "ALTER USER 'ana' ACCOUNT LOCK")
	if _, reason := own.closeFrame(); reason.Reconnect {
		t.Errorf("after the suspension: %+v", reason)
	}
}
