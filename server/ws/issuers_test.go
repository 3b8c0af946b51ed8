package ws_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func dialWithToken(t *testing.T, s *servertest.Server, token string) *client {
	t.Helper()
	c := dial(t, s, nil)
	c.send(`{"type":"authenticate","method":"jwt","token":%q}`, token)
	return c
}

func subscribeWithToken(t *testing.T, s *servertest.Server, token string) *client {
	t.Helper()
	c := dialWithToken(t, s, token)
	c.expect(wire.TypeAuthSuccess)
	c.subscribe("m", "SELECT * FROM chat.messages")
	c.ready("m")
	return c
}

func wantTokenRefused(t *testing.T, s *servertest.Server, token string, code fault.Code, words string) {
	t.Helper()
	status, answer := s.SQL(t, servertest.Bearer(token), wire.SQLRequest{SQL: "SELECT 1"})
	if e := answer.Error; status != code.Info().HTTP || e == nil || e.Code != code || !strings.Contains(e.Message, words) {
		t.Errorf("over HTTP: %d %+v, want %s with %q", status, e, code, words)
	}
	m := dialWithToken(t, s, token).expect(wire.TypeAuthError)
	if m.text("code") != string(code) || !strings.Contains(m.text("message"), words) {
		t.Errorf("over a WebSocket: %v, want %s with %q", m, code, words)
	}
}

func wantClosed(t *testing.T, c *client, code fault.Code) {
	t.Helper()
	if _, reason := c.expectClose(); reason.Code != code {
		t.Errorf("closed with %+v, want %s", reason, code)
	}
}

func logoutEverywhere(t *testing.T, s *servertest.Server, token string) {
	t.Helper()
	res, body := s.Do(t, http.MethodPost, wire.PathLogout, strings.NewReader(`{"everywhere": true}`), servertest.Bearer(token))
	if res.StatusCode != http.StatusOK {
		t.Fatalf("logout: %s", body)
	}
}

func TestIssuers_HTTPAndWebSocket(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "ES256")
	p.Override(issuertest.Down)
	s := servertest.WithMessages(t, p.Env("idp"))
	token := p.Token("auth0|123", issuertest.Object{"role": "dba", "groups": strings.Repeat("x", 11_000)})
	wantTokenRefused(t, s, token, fault.IssuerUnavailable, `"idp"`)
	p.Override(nil)

	c := subscribeWithToken(t, s, token)
	p.Override(issuertest.Down)
	s.MustSQL(t, servertest.Bearer(token), "INSERT INTO chat.messages VALUES (1, 'hello')")
	c.expect(wire.TypeChange)

	unsigned := p.Key.Sign(issuertest.Object{"alg": "none"}, p.Claims("eve", nil))
	wantTokenRefused(t, s, unsigned[:strings.LastIndexByte(unsigned, '.')+1], fault.InvalidCredentials, `"none"`)
	wantTokenRefused(t, s, p.Token("eve", issuertest.Object{"aud": "other"}), fault.InvalidCredentials, "aud claim")
	wantTokenRefused(t, s, p.Token("eve", issuertest.Object{"exp": 1}), fault.TokenExpired, "exp claim")
	users := s.MustSQL(t, servertest.Root(), "SELECT id, role FROM system.users ORDER BY 1")
	if got := fmt.Sprint(users[0].Rows); got != "[[idp:auth0|123 user] [root dba]]" {
		t.Errorf("accounts: %s", got)
	}
	_, answer := s.SQL(t, servertest.Bearer(token), wire.SQLRequest{SQL: "ALTER USER 'idp:auth0|123' SET PASSWORD 'a long password'"})
	if answer.Error == nil || answer.Error.Code != fault.PermissionDenied {
		t.Errorf("setting a first password: %+v", answer.Error)
	}
}

func TestIssuers_TokenExpiresOnAnOpenSocket(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	s := servertest.WithMessages(t, p.Env("idp"))
	short := p.Token("ana", issuertest.Object{"exp": time.Now().Unix() + 5})
	renewed, idle := subscribeWithToken(t, s, short), subscribeWithToken(t, s, short)
	renewed.expect(wire.TypeAuthExpiring)
	fresh := p.Token("ana", nil)
	renewed.send(`{"type":"authenticate","method":"jwt","token":%q}`, fresh)
	renewed.expect(wire.TypeAuthSuccess)
	wantClosed(t, idle, fault.TokenExpired)
	s.MustSQL(t, servertest.Bearer(fresh), "INSERT INTO chat.messages VALUES (1, 'hello')")
	renewed.expect(wire.TypeChange)
}

