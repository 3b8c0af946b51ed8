package auth_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// foreign returns a token as another service makes it that holds the secret.
func (w *world) foreign(t testing.TB, user string, more jwt.MapClaims) string {
	t.Helper()
	claims := jwt.MapClaims{
		"sub": user, "iat": w.now.Unix(), "exp": w.now.Add(time.Hour).Unix(),
	}
	for k, v := range more {
		if claims[k] = v; v == nil {
			delete(claims, k)
		}
	}
	return sign(t, jwt.SigningMethodHS256, []byte(secret), claims)
}

// alter changes an account as a statement does.
func (w *world) alter(t testing.TB, id ident.UserID, f func(*ddl.User)) {
	t.Helper()
	u, seq, err := w.accounts.Account(id)
	if err != nil {
		t.Fatal(err)
	}
	next := *u
	f(&next)
	if err := w.accounts.PutAccount(t.Context(), &next, seq); err != nil {
		t.Fatal(err)
	}
}

// Whatever ends the logins of an account, tokens that its own service issues later are
// good, and those from before are not.
func TestService_TokensOfOtherIssuersAfterAChange(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *world){
		"a password, a role, a restored account": func(t *testing.T, w *world) {
			w.alter(t, "alice", func(u *ddl.User) { auth.EndLogins(u, w.now) })
		},
		"a logout everywhere": func(t *testing.T, w *world) {
			if err := w.Logout(t.Context(), session.Identity{Caller: "alice"}); err != nil {
				t.Fatal(err)
			}
		},
		"a release that kept no time": func(t *testing.T, w *world) {
			w.accounts.mu.Lock()
			w.accounts.seq = clock.SeqAt(w.now)
			w.accounts.mu.Unlock()
			w.alter(t, "alice", func(u *ddl.User) { u.Epoch++ })
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.add(t, "alice", ident.RoleUser)
			older := w.foreign(t, "alice", nil)
			olderBare := w.foreign(t, "alice", jwt.MapClaims{"iat": nil, "exp": w.now.Add(15 * time.Minute).Unix()})
			w.now = w.now.Add(2 * time.Second)
			end(t, w)
			for _, token := range []string{older, olderBare} {
				_, err := w.Verify(t.Context(), token)
				wantCode(t, "a token from before", err, fault.InvalidCredentials)
			}
			w.now = w.now.Add(time.Second)
			for what, more := range map[string]jwt.MapClaims{
				"a token":             nil,
				"one of the format":   {"typ": "access", "epoch": 0, "role": "user"},
				"one without iat":     {"iat": nil, "exp": w.now.Add(15 * time.Minute).Unix()},
				"one of a fast clock": {"iat": w.now.Add(time.Minute).Unix()},
			} {
				if _, err := w.Verify(t.Context(), w.foreign(t, "alice", more)); err != nil {
					t.Errorf("%s from after: %v", what, err)
				}
			}
		})
	}
}

func TestService_LogoutEverywhereCoversItsSecond(t *testing.T) {
	w := newWorld(t)
	w.now = w.now.Truncate(time.Second).Add(900 * time.Millisecond)
	before := w.foreign(t, "root", nil)
	start := time.Now()
	if err := w.Logout(t.Context(), session.Identity{Caller: "root"}); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < 100*time.Millisecond {
		t.Errorf("the logout returned after %s, before its second was over", took)
	}
	_, err := w.Verify(t.Context(), before)
	wantCode(t, "a token from the same second", err, fault.InvalidCredentials)
	w.alter(t, "root", func(u *ddl.User) { auth.EndLogins(u, w.now) })
	_, err = w.Verify(t.Context(), before)
	wantCode(t, "that token after another change", err, fault.InvalidCredentials)

	own, err := w.Login(t.Context(), "root", "root-password")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Verify(t.Context(), own.AccessToken); err != nil {
		t.Errorf("the server's own token from the same second: %v", err)
	}
	w.now = w.now.Add(100 * time.Millisecond)
	if _, err := w.Verify(t.Context(), w.foreign(t, "root", nil)); err != nil {
		t.Errorf("a token from the next second: %v", err)
	}
}

