package app_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// A machine may have no private address, so a proxy's header stands in for a peer on the network.
func TestRun_keepsDbasOffTheLAN(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_SERVER_LAN_HOST=127.0.0.2")
	s.MustSQL(t, servertest.Root(), "CREATE USER ana WITH PASSWORD 'a long password'")
	s.URL = strings.Replace(s.URL, "127.0.0.1", "127.0.0.2", 1)
	for _, tc := range []struct {
		user, password string
		onLAN, refused bool
	}{
		{"root", servertest.RootPassword, false, false},
		{"root", servertest.RootPassword, true, true},
		{"ana", "a long password", true, false},
	} {
		network := func(h http.Header) {
			if tc.onLAN {
				h.Set("Via", "1.1 phone")
			}
		}
		check := func(way, answer string, accepted bool) {
			t.Helper()
			if accepted == tc.refused || tc.refused && !strings.Contains(answer, "a dba only at localhost") {
				t.Errorf("%s by %s, on the LAN = %v: %s", tc.user, way, tc.onLAN, answer)
			}
		}
		post := func(way, path, body string, headers ...servertest.Header) {
			t.Helper()
			res, answer := s.Do(t, http.MethodPost, path, strings.NewReader(body), append(headers, network)...)
			check(way, string(answer), res.StatusCode == http.StatusOK)
		}
		socket := func(way string, header servertest.Header, first any) {
			t.Helper()
			h := http.Header{}
			network(h)
			header(h)
			c, err := blackbox.Dial(t.Context(), s.URL, h)
			if err != nil {
				check(way, err.Error(), false)
				return
			}
			defer c.Close()
			if first != nil {
				err = c.Send(first)
			}
			answer, readErr := c.ReadRaw()
			if err = cmp.Or(err, readErr); err != nil {
				t.Fatal(err)
			}
			check(way, string(answer), strings.Contains(string(answer), "auth_success"))
		}
		login := `{"user": "` + tc.user + `", "password": "` + tc.password + `"}`
		_, answer := s.Do(t, http.MethodPost, wire.PathLogin, strings.NewReader(login))
		var tokens wire.TokenResponse
		if err := json.Unmarshal(answer, &tokens); err != nil {
			t.Fatal(err)
		}
		post("a login", wire.PathLogin, login)
		post("a refresh", wire.PathRefresh, `{"refresh_token": "`+tokens.RefreshToken+`"}`)
		post("a password", wire.PathSQL, `{"sql": "SELECT 1"}`, servertest.Basic(tc.user, tc.password))
		post("a token", wire.PathSQL, `{"sql": "SELECT 1"}`, servertest.Bearer(tokens.AccessToken))
		socket("a socket's header", servertest.Bearer(tokens.AccessToken), nil)
		socket("a subprotocol", servertest.With("Sec-WebSocket-Protocol", wire.Subprotocol+tokens.AccessToken), nil)
		socket("a message", network, map[string]string{"type": "authenticate", "method": "jwt", "token": tokens.AccessToken})
	}

	for _, tc := range []struct {
		path, header, value string
		want                int
	}{
		{"/console/", "Accept", "*/*", http.StatusOK},
		{"/console/", "Via", "1.1 phone", http.StatusNotFound},
		{"/v1/api/auth/status", "Origin", "http://127.0.0.2:8081", http.StatusOK},
		{"/v1/api/auth/status", "Origin", "http://127.0.0.3:8081", http.StatusForbidden},
	} {
		if res, body := s.Do(t, http.MethodGet, tc.path, nil, servertest.With(tc.header, tc.value)); res.StatusCode != tc.want {
			t.Errorf("%s with %s: %s: status %d, want %d: %.100s", tc.path, tc.header, tc.value, res.StatusCode, tc.want, body)
		}
	}
}

func TestRun_hidesFromTheLANWhetherADbasPasswordIsRight(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_SERVER_LAN_HOST=127.0.0.2")
	const right = "a long password"
	s.MustSQL(t, servertest.Root(), "CREATE USER boss WITH PASSWORD '"+right+"' ROLE dba")
	s.MustSQL(t, servertest.Basic("boss", right), "SELECT 1") // the server now remembers the password
	network := servertest.With("Via", "1.1 phone")
	post := func(path, body string, headers ...servertest.Header) string {
		_, answer := s.Do(t, http.MethodPost, path, strings.NewReader(body), append(headers, network)...)
		return string(answer)
	}
	socket := func(password string) string {
		c, err := blackbox.Dial(t.Context(), s.URL, http.Header{"Via": {"1.1 phone"}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		err = c.Send(map[string]string{"type": "authenticate", "method": "basic", "username": "boss", "password": password})
		answer, readErr := c.ReadRaw()
		if err = cmp.Or(err, readErr); err != nil {
			t.Fatal(err)
		}
		return string(answer)
	}
	for _, password := range []string{right, "a wrong password"} {
		for way, answer := range map[string]string{
			"a login":   post(wire.PathLogin, `{"user": "boss", "password": "`+password+`"}`),
			"a header":  post(wire.PathSQL, `{"sql": "SELECT 1"}`, servertest.Basic("boss", password)),
			"the setup": post(wire.PathSetup, `{"password": "`+password+`"}`),
			"a socket":  socket(password),
		} {
			if !strings.Contains(answer, "a dba only at localhost") {
				t.Errorf("%s with %s: %s", way, password, answer)
			}
		}
	}
}
