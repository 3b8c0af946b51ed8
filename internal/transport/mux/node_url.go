package mux

import (
	"net/url"
	"strings"
)

// This file parses the URLs that nodes advertise to clients. The server and the Go client share it,
// so that they agree on which URLs are equal.

// MaxNodeURLLength is the length of the longest URL, in bytes.
const MaxNodeURLLength = 256

// ParseNodeURL returns a URL in its normal form: with a lower-case host, and without the scheme's
// default port or a trailing slash. It returns false unless text is an http or https URL in
// printable ASCII, without credentials, a query or a fragment.
func ParseNodeURL(text string) (*url.URL, bool) {
	if len(text) > MaxNodeURLLength || strings.ContainsFunc(text, func(r rune) bool {
		return r <= ' ' || r > '~' || r == '?' || r == '#'
	}) {
		return nil, false
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Hostname() == "" || u.User != nil || defaultPorts[u.Scheme] == "" {
		return nil, false
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), defaultPorts[u.Scheme])
	return u, true
}

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}
