package app

// This test is in the package so that it needs no certificate authority.

import (
	"net"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
)

func TestBrowserAddress_BeforeTheFirstCertificate(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{config: &config.Config{}, listener: connlimit.New(l, 1)}
	defer s.listener.Close()
	s.config.TLS.Auto = []string{"app.example.test"}
	if got := s.browserAddress(443); got != "app.example.test:443" {
		t.Errorf("got %s, want the domain of tls.auto", got)
	}
}
