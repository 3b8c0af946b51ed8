package caller

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Headers in which proxies tell whom they pass on. See RFC 7239 for the standard one; the
// others are usual.
const (
	headerFor       = "X-Forwarded-For"
	headerForwarded = "Forwarded"
)

// passedOn are the headers that only proxies send.
var passedOn = []string{
	headerFor, headerForwarded, "X-Real-Ip", "X-Forwarded-Host", "X-Forwarded-Proto", "Via",
}

// ThroughProxy reports whether a proxy says that it has passed r on.
func ThroughProxy(r *http.Request) bool {
	return slices.ContainsFunc(passedOn, func(name string) bool {
		return len(r.Header.Values(name)) > 0
	})
}

// Client returns the address and port that r comes from, or the address alone of who is
// behind trusted proxies: read from the right, the first that is no such proxy. What stands
// further left anybody may have written.
func (c *Resolver) Client(r *http.Request) string {
	if len(c.Proxies) == 0 {
		return r.RemoteAddr
	}
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !c.trusts(peer.Addr()) {
		return r.RemoteAddr
	}
	hops := addresses(r.Header)
	client := r.RemoteAddr
	for _, hop := range slices.Backward(hops) {
		addr, ok := parseHop(hop)
		if !ok {
			break // a proxy that hides whom it serves stands for them
		}
		client = addr.WithZone("").String() // a zone may be any text
		if !c.trusts(addr) {
			break
		}
	}
	return client
}

func (c *Resolver) trusts(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(c.Proxies, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// addresses returns whom a request has passed, the client first. A proxy writes one of the
// headers and may let through the other as the client sent it, so where both are there
// they must agree.
func addresses(h http.Header) []string {
	var usual, standard []string
	for hop := range strings.SplitSeq(strings.Join(h.Values(headerFor), ","), ",") {
		if hop = strings.TrimSpace(hop); hop != "" {
			usual = append(usual, hop)
		}
	}
	for element := range strings.SplitSeq(strings.Join(h.Values(headerForwarded), ","), ",") {
		if element = strings.TrimSpace(element); element != "" {
			standard = append(standard, forwardedFor(element))
		}
	}
	switch {
	case len(standard) == 0:
		return usual
	case len(usual) == 0 || slices.EqualFunc(usual, standard, sameHop):
		return standard
	}
	return nil
}

// forwardedFor returns whom an element of Forwarded names, "" for nobody.
func forwardedFor(element string) string {
	for pair := range strings.SplitSeq(element, ";") {
		name, hop, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if ok && strings.EqualFold(name, "for") {
			return strings.Trim(hop, `"`)
		}
	}
	return ""
}

func sameHop(a, b string) bool {
	x, xOK := parseHop(a)
	y, yOK := parseHop(b)
	return xOK && yOK && x == y
}

// parseHop reads an address with or without a port, and one of IPv6 in brackets.
func parseHop(text string) (netip.Addr, bool) {
	if with, err := netip.ParseAddrPort(text); err == nil {
		return with.Addr().Unmap(), true
	}
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	return addr.Unmap(), err == nil
}

// ParseProxies reads addresses and networks such as 10.0.0.0/8.
func ParseProxies(list []string) ([]netip.Prefix, error) {
	proxies := make([]netip.Prefix, len(list))
	for i, text := range list {
		if addr, err := netip.ParseAddr(text); err == nil {
			addr = addr.Unmap()
			proxies[i] = netip.PrefixFrom(addr, addr.BitLen())
			continue
		}
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, err
		}
		proxies[i] = p.Masked()
	}
	return proxies, nil
}
