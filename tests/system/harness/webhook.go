package harness

import (
	"net"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
)

// allowWebhook chooses Env.Webhook and the addresses like it. The servers must know them when they
// start.
func (e *Env) allowWebhook() error {
	var hosts []string
	for _, address := range []*string{
		&e.Webhook, &e.PushService, &e.ModelProvider, &e.ColumnProvider, &e.ChatProvider,
	} {
		port, err := blackbox.FreePort()
		if err != nil {
			return err
		}
		*address = net.JoinHostPort(e.Host(), strconv.Itoa(port))
		hosts = append(hosts, *address)
	}
	e.settings = append([]string{"KALAMDB_FLOWS_HOSTS=" + strings.Join(hosts, ","),
		"KALAMDB_FLOWS_PUSH_HOSTS=" + e.PushService}, e.settings...)
	return e.allowPhones()
}

// allowPhones chooses Env.PhoneService.
func (e *Env) allowPhones() error {
	if e.Has(Release) || len(e.config.Workloads) == 0 {
		return nil
	}
	port, err := blackbox.FreePort()
	if err != nil {
		return err
	}
	e.PhoneService = net.JoinHostPort(e.Host(), strconv.Itoa(port))
	settings, err := new(pushtest.Phones).Settings("http://" + e.PhoneService)
	e.settings = append(settings, e.settings...)
	return err
}