func TestService_LogoutEndsOneLogin(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	login := func() auth.Tokens {
		t.Helper()
		tokens, err := w.Login(t.Context(), "root", "root-password")
		if err != nil {
			t.Fatal(err)
		}
		return tokens
	}
	phone, laptop := login(), login()
	renewed, err := w.Refresh(t.Context(), phone.RefreshToken)
	if err != nil {
		t.Fatal(err)
	}
	id, err := w.Verify(t.Context(), renewed.AccessToken)
	if err != nil {
		t.Fatal(err)
	}
	own, other := w.foreign(t, "root", jwt.MapClaims{"jti": "1"}), w.foreign(t, "root", jwt.MapClaims{"jti": "2"})
	ownID, err := w.Verify(t.Context(), own)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []session.Identity{id, ownID} {
		if err := w.Logout(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		wantCode(t, "what is connected", w.Current(id), fault.InvalidCredentials)
	}
	for _, token := range []string{phone.AccessToken, renewed.AccessToken, own} {
		_, err := w.Verify(t.Context(), token)
		wantCode(t, "an access token of the login", err, fault.InvalidCredentials)
	}
	for _, token := range []string{phone.RefreshToken, renewed.RefreshToken} {
		_, err := w.Refresh(t.Context(), token)
		wantCode(t, "a refresh token of the login", err, fault.InvalidCredentials)
	}
	for _, token := range []string{laptop.AccessToken, other} {
		if _, err := w.Verify(t.Context(), token); err != nil {
			t.Errorf("another login: %v", err)
		}
	}
	if _, err := w.Refresh(t.Context(), laptop.RefreshToken); err != nil {
		t.Errorf("another login: %v", err)
	}
}

// TestService_TokensOfTheFirstReleases has tokens with the claims that releases without
// logins gave them, epoch left out where it was 0.
func TestService_TokensOfTheFirstReleases(t *testing.T) {
	t.Parallel()
	for epoch := range int64(2) {
		t.Run(fmt.Sprint("epoch ", epoch), func(t *testing.T) {
			w := newWorld(t)
			w.add(t, "alice", ident.RoleUser)
			w.alter(t, "alice", func(u *ddl.User) { u.Epoch = epoch })
			tokens := make(map[string]string)
			for _, typ := range []string{"access", "refresh"} {
				more := jwt.MapClaims{"typ": typ, "role": "user", "epoch": epoch}
				if epoch == 0 {
					more["epoch"] = nil
				}
				tokens[typ] = w.foreign(t, "alice", more)
			}
			w.now = w.now.Add(time.Minute)
			w.alter(t, "alice", func(u *ddl.User) { u.Email = "a@example.com" })
			id, err := w.Verify(t.Context(), tokens["access"])
			if err != nil {
				t.Fatal(err)
			}
			renewed, err := w.Refresh(t.Context(), tokens["refresh"])
			if err != nil {
				t.Fatal(err)
			}
			if err := w.Logout(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			for _, token := range []string{tokens["refresh"], renewed.RefreshToken} {
				_, err := w.Refresh(t.Context(), token)
				wantCode(t, "a refresh token after the logout", err, fault.InvalidCredentials)
			}
		})
	}
}

// What an account keeps of its logins is bounded, and no login comes back for that.
func TestService_ManyLogouts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.add(t, "alice", ident.RoleUser)
	var ended []string
	for i := range 600 {
		ended = append(ended, w.foreign(t, "alice", jwt.MapClaims{"jti": fmt.Sprint(i)}))
		id, err := w.Verify(t.Context(), ended[i])
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Logout(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		w.now = w.now.Add(time.Second)
	}
	u, _, err := w.accounts.Account("alice")
	if err != nil || len(u.Logins.ByID) != 500 {
		t.Errorf("%d logins are kept, %v", len(u.Logins.ByID), err)
	}
	for _, token := range ended {
		_, err := w.Verify(t.Context(), token)
		wantCode(t, "a login that has ended", err, fault.InvalidCredentials)
	}
	if _, err := w.Verify(t.Context(), w.foreign(t, "alice", nil)); err != nil {
		t.Errorf("a new token: %v", err)
	}
	w.now = w.now.Add(31 * 24 * time.Hour)
	id, err := w.Verify(t.Context(), w.foreign(t, "alice", nil))
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Logout(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if u, _, err = w.accounts.Account("alice"); err != nil || len(u.Logins.ByID) != 1 {
		t.Errorf("%d logins are kept after a month, %v", len(u.Logins.ByID), err)
	}
}
