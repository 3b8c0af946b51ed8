// Package outbound guards the HTTP calls that the server makes for flows and models: it decides
// which hosts and addresses they may reach, and removes secrets from the responses. Its only
// goroutines are those of open connections, which [Transport.Close] ends.
package outbound

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/internal/transport/rawsocket"
)

// maxHeaderBytes limits the headers of a response.
const maxHeaderBytes = 1 << 20

// Hosts lists the hosts that may be called, such as "api.example.com" or "*.example.com".
type Hosts []string

// Allows reports whether a host may be called. named reports that it is listed without a wildcard,
// so it may have a private address.
func (hosts Hosts) Allows(u *url.URL) (ok, named bool) {
	host := strings.ToLower(u.Host)
	for _, h := range hosts {
		h = strings.ToLower(h)
		if h == host {
			return true, true
		}
		if suffix, wildcard := strings.CutPrefix(h, "*"); wildcard && inDomain(host, suffix) {
			ok = true
		}
	}
	return ok, false
}

// inDomain reports whether a host matches "*" followed by suffix. The wildcard stands for whole
// labels, so "*example.com" matches example.com and api.example.com, but not badexample.com.
func inDomain(host, suffix string) bool {
	if suffix == "" || suffix[0] == '.' || suffix[0] == ':' {
		return strings.HasSuffix(host, suffix)
	}
	return host == suffix || strings.HasSuffix(host, "."+suffix)
}

var nat64 = netip.MustParsePrefix("64:ff9b::/96") // RFC 6052; the last 32 bits are an IPv4 address

// privateRanges are the ranges that are not public, or that can lead to private IPv4 addresses,
// apart from those that netip knows.
var privateRanges = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),     // this network
	netip.MustParsePrefix("100.64.0.0/10"), // inside carriers and clouds
	netip.MustParsePrefix("192.0.0.0/24"),  // protocol assignments
	netip.MustParsePrefix("198.18.0.0/15"), // benchmarks, and some VPNs
	netip.MustParsePrefix("240.0.0.0/4"),   // reserved
	nat64,
	netip.MustParsePrefix("64:ff9b:1::/48"), // local NAT64
	netip.MustParsePrefix("::/96"),          // IPv4-compatible
	netip.MustParsePrefix("2001::/32"),      // Teredo
	netip.MustParsePrefix("2002::/16"),      // 6to4
	netip.MustParsePrefix("fec0::/10"),      // site-local
}

// Reachable reports whether calls may connect to an address. named is the result of Hosts.Allows.
func Reachable(ip netip.Addr, named bool) bool {
	ip = ip.Unmap().WithZone("")
	if ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified() {
		return false
	}
	if b := ip.As16(); nat64.Contains(ip) && !Reachable(netip.AddrFrom4([4]byte(b[12:])), true) {
		return false
	}
	return named || !ip.IsPrivate() && !ip.IsLoopback() &&
		!slices.ContainsFunc(privateRanges, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Transport keeps connections open between calls. Addresses are checked when a connection is made,
// so hosts that may be private have their own pool. The caller checks the host with Hosts.Allows.
type Transport struct {
	hosts           Hosts
	named, wildcard *http.Transport
}

// NewTransport returns a Transport without connections.
func NewTransport(hosts Hosts) *Transport {
	return &Transport{hosts: hosts, named: newPool(true), wildcard: newPool(false)}
}

func newPool(named bool) *http.Transport {
	dialer := &net.Dialer{Timeout: time.Minute, Control: func(_, to string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(to)
		if err == nil && !Reachable(at.Addr(), named) {
			err = fault.New(fault.PermissionDenied, "the server may not call the non-public "+
				"address %s; for a private or loopback address, list the host in flows.hosts "+
				"without a wildcard", at.Addr().Unmap())
		}
		return err
	}}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := drill.Guard(dialer)(ctx, network, address)
		return rawsocket.Wrap(c), err
	}
	return &http.Transport{DialContext: dial, TLSHandshakeTimeout: time.Minute,
		MaxIdleConns: 256, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute,
		MaxResponseHeaderBytes: maxHeaderBytes, ForceAttemptHTTP2: true,
		// Without pings, all calls would keep using a dead HTTP/2 connection.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second}}
}

// RoundTrip implements http.RoundTripper.
func (c *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, named := c.hosts.Allows(r.URL); named {
		return c.named.RoundTrip(r)
	}
	return c.wildcard.RoundTrip(r)
}

// Close closes the idle connections.
func (c *Transport) Close() {
	c.named.CloseIdleConnections()
	c.wildcard.CloseIdleConnections()
}