func TestIssuers_ClaimsOfEachWayIn(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "ES384")
	s := servertest.WithMessages(t, p.Env("idp"))
	s.MustSQL(t, servertest.Root(), `CREATE POLICY pro ON chat.messages CHECK (TOKEN_CLAIM('plan') = 'pro');
		CREATE TABLE chat.facts (id INT PRIMARY KEY, facts TEXT);
		CREATE FLOW chat.note ON INSERT OF chat.messages DO (
			INSERT INTO chat.facts VALUES (NEW.id, CONCAT_WS(' ', EMAIL_VERIFIED() + 0, TOKEN_CLAIM('plan'))))`)
	free := p.Token("ana", issuertest.Object{"plan": "free"})
	pro := p.Token("ana", issuertest.Object{"plan": "pro", "email": "ana@example.com", "email_verified": true})
	s.MustSQL(t, servertest.Bearer(pro), "INSERT INTO chat.messages VALUES (9, 'over HTTP')")
	servertest.Eventually(t, "the flow has seen a verified address and no claim", func() bool {
		return fmt.Sprint(s.MustSQL(t, servertest.Bearer(pro), "SELECT facts FROM chat.facts")[0].Rows) == "[[1]]"
	})

	c := dial(t, s, nil)
	for i, token := range []string{free, pro, free} {
		c.send(`{"type":"authenticate","method":"jwt","token":%q}`, token)
		c.expect(wire.TypeAuthSuccess)
		c.send(`{"type":"query","id":"q","sql":"INSERT INTO chat.messages VALUES (%d, 'hello')"}`, i)
		if m := fmt.Sprint(c.expect(wire.TypeResult)); strings.Contains(m, "policy pro") != (token == free) {
			t.Errorf("token %d: %s", i, m)
		}
	}
}

func TestIssuers_LogoutEverywhere(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	s := servertest.WithMessages(t, p.Env("idp"))
	phone := p.Token("ana", issuertest.Object{"sid": "phone"})
	c := subscribeWithToken(t, s, phone)
	logoutEverywhere(t, s, p.Token("ana", nil))
	wantClosed(t, c, fault.InvalidCredentials)
	wantTokenRefused(t, s, phone, fault.InvalidCredentials, "has ended")
	subscribeWithToken(t, s, p.Token("ana", nil))
}

func TestIssuers_DropAndErase(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ remove, again, rows string }{
		{"DROP USER 'idp:ana'", "RESTORE USER 'idp:ana'", "[[hello]]"},
		{"DROP USER 'idp:ana'", "CREATE USER 'idp:ana'", "[]"},
		{"ERASE USER 'idp:ana'", "CREATE USER 'idp:ana'", "[]"},
		{"DROP USER 'idp:ana'", "CREATE USER 'idp:ana' WITH PASSWORD 'a long password'", ""},
		{"DROP USER 'idp:ana'", "CREATE USER 'idp:ana' ROLE dba", ""},
	} {
		t.Run(c.remove+", then "+c.again, func(t *testing.T) {
			t.Parallel()
			p := issuertest.Start(t, "EdDSA")
			s := servertest.WithMessages(t, p.Env("idp"))
			old := p.Token("ana", issuertest.Object{"iat": time.Now().Unix() - 5})
			s.MustSQL(t, servertest.Bearer(old), "INSERT INTO chat.messages VALUES (1, 'hello')")
			socket := subscribeWithToken(t, s, old)

			s.MustSQL(t, servertest.Root(), c.remove)
			wantClosed(t, socket, fault.InvalidCredentials)
			servertest.Eventually(t, "no erasure is running", func() bool {
				return len(s.MustSQL(t, servertest.Root(), "SELECT 1 FROM system.erasures WHERE status <> 'completed'")[0].Rows) == 0
			})
			wantTokenRefused(t, s, p.Token("ana", nil), fault.InvalidCredentials, "dropped or erased")

			s.MustSQL(t, servertest.Root(), c.again)
			if c.rows == "" {
				wantTokenRefused(t, s, p.Token("ana", nil), fault.InvalidCredentials, "not created by the issuer")
				return
			}
			wantTokenRefused(t, s, old, fault.InvalidCredentials, "has ended")
			got := s.MustSQL(t, servertest.Bearer(p.Token("ana", nil)), "SELECT body FROM chat.messages")
			if fmt.Sprint(got[0].Rows) != c.rows {
				t.Errorf("rows: %v", got[0].Rows)
			}
		})
	}
}

func TestIssuers_Cluster_system(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	with, without := apart(t, p.Env("idp"))
	var wg sync.WaitGroup
	for i := range 20 { // each user's first token arrives at both nodes at once
		for _, s := range []*servertest.Server{with, without} {
			wg.Go(func() {
				_, answer := s.SQL(t, servertest.Bearer(p.Token(fmt.Sprint(i), nil)), wire.SQLRequest{SQL: "SELECT * FROM chat.messages"})
				if answer.Error != nil {
					t.Errorf("user %d: %+v", i, answer.Error)
				}
			})
		}
	}
	wg.Wait()

	token := p.Token("auth0|123", nil)
	c := subscribeWithToken(t, without, token)
	without.MustSQL(t, servertest.Bearer(token), "INSERT INTO chat.messages VALUES (1, 'hello')")
	c.expect(wire.TypeChange)
	logoutEverywhere(t, with, token)
	wantClosed(t, c, fault.InvalidCredentials)
	wantTokenRefused(t, without, token, fault.InvalidCredentials, "has ended")

	c = subscribeWithToken(t, with, p.Token("auth0|123", nil))
	without.MustSQL(t, servertest.Root(), "DROP USER 'idp:auth0|123'")
	wantClosed(t, c, fault.InvalidCredentials)
	wantTokenRefused(t, with, p.Token("auth0|123", nil), fault.InvalidCredentials, "dropped")
}
