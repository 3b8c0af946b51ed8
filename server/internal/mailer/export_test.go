package mailer

import (
	"crypto/x509"
	"net/url"
)

// NewRemote returns the settings of New for a host on the network, but connects to a local port.
func NewRemote(address *url.URL, roots *x509.CertPool) (*SMTP, error) {
	remote := *address
	remote.Host = "mail.example:" + address.Port()
	s, err := New(remote.String(), "app@example.com")
	if err == nil {
		s.host, s.tls.ServerName, s.tls.RootCAs = address.Hostname(), address.Hostname(), roots
	}
	return s, err
}

// SetLocalName replaces the machine's host name.
func (s *SMTP) SetLocalName(name string) { s.localName = name }
