package dev

import (
	"net"
	"net/netip"
	"strconv"
)

// ownAddress returns the first entry of server.dev_hosts that is an address of this machine and
// needs more than the default listener, or "" if there is none. The address of another machine, as
// in a colleague's kalamdb.toml, must not open the database to the network.
func ownAddress(hosts []string) string {
	for _, host := range hosts {
		addr, err := netip.ParseAddr(host)
		if err != nil || addr.IsUnspecified() || addr.IsMulticast() ||
			host == "127.0.0.1" || host == "::1" {
			continue
		}
		if l, err := net.Listen("tcp", net.JoinHostPort(host, "0")); err == nil && l.Close() == nil {
			return host
		}
	}
	return ""
}

// pageURL returns the database's address for pages, which may be open on another device.
func (d *database) pageURL() string {
	if d.lanAddress == "" {
		return d.url()
	}
	return "http://" + net.JoinHostPort(d.lanAddress, strconv.Itoa(d.port))
}
