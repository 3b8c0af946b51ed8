package caller_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/caller"
)

func TestCheckAllowed(t *testing.T) {
	for origin, want := range map[string]string{
		"https://app.example.com": "", "http://localhost:3000": "", "http://[::1]:3000": "",
		"capacitor://localhost": "", "https://App.example.com": "https://app.example.com",
		"https://app.example.com/": `send "https://app.example.com"`, "https://a.b/x": `send "https://a.b"`,
		"https://a.b:443": `send "https://a.b"`, "http://a.b:80": `send "http://a.b"`,
		"http://a.b:443": "", "app.example.com": "is not an origin", "*": "is not an origin",
		"https://*.example.com": "is not an origin", "localhost:3000": "is not an origin", "": "is not an origin",
	} {
		err := caller.CheckAllowed(origin)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", origin, err, want)
		}
	}
}

func TestResolver_CheckOrigin(t *testing.T) {
	var log bytes.Buffer
	c := &caller.Resolver{AllowedOrigins: []string{"https://a.b"}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	check := func(origin, peer string) error {
		r := httptest.NewRequest(http.MethodPost, "http://db.example:8080/", nil)
		r.Header.Set("Origin", origin)
		r.RemoteAddr = peer
		return c.CheckOrigin(r)
	}
	const here, away = "127.0.0.1:9", "192.0.2.1:9"
	for origin, ok := range map[string]bool{
		"https://a.b": true, "http://db.example:8080": true, "http://localhost:3000": false, "null": false,
	} {
		if err := check(origin, here); (err == nil) != ok {
			t.Errorf("%s: %v", origin, err)
		}
	}
	for range 3 {
		if err := check("https://c.d", away); err == nil {
			t.Error("a foreign origin is taken")
		}
	}
	if n := strings.Count(log.String(), "c.d"); n != 1 || !strings.Contains(log.String(), "auth.allowed_origins") {
		t.Errorf("%d lines: %s", n, log.String())
	}
	c.Dev = true
	if err := check("http://localhost:3000", here); err != nil {
		t.Errorf("development: %v", err)
	}
	if check("http://localhost:3000", away) == nil || check("http://evil.example", here) == nil {
		t.Error("development opens the server to others")
	}
}

func TestResolver_Allowed_loopback(t *testing.T) {
	if err := caller.CheckAllowed("loopback"); err != nil {
		t.Fatal(err)
	}
	c := &caller.Resolver{AllowedOrigins: []string{"loopback"}}
	for origin, want := range map[string]bool{
		"http://localhost:5174": true, "https://127.0.0.1": true, "http://[::1]:3000": true,
		"http://localhost.example": false, "http://localhost:1@a.example": false, "null": false,
	} {
		if c.Allowed(origin) != want {
			t.Errorf("%s: want %v", origin, want)
		}
	}
}
