// Package mailer sends plain-text mail through an SMTP server. It does not queue or retry, and has
// no goroutine that outlives a call.
package mailer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
)

// SMTP is a mail server. It is safe for concurrent use; each message gets its own connection.
type SMTP struct {
	from, host  string
	port        int
	localName   string        // of this machine; may be empty
	login       *url.Userinfo // nil for none
	implicitTLS bool
	startTLS    mail.TLSPolicy
	tls         *tls.Config
}

// New parses a URL of the form smtp://[user:password@]host[:port], or smtps:// for a port that
// speaks TLS from the start. smtp:// requires STARTTLS, except on loopback. Errors don't repeat the
// URL, which may contain a password.
func New(address, from string) (*SMTP, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "smtp" && u.Scheme != "smtps" || u.Hostname() == "" ||
		u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("use the form smtp://user:password@host:587 or smtps://host:465, " +
			"and percent-encode special characters in the user and password")
	}
	s := &SMTP{
		from: from, host: u.Hostname(), login: u.User, implicitTLS: u.Scheme == "smtps",
		startTLS: mail.TLSMandatory,
		tls:      &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS12},
	}
	s.localName, _ = os.Hostname() // publicName has fallbacks
	port := "587"
	switch {
	case s.implicitTLS:
		port, s.startTLS = "465", mail.NoTLS
	case isLoopback(s.host):
		// Plain text is allowed here, so a local relay's self-signed certificate is too.
		s.startTLS, s.tls.InsecureSkipVerify = mail.TLSOpportunistic, true
	}
	if s.port, err = strconv.Atoi(cmp.Or(u.Port(), port)); err != nil || s.port < 1 || s.port > 65535 {
		return nil, errors.New("the port must be between 1 and 65535")
	}
	return s, nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// CheckSender validates a sender, such as "App <no-reply@example.com>".
func CheckSender(from string) error {
	if _, err := parseAddress(from); err != nil || strings.ContainsAny(from, "\r\n") {
		return fmt.Errorf("%.100q is not a valid sender; use a form such as "+
			"App <no-reply@example.com>", from)
	}
	return nil
}

// authenticationRequired is an SMTP reply (RFC 4954) that the operator can fix in the settings, so
// the message is worth another attempt.
const authenticationRequired = 530

// Send delivers one message. If the server refuses it permanently, the error has the code
// INVALID_PARAMETER.
func (s *SMTP) Send(ctx context.Context, to, subject, body string) error {
	sender, senderErr := parseAddress(s.from)
	recipient, err := parseAddress(to)
	if err := errors.Join(senderErr, err); err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "invalid address: %v", err)
	}
	// The library only observes a context while it dials, and leaves some failed connections open.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := s.dial(ctx)
	if err != nil {
		return err
	}
	client, err := s.newClient(conn, publicName(conn.LocalAddr(), s.localName, domainOf(sender)))
	if err != nil {
		return err
	}
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", client.ServerAddr(), err)
	}
	// The outcome is known before QUIT, and reporting its failure would send the message twice.
	defer func() { _ = client.CloseWithSMTPClient(session) }()

	// A message that is marked SMTPUTF8 may bounce at a later server without that extension.
	needsUTF8 := !isASCII(sender.Address + recipient.Address)
	if ok, _ := session.Extension("SMTPUTF8"); needsUTF8 && !ok {
		return fault.New(fault.InvalidParameter, "an address has non-ASCII characters before the @; "+
			"set mail.url to a server that supports SMTPUTF8")
	}
	session.SkipSMTPUTF8(!needsUTF8)
	encoding := mail.EncodingQP
	if ok, _ := session.Extension("8BITMIME"); ok && !hasLongLine(body) {
		encoding = mail.NoEncoding // keeps links on one line
	}
	m := mail.NewMsg(mail.WithEncoding(encoding), mail.WithNoDefaultUserAgent())
	m.FromMailAddress(sender)
	m.ToMailAddress(recipient)
	m.SetMessageIDWithValue(
		rand.Text() + "@" + publicName(conn.LocalAddr(), domainOf(sender), s.localName))
	m.Subject(subject)
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetBodyString(mail.TypeTextPlain, body)
	err = client.SendWithSMTPClient(session, m)
	if refusal, ok := errors.AsType[*mail.SendError](err); ok && refusal.ErrorCode() >= 500 &&
		refusal.ErrorCode() != authenticationRequired {
		return fault.Wrap(fault.InvalidParameter, err, "the mail server refused the message")
	}
	return err
}

func hasLongLine(body string) bool {
	const maxLineBytes = 998 // RFC 5322, section 2.1.1
	for line := range strings.Lines(body) {
		if len(line) > maxLineBytes {
			return true
		}
	}
	return false
}

// dial returns a connection that is closed when ctx ends.
func (s *SMTP) dial(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{Timeout: mail.DefaultTimeout}
	address := net.JoinHostPort(s.host, strconv.Itoa(s.port))
	conn, err := drill.Guard(&dialer)(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // it may be closed already
	if s.implicitTLS {
		return tls.Client(conn, s.tls), nil
	}
	return conn, nil
}

func (s *SMTP) newClient(conn net.Conn, helloName string) (*mail.Client, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	options := []mail.Option{
		mail.WithPort(s.port), mail.WithTLSPolicy(s.startTLS), mail.WithTLSConfig(s.tls),
		mail.WithDialContextFunc(dial), mail.WithoutNoop(), mail.WithoutRset(), mail.WithHELO(helloName),
	}
	if s.login != nil {
		password, _ := s.login.Password()
		options = append(options, mail.WithUsername(s.login.Username()), mail.WithPassword(password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin))
	}
	return mail.NewClient(s.host, options...)
}
