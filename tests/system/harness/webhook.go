package harness

import (
	"net"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/blackbox"
)

// allowWebhook chooses Env.Webhook. The servers must know the address when they start.
func (e *Env) allowWebhook() error {
	port, err := blackbox.FreePort()
	e.Webhook = net.JoinHostPort(e.Host(), strconv.Itoa(port))
	e.settings = append([]string{"KALAMDB_FLOWS_HOSTS=" + e.Webhook}, e.settings...)
	return err
}
