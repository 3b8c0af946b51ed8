package harness

import (
	"net"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// chooseRelay chooses Env.Relay. It is on loopback, because the servers require TLS elsewhere.
func (e *Env) chooseRelay() error {
	if e.network != nil {
		return nil
	}
	port, err := blackbox.FreePort()
	e.Relay = net.JoinHostPort(e.Host(), strconv.Itoa(port))
	e.settings = append([]string{"KALAMDB_MAIL_URL=smtp://" + e.Relay,
		"KALAMDB_MAIL_FROM=no-reply@example.com", "KALAMDB_MAIL_LINK=https://example.com/#{token}",
	}, e.settings...)
	if slices.Contains(e.settings, "KALAMDB_AUTH_GUESTS=true") { // codes can't be set without a relay
		e.settings = append(e.settings, "KALAMDB_AUTH_EMAIL_CODES=true")
	}
	return err
}
