package mysql_test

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

func TestLogin_secondFactorAndSuspension(t *testing.T) {
	t.Parallel()
	s := start(t)
	const password = "ey.looks like.a token"
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD $1", password)
	before := login(t, s, "ana", password)
	ana := blackbox.Client{URL: s.URL, Authorization: blackbox.Basic("ana", password)}
	enrolled, err := ana.EnrolTOTP(t.Context(), password, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	before.wantClosed()
	c, refusal := tryLogin(t, s, "ana", password)
	if c.want(refusal, 1045); !strings.Contains(string(refusal), "access token") {
		t.Errorf("the refusal is %q", refusal)
	}

	withToken := login(t, s, "ana", enrolled.AccessToken)
	s.MustSQL(t, servertest.Root(), "ALTER USER 'ana' ACCOUNT LOCK")
	withToken.wantClosed()
	for _, credentials := range []string{password, enrolled.AccessToken} {
		c, refusal = tryLogin(t, s, "ana", credentials)
		c.want(refusal, 3118)
	}
}

func TestEraseUser_needsTheSecondFactor(t *testing.T) {
	t.Parallel()
	s := start(t)
	const password = "long enough"
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD $1", password)
	_, body := s.Do(t, http.MethodPost, wire.PathLogin, strings.NewReader(`{"user": "ana", "password": "`+password+`"}`))
	var spared struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal(body, &spared); err != nil {
		t.Fatal(err)
	}
	before := login(t, s, "ana", spared.Token)
	ana := blackbox.Client{URL: s.URL, Authorization: "Bearer " + spared.Token}
	enrolled, err := ana.EnrolTOTP(t.Context(), password, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	const erase = "\x03ERASE USER 'ana'"
	if got := before.command(erase); !strings.Contains(string(got), "second factor") {
		t.Fatalf("the token from before the confirmation got %q", got)
	}
	login(t, s, "ana", enrolled.AccessToken).send(erase) // the erasure closes this connection
	servertest.Eventually(t, "the erasure", func() bool {
		return len(s.MustSQL(t, servertest.Root(), "SELECT 1 FROM system.erasures")[0].Rows) == 1
	})
}
