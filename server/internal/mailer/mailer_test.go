package mailer_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log"
	"mime"
	"net"
	"net/http"
	"net/mail"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/internal/mailer"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var smtpLogin = url.UserPassword("app", "p@ss/word")

type receivedMail struct {
	from, to, body  string
	header          mail.Header
	hello           string
	encrypted, utf8 bool
}

// smtpServer is an SMTP server on loopback that requires smtpLogin.
type smtpServer struct {
	url      *url.URL
	received chan receivedMail
	busy     atomic.Int32 // number of mails to refuse temporarily
}

func startSMTP(t *testing.T, scheme string, config *tls.Config, changes ...func(*smtp.Server)) *smtpServer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &smtpServer{url: &url.URL{Scheme: scheme, Host: listener.Addr().String(), User: smtpLogin}, received: make(chan receivedMail, 10)}
	server := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		_, encrypted := c.TLSConnectionState()
		return &session{server: s, mail: receivedMail{encrypted: encrypted, hello: c.Hostname()}}, nil
	}))
	server.AllowInsecureAuth, server.TLSConfig, server.ErrorLog = true, config, log.New(io.Discard, "", 0)
	for _, change := range changes {
		change(server)
	}
	if scheme == "smtps" {
		listener = tls.NewListener(listener, config)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		_ = errors.Join(server.Close(), listener.Close()) // Serve may not have registered the listener yet
		wg.Wait()
	})
	return s
}

func (s *smtpServer) next(t *testing.T) receivedMail {
	t.Helper()
	select {
	case m := <-s.received:
		return m
	case <-time.After(timelimit.Patience):
		t.Fatal("no mail arrived")
		return receivedMail{}
	}
}

type session struct {
	server        *smtpServer
	authenticated bool
	mail          receivedMail
}

func (*session) Reset()                   {}
func (*session) Logout() error            { return nil }
func (*session) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s *session) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		if s.authenticated = url.UserPassword(user, password).String() == smtpLogin.String(); !s.authenticated {
			return smtp.ErrAuthFailed
		}
		return nil
	}), nil
}

func (s *session) Mail(from string, o *smtp.MailOptions) error {
	s.mail.utf8 = o.UTF8
	if s.mail.from = from; !s.authenticated {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	switch s.mail.to += to; {
	case to == "unknown@example.com":
		return &smtp.SMTPError{Code: 550, Message: "no such mailbox"}
	case to == "login@example.com":
		return &smtp.SMTPError{Code: 530, Message: "authentication required"}
	case s.server.busy.Add(-1) >= 0:
		return &smtp.SMTPError{Code: 451, Message: "try again later"}
	}
	return nil
}

func (s *session) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(m.Body)
	s.mail.header, s.mail.body = m.Header, string(body)
	s.server.received <- s.mail
	return err
}

func TestSMTP_TLS(t *testing.T) {
	t.Parallel()
	authority := servertest.NewAuthority(t)
	pair := authority.Pair(t, time.Now().Add(time.Hour))
	certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}}
	send := func(s *mailer.SMTP, err error) error {
		if err != nil {
			t.Fatal(err)
		}
		return s.Send(t.Context(), "ana@example.com", "Hello", "text\n")
	}
	for _, scheme := range []string{"smtp", "smtps"} {
		server := startSMTP(t, scheme, config)
		if err := send(mailer.NewRemote(server.url, authority.Roots)); err != nil || !server.next(t).encrypted {
			t.Errorf("%s: %v", scheme, err)
		}
		if send(mailer.NewRemote(server.url, servertest.NewAuthority(t).Roots)) == nil {
			t.Errorf("%s accepts an untrusted certificate", scheme)
		}
	}
	plain := startSMTP(t, "smtp", nil)
	if err := send(mailer.NewRemote(plain.url, nil)); err == nil || !strings.Contains(err.Error(), "STARTTLS") {
		t.Errorf("a remote server without TLS: %v", err)
	}
	for _, local := range []*smtpServer{plain, startSMTP(t, "smtp", config)} {
		if err := send(mailer.New(local.url.String(), "app@example.com")); err != nil {
			t.Errorf("a server on loopback: %v", err)
		}
	}
}

func TestSMTP_Failures(t *testing.T) {
	t.Parallel()
	server := startSMTP(t, "smtp", nil)
	s, err := mailer.New(server.url.String(), "app@example.com")
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{"unknown@example.com", "ana@example.com\r\nBcc: eve@example.com"} {
		if err := s.Send(t.Context(), to, "Hello", "text"); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%q: %v", to, err)
		}
	}
	if err := s.Send(t.Context(), "login@example.com", "Hello", "text"); err == nil || fault.Is(err, fault.InvalidParameter) {
		t.Errorf("a missing login: %v", err)
	}
	server.busy.Store(1)
	if err := s.Send(t.Context(), "ana@example.com", "Hello", "text"); err == nil || fault.Is(err, fault.InvalidParameter) {
		t.Errorf("a temporary refusal: %v", err)
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if s, err = mailer.New("smtp://"+silent.Addr().String(), "app@example.com"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Send(ctx, "ana@example.com", "Hello", "text"); !errors.Is(err, net.ErrClosed) && !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a server that never greets: %v", err)
	}
}

func FuzzNew(f *testing.F) {
	f.Add("smtp://app:secret@mail.example:587")
	f.Add("smtps://[::1]:99999")
	f.Fuzz(func(t *testing.T, address string) {
		if s, err := mailer.New(address, "app@example.com"); (s == nil) == (err == nil) {
			t.Errorf("%q: %v, %v", address, s, err)
		}
	})
}

