package app_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func dialMux(t *testing.T, s *servertest.Server) *mux.Conn {
	t.Helper()
	c, err := mux.Dial(t.Context(), s.URL+wire.PathMux, func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func muxRequest(header, body string) *mux.Request {
	return &mux.Request{Header: []byte(header), Body: []byte(body), Timeout: timelimit.Patience, MaxResponse: 1 << 30}
}

func TestMux_answersLikeHTTP(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_API_INCLUDE_TOOK=false", "KALAMDB_AUTH_TRUSTED_USER_HEADER=true")
	s.MustSQL(t, servertest.Root(), "CREATE NAMESPACE n; CREATE TABLE n.t (id BIGINT PRIMARY KEY)")
	alice, bob := servertest.Token("alice", time.Hour), servertest.Token("bob", time.Hour)
	s.MustSQL(t, servertest.Bearer(alice), "INSERT INTO n.t VALUES (1)")
	c := dialMux(t, s)
	const rows = `{"sql":"SELECT id FROM n.t"}`
	for _, test := range []struct{ token, as, body string }{
		{alice, "", rows}, {bob, "", rows}, {bob, "alice", rows}, {"forged", "", rows}, {servertest.Token("alice", -time.Hour), "", rows},
		{alice, "", `{"sql":"SELECT REPEAT('é', 200000)"}`}, {alice, "", `{"sql":"SELECT 1; SELECT nothing"}`}, {alice, "", `{"sql":`},
		{alice, "", `{"sql":"INSERT INTO n.t VALUES (2)","request_id":"same"}`}, {alice, "", `{"sql":"BEGIN"}`},
		{alice, "", `{"sql":"SELECT ?","params":["` + strings.Repeat("x", 10_000) + `"]}`},
	} {
		header, headers := "Authorization: Bearer "+test.token+"\r\n", []servertest.Header{servertest.Bearer(test.token)}
		if test.as != "" {
			header, headers = header+"X-USER-ID: "+test.as+"\r\n", append(headers, servertest.With("X-USER-ID", test.as))
		}
		got, err := c.Do(t.Context(), muxRequest(header, test.body))
		want, body := s.Do(t, http.MethodPost, wire.PathSQL, strings.NewReader(test.body), headers...)
		if err != nil || got.Status != want.StatusCode || string(got.Body) != string(body) ||
			got.Header.Get("WWW-Authenticate") != want.Header.Get("WWW-Authenticate") {
			t.Errorf("%.60s: got %d %.200s, %v; want %d %.200s", test.body, got.Status, got.Body, err, want.StatusCode, body)
		}
	}
	if _, err := c.Do(t.Context(), muxRequest("X-USER-ID: alice\r\n", rows)); !errors.Is(err, mux.ErrRefused) {
		t.Errorf("a request that relies on its peer's address: %v", err)
	}
}

func TestMux_explainsARefusedUpgrade(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	upgrade := []servertest.Header{servertest.With("Connection", "Upgrade"), servertest.With("Upgrade", mux.Protocol)}
	for want, headers := range map[string][]servertest.Header{
		"needs HTTP/1.1":            nil,
		"needs a direct connection": append(upgrade, servertest.With("X-Forwarded-For", "192.0.2.1")),
	} {
		resp, body := s.Do(t, http.MethodGet, wire.PathMux, nil, headers...)
		if resp.StatusCode/100 != 4 || !strings.Contains(string(body), want) {
			t.Errorf("got %d %s, want %q", resp.StatusCode, body, want)
		}
	}
}

func TestMux_shutdownWaitsForRequestsUnlessForced(t *testing.T) {
	t.Parallel()
	const endless = `{"sql":"WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 900) ` +
		`SELECT MAX(a.n + b.n + c.n + d.n) FROM r a, r b, r c, r d"}`
	for timeout, forced := range map[string]bool{"1s": false, "1m": true} {
		s := servertest.Start(t, "KALAMDB_LIMITS_STATEMENT_TIMEOUT="+timeout)
		c, done := dialMux(t, s), make(chan string, 1)
		go func() {
			resp, _ := c.Do(t.Context(), muxRequest("Authorization: Bearer "+servertest.Token("alice", time.Hour)+"\r\n", endless))
			done <- string(resp.Body)
		}()
		servertest.Eventually(t, "the statement has begun", func() bool {
			_, running := s.SQL(t, servertest.Root(), wire.SQLRequest{SQL: "SELECT 1 FROM system.processes WHERE user_id = 'alice'"})
			return len(done) > 0 || len(running.Results) > 0 && len(running.Results[0].Rows) > 0
		})
		stop := s.Stop
		if forced {
			stop = s.ForceStop
		}
		err, body := stop(), <-done
		if strings.Contains(body, "STATEMENT_TIMEOUT") == forced || (err != nil) != forced ||
			forced && !strings.Contains(err.Error(), "1 requests") {
			t.Errorf("forced: %t; the response is %q, and the stop reports %v", forced, body, err)
		}
	}
}
