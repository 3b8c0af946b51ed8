package metrics

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/histogram"
)

// Clients are the current numbers of the server's connections and requests.
type Clients struct {
	Connections, ConnectionsLimit, WebSockets, Requests int
}

// Figures returns the numbers with their names, units and descriptions.
func (c Clients) Figures() []engine.Figure {
	now := func(name string, n int, unit, help string) engine.Figure {
		return engine.Figure{Name: name, Value: int64(n), Unit: unit, Help: help}
	}
	return []engine.Figure{
		now("connections", c.Connections, "connections",
			"Client connections currently open, including WebSockets."),
		now("connections_limit", c.ConnectionsLimit, "connections",
			"Maximum number of client connections that can be open at once."),
		now("websockets", c.WebSockets, "connections",
			"WebSocket connections currently open."),
		now("requests_in_flight", c.Requests, "requests",
			"HTTP requests currently being served."),
	}
}

// MySQL has the counters of the port for MySQL clients.
type MySQL struct {
	Connections       int
	Refused, Commands int64
}

// Figures returns the counters with their names, units and descriptions.
func (m MySQL) Figures() []engine.Figure {
	return []engine.Figure{
		{Name: "mysql_connections", Value: int64(m.Connections), Unit: "connections",
			Help: "MySQL connections currently open."},
		{Name: "mysql_connections_refused", Value: m.Refused, Unit: "connections", Counter: true,
			Help: "MySQL connections that were refused or closed because of a connection limit."},
		{Name: "mysql_commands", Value: m.Commands, Unit: "commands", Counter: true,
			Help: "Commands received from MySQL clients, such as queries and pings."},
	}
}

// Certificate returns the metrics of the TLS certificate of a domain, valid between two times.
func Certificate(domain string, from, until time.Time) []engine.Figure {
	label := engine.Label{Name: "domain", Value: domain}
	return []engine.Figure{
		{Name: "certificate_expiry_timestamp_seconds", Value: until.Unix(), Unit: "seconds",
			Label: label, Help: "When the TLS certificate expires, in seconds since 1970."},
		{Name: "certificate_lifetime_seconds", Value: until.Unix() - from.Unix(), Unit: "seconds",
			Label: label, Help: "Length of the TLS certificate's whole period of validity."},
	}
}

// RequestDuration returns the histogram of the HTTP requests with one route and status.
func RequestDuration(route string, status int, c histogram.Counts) engine.Spread {
	return engine.Spread{
		Name: "http_request_duration", Counts: c,
		Help: "How long the server took to answer HTTP requests, by route and status code.",
		Labels: []engine.Label{
			{Name: "route", Value: route}, {Name: "status", Value: strconv.Itoa(status)},
		},
	}
}
