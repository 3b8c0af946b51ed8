package mailer

import (
	"net"
	"net/mail"
	"net/netip"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

// parseAddress returns an address with its domain in ASCII, which every mail server accepts.
func parseAddress(text string) (*mail.Address, error) {
	a, err := mail.ParseAddress(text)
	if err != nil || isASCII(domainOf(a)) {
		return a, err
	}
	// Before Unicode 15.1, IDNA mapped the capital ẞ to ss, which is another domain.
	domain, err := idna.Lookup.ToASCII(strings.ReplaceAll(domainOf(a), "ẞ", "ß"))
	if err != nil {
		return nil, err
	}
	a.Address = strings.TrimSuffix(a.Address, domainOf(a)) + domain
	return a, nil
}

func domainOf(a *mail.Address) string { return a.Address[strings.LastIndexByte(a.Address, '@')+1:] }

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII })
}

var (
	fullName    = regexp.MustCompile(`^([a-zA-Z0-9-]+\.)+[a-zA-Z][a-zA-Z0-9-]+$`)
	privateName = regexp.MustCompile(`(?i)\.(local|localdomain|localhost|internal|lan)$`)
)

// publicName returns the first name that is a full public host name, or else the local address as
// a literal (RFC 5321, section 4.1.4). Mail servers may refuse a short name, such as a container's.
func publicName(local net.Addr, names ...string) string {
	for _, name := range names {
		if fullName.MatchString(name) && !privateName.MatchString(name) {
			return name
		}
	}
	address, _ := netip.ParseAddrPort(local.String()) // of a TCP connection
	if ip := address.Addr(); ip.Is6() {
		return "[IPv6:" + ip.WithZone("").String() + "]"
	}
	return "[" + address.Addr().String() + "]"
}
