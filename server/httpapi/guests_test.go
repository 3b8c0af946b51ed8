package httpapi_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestGuests_AreOffByDefault(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	postAuth(t, s, wire.PathGuest, `{}`, 403, "auth.guests")
	postAuth(t, s, wire.PathCode, `{"email":"ana@example.com"}`, 403, "auth.email_codes")
	postAuth(t, s, wire.PathCodeConfirm, `{"email":"ana@example.com","code":"123456"}`, 403, "auth.email_codes")
}

func TestGuests_Requests(t *testing.T) {
	t.Parallel()
	s := servertest.StartWith(t, app.Options{Dev: true, Config: servertest.Config(t, "KALAMDB_AUTH_GUESTS=true",
		"KALAMDB_AUTH_EMAIL_CODES=true", "KALAMDB_AUTH_MAX_GUESTS=2", "KALAMDB_AUTH_SIGNUP=true")})
	newGuest := func() (id string, bearer servertest.Header) {
		var login wire.TokenResponse
		_, answer := s.Do(t, http.MethodPost, wire.PathGuest, nil)
		if err := json.Unmarshal(answer, &login); err != nil || !login.User.Guest {
			t.Fatalf("%s: %v", answer, err)
		}
		return string(login.User.ID), servertest.Bearer(login.AccessToken)
	}
	anaID, ana := newGuest()
	benID, ben := newGuest()
	if h := postAuth(t, s, wire.PathGuest, `{}`, 429, "auth.max_guests"); h.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	postAuth(t, s, wire.PathSQL, `{"sql":"IMPORT USER DATA FROM 'x'"}`, 403, "auth.deny", ana)
	const signUp = `{"user":"cat","password":"long enough"}`
	postAuth(t, s, wire.PathSignup, signUp, 400, "upgrade", ana)
	postAuth(t, s, wire.PathSignup, signUp, 200, "cat", servertest.Bearer("outdated"))
	postAuth(t, s, wire.PathUpgrade, `{"email":"ana@example.com"}`, 400, "password", ana)
	postAuth(t, s, wire.PathUpgrade, `{"email":"ana@example.com","password":"long enough"}`, 200, anaID, ana)
	postAuth(t, s, wire.PathEmail, `{"email":"new@example.com","password":"long enough"}`, 200, "success",
		servertest.Basic(anaID, "long enough"))

	postAuth(t, s, wire.PathCode, `{"email":"ben@example.com"}`, 200, "success")
	var code []string
	servertest.Eventually(t, "the code is in the log", func() bool {
		code = regexp.MustCompile(`sign in: (\d{6}) `).FindStringSubmatch(s.Log.String())
		return code != nil
	})
	confirm := `{"email":"ben@example.com","code":"` + code[1] + `"}`
	postAuth(t, s, wire.PathCodeConfirm, confirm, 401, "login has ended", ana)
	postAuth(t, s, wire.PathCodeConfirm, confirm, 200, benID, ben)
	postAuth(t, s, wire.PathCodeConfirm, confirm, 401, "already used")
}

func TestGuests_WaitForARestore(t *testing.T) {
	t.Parallel()
	config := func(more ...string) app.Options {
		return app.Options{Config: servertest.Config(t, append(more, "KALAMDB_AUTH_GUESTS=true")...)}
	}
	var login wire.TokenResponse
	_, answer := servertest.StartWith(t, config()).Do(t, http.MethodPost, wire.PathGuest, nil)
	if err := json.Unmarshal(answer, &login); err != nil {
		t.Fatal(err)
	}
	body, dev := `{"refresh_token":"`+login.RefreshToken+`"}`, config()
	dev.Dev = true
	postAuth(t, servertest.StartWith(t, config()), wire.PathRefresh, body, 503, "auth.restore_wait")
	for _, o := range []app.Options{dev, config("KALAMDB_AUTH_RESTORE_WAIT=0s")} {
		postAuth(t, servertest.StartWith(t, o), wire.PathRefresh, body, 401, "INVALID_CREDENTIALS")
	}
}