func TestServer_MailsVerificationAndReset(t *testing.T) {
	t.Parallel()
	mails := startSMTP(t, "smtp", nil)
	s := servertest.Start(t, "KALAMDB_AUTH_SIGNUP=true", "KALAMDB_MAIL_URL="+mails.url.String(),
		"KALAMDB_MAIL_FROM=App <app@example.com>", "KALAMDB_MAIL_LINK=https://app.example/{action}?token={token}")
	post := func(status int, path string, body any) {
		t.Helper()
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		if r, answer := s.Do(t, http.MethodPost, path, strings.NewReader(string(text))); r.StatusCode != status {
			t.Fatalf("%s: %d %s", path, r.StatusCode, answer)
		}
	}
	token := func(action string) string {
		t.Helper()
		m := mails.next(t)
		match := regexp.MustCompile(`https://app.example/` + action + `\?token=([\w-]+)\r\n`).FindStringSubmatch(m.body)
		if match == nil || m.from != "app@example.com" || m.to != "ana@example.com" || m.header.Get("Message-ID") == "" {
			t.Fatalf("%+v", m)
		}
		return match[1]
	}
	mails.busy.Store(1) // the first attempt fails
	post(200, wire.PathSignup, wire.SignupRequest{User: "ana", Password: "the first password", Email: "ana@example.com"})
	post(200, wire.PathVerify, wire.VerifyRequest{Token: token("verify")})
	post(200, wire.PathReset, wire.ResetRequest{Email: "ana@example.com"})
	confirm := wire.ResetConfirmRequest{Token: token("reset"), Password: "the second password"}
	post(200, wire.PathResetConfirm, confirm)
	post(401, wire.PathResetConfirm, confirm)
	post(200, wire.PathLogin, wire.LoginRequest{User: "ana@example.com", Password: confirm.Password})
	if log := s.Log.String(); strings.Contains(log, confirm.Token) || strings.Contains(log, "p%40ss") {
		t.Error("the log contains a secret")
	}
}

func (s *smtpServer) client(t *testing.T, from string) *mailer.SMTP {
	t.Helper()
	client, err := mailer.New(s.url.String(), from)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestSMTP_HostNames(t *testing.T) {
	t.Parallel()
	server := startSMTP(t, "smtp", nil)
	for _, c := range []struct{ machine, from, hello, id string }{
		{"db.example.net", "a@example.com", "db.example.net", "example.com"},
		{"3f2a9c", "Bücher <a@bücher.example>", "xn--bcher-kva.example", "xn--bcher-kva.example"},
		{"laptop.local", "a@localhost", "[127.0.0.1]", "[127.0.0.1]"},
	} {
		s := server.client(t, c.from)
		s.SetLocalName(c.machine)
		if err := s.Send(t.Context(), "ana@example.com", "Hello", "text"); err != nil {
			t.Fatal(err)
		}
		if m := server.next(t); m.hello != c.hello || !strings.HasSuffix(m.header.Get("Message-ID"), "@"+c.id+">") {
			t.Errorf("%v: got %+v", c, m)
		}
	}
}

func TestSMTP_InternationalAddresses(t *testing.T) {
	t.Parallel()
	server := startSMTP(t, "smtp", nil, func(s *smtp.Server) { s.EnableSMTPUTF8 = true })
	for to, want := range map[string]string{
		"a@example.com": "a@example.com", "a@straße.example": "a@xn--strae-oqa.example",
		"a@STRAẞE.example": "a@xn--strae-oqa.example", "ä@Bücher.example": "ä@xn--bcher-kva.example",
	} {
		if err := server.client(t, "Bücher <a@bücher.example>").Send(t.Context(), to, "Grüße", "text"); err != nil {
			t.Fatal(err)
		}
		if m := server.next(t); m.to != want || m.header.Get("To") != "<"+want+">" ||
			m.from != "a@xn--bcher-kva.example" || m.utf8 != (to[0] != 'a') {
			t.Errorf("%s: got %+v", to, m)
		}
	}
	old := startSMTP(t, "smtp", nil).client(t, "app@example.com")
	for _, to := range []string{"ä@example.com", "a@b＠c.example"} {
		if err := old.Send(t.Context(), to, "Hello", "text"); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%s: %v", to, err)
		}
	}
}

func TestServer_MailTemplates(t *testing.T) {
	t.Parallel()
	mails, folder := startSMTP(t, "smtp", nil), t.TempDir()
	for name, text := range map[string]string{"verify.de.txt": "{link}", "code.de.txt": strings.Repeat("lang ", 500) + "{code}"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte("Subject: Grüße\n\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := servertest.Start(t, "KALAMDB_AUTH_SIGNUP=true", "KALAMDB_AUTH_EMAIL_CODES=true", "KALAMDB_MAIL_URL="+mails.url.String(),
		"KALAMDB_MAIL_FROM=app@example.com", "KALAMDB_MAIL_LINK=https://app.example/#{token}", "KALAMDB_MAIL_TEMPLATES="+folder)
	for path, body := range map[string]string{
		wire.PathSignup: `{"user": "ana", "password": "the first password", "email": "ana@example.com"}`,
		wire.PathCode:   `{"email": "ben@example.com"}`,
	} {
		mails.busy.Store(1) // the retry must keep the language
		if r, answer := s.Do(t, http.MethodPost, path, strings.NewReader(body),
			servertest.With("Accept-Language", "de-AT,en;q=0.5")); r.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", path, answer)
		}
		if subject, err := new(mime.WordDecoder).DecodeHeader(mails.next(t).header.Get("Subject")); subject != "Grüße" {
			t.Errorf("%s: got %q, %v", path, subject, err)
		}
	}
}
