// Package devhost protects a development server from DNS rebinding, and limits what it offers to
// the local network.
//
// A web page can point its own name at 127.0.0.1, and then call the server as its own origin. The
// Host header of those requests still has the page's name, so the server refuses unknown names.
//
// The package keeps no state and starts no goroutines.
package devhost

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// Enable, as an entry of server.dev_hosts, turns the check on without --dev. kalam dev adds it.
const Enable = "loopback"

// nameOf returns a Host header in lower case, without its port and brackets.
func nameOf(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.Trim(host, "[]"))
}

// IsLoopback reports whether a Host header is localhost or a loopback address.
func IsLoopback(host string) bool {
	name := nameOf(host)
	addr, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && addr.Unmap().IsLoopback()
}

var hostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

// Validate returns an error for an entry of server.dev_hosts that no Host header can match.
func Validate(entry string) error {
	if _, err := netip.ParseAddr(entry); err != nil && !hostName.MatchString(entry) {
		return fmt.Errorf("%q is not a host name or IP address; leave out the scheme and the port, "+
			"as in 192.168.1.20", entry)
	}
	return nil
}

// sharedSpace has the addresses of private networks such as Tailscale's (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// ValidateLAN returns an error if a server that listens on host must not also listen on lanHost,
// which may be "".
func ValidateLAN(lanHost, host string) error {
	addr, err := netip.ParseAddr(lanHost)
	switch {
	case lanHost == "":
	case err != nil || !addr.IsPrivate() && !addr.IsLoopback() && !sharedSpace.Contains(addr):
		return fmt.Errorf("%q is not an address in a private network, such as 192.168.1.20", lanHost)
	case !IsLoopback(host):
		return fmt.Errorf("it needs a server on loopback, but server.host is %q; remove one", host)
	}
	return nil
}

type lanHostKey struct{}

// ServeLAN adds server.lan_host, which may be "", to each request's context, and marks the requests
// that are not local with lanpeer.Mark.
func ServeLAN(next http.Handler, lanHost string, isLocal func(*http.Request) bool) http.Handler {
	if lanHost == "" {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithValue(r.Context(), lanHostKey{}, lanHost)
		if !isLocal(r) {
			ctx = lanpeer.Mark(ctx)
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// FromLANPage reports whether a request's origin is at server.lan_host, on any port.
func FromLANPage(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	return err == nil && r.Context().Value(lanHostKey{}) == origin.Hostname()
}

// Guard passes on only the requests whose Host is loopback or one of hosts, with any port and with
// or without a final dot. Names under localhost pass too: nobody can register one (RFC 6761).
func Guard(next http.Handler, hosts []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimSuffix(nameOf(r.Host), ".")
		listed := slices.ContainsFunc(hosts, func(entry string) bool {
			return entry != Enable && strings.EqualFold(strings.TrimSuffix(entry, "."), name)
		})
		if listed || IsLoopback(r.Host) || strings.HasSuffix("."+name, ".localhost") {
			next.ServeHTTP(w, r)
			return
		}
		err := fault.New(fault.PermissionDenied, "this development server does not accept requests "+
			"for the host %.64q; use localhost, or add the host to server.dev_hosts", name)
		_ = reply.ErrorStatus(w, http.StatusForbidden, err, reply.NoTook) // the client has gone
	})
}
