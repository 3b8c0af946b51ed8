package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"
	"golang.org/x/net/idna"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Times of Auto.
const (
	renewedEvery = time.Minute // the library renews by itself; this is how soon it counts
	firstRetry   = 2 * time.Minute
	lastRetry    = time.Hour // authorities bound how often one may fail
)

// AutoOptions configure NewAuto.
type AutoOptions struct {
	Domains   []string
	Directory string // address of the authority's ACME directory
	Folder    string // keeps keys and certificates; made when the first is there
	Logger    *slog.Logger
}

// Auto gets the certificates of some domains from an authority and renews them. No client
// ever waits for that: until its certificate is there, a handshake for a domain fails. It
// is safe for concurrent use.
type Auto struct {
	opts      AutoOptions
	authority *authority
	manager   *autocert.Manager
	retry     chan struct{}
	saving    sync.Mutex // held while a file is written

	mu       sync.RWMutex
	certs    map[string]*tls.Certificate // by domain in its ASCII form
	failures map[string]failure          // likewise; since its certificate was last replaced
}

// NewAuto returns an Auto without certificates. Keep gets them. The end of ctx ends what
// it does.
func NewAuto(ctx context.Context, o AutoOptions) *Auto {
	a := &Auto{
		opts: o, authority: newAuthority(ctx), retry: make(chan struct{}, 1),
		certs: make(map[string]*tls.Certificate), failures: make(map[string]failure),
	}
	a.manager = &autocert.Manager{ // is asked for Domains only, and so needs no HostPolicy
		Prompt: autocert.AcceptTOS, Cache: reportingCache{autocert.DirCache(o.Folder), a},
		Client: &acme.Client{
			DirectoryURL: o.Directory, UserAgent: "kalamdb", RetryBackoff: a.authority.wait,
			HTTPClient: &http.Client{Transport: a.authority},
		},
	}
	return a
}

// TLS returns the certificates for crypto/tls, and answers the authority when it checks
// a domain by TLS-ALPN-01 (RFC 8737).
func (a *Auto) TLS() *tls.Config {
	return &tls.Config{GetCertificate: a.get, NextProtos: []string{acme.ALPNProto}}
}

// Challenges answers the authority when it checks a domain by HTTP-01, and gives all
// else to next. It is to be called before Keep.
func (a *Auto) Challenges(next http.Handler) http.Handler { return a.manager.HTTPHandler(next) }

func (a *Auto) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if slices.Equal(hello.SupportedProtos, []string{acme.ALPNProto}) {
		return a.manager.GetCertificate(hello)
	}
	name, err := idna.Lookup.ToASCII(strings.TrimSuffix(hello.ServerName, "."))
	if err != nil {
		return nil, err
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	if cert := a.certs[name]; cert != nil {
		return cert, nil
	}
	return nil, errors.New(
		"certs: no certificate for this server name, which is not listed in tls.auto")
}

// Retry tries again at once what has failed, but for the library's own pause of a minute.
func (a *Auto) Retry() {
	select {
	case a.retry <- struct{}{}:
	default: // it is about to
	}
}

// Keep gets the certificates and renews them until ctx ends. What it keeps in its folder
// is made when ready is closed at the earliest.
func (a *Auto) Keep(ctx context.Context, ready <-chan struct{}) {
	defer a.authority.transport.CloseIdleConnections()
	if _, err := os.Stat(a.opts.Folder); err != nil {
		select {
		case <-ctx.Done():
			return
		case <-ready:
		}
	}
	failures := 0
	for ctx.Err() == nil {
		wait := renewedEvery
		if a.getAll(ctx) {
			failures = 0
		} else {
			failures++
			wait = retry.Backoff{Min: firstRetry, Max: lastRetry}.Delay(failures)
		}
		select {
		case <-ctx.Done():
		case <-a.retry:
		case <-time.After(wait):
		}
	}
}

// getAll gets the certificates that are missing and takes over those that were renewed.
func (a *Auto) getAll(ctx context.Context) (ok bool) {
	ok = true
	renewalErrors := a.authority.reason()
	for _, domain := range a.opts.Domains {
		if ctx.Err() != nil {
			return false
		}
		name, err := idna.Lookup.ToASCII(strings.TrimSuffix(domain, "."))
		var cert *tls.Certificate
		if err == nil {
			cert, err = a.manager.GetCertificate(helloFor(name))
		}
		if err != nil {
			ok = false
			if ctx.Err() == nil {
				reason := a.authority.reason()
				a.noteMissing(name, cmp.Or(reason, err.Error()))
				a.opts.Logger.Error("failed to obtain a certificate for a domain in tls.auto; "+
					"the certificate authority must be able to reach this server at that domain, "+
					"on port 443, or on port 80 with tls.http_port", "domain", domain,
					"error", err, "authority", reason)
			}
			continue
		}
		a.mu.Lock()
		old := a.certs[name]
		a.certs[name] = cert
		replaced := old == nil || !old.Leaf.Equal(cert.Leaf)
		if replaced {
			delete(a.failures, name)
		}
		a.mu.Unlock()
		if replaced {
			a.authority.reason() // drops the errors of challenges that were tried first
			a.opts.Logger.Info("certificate", "domain", domain, "until", cert.Leaf.NotAfter)
			continue
		}
		a.checkRenewal(name, cert.Leaf, renewalErrors)
	}
	return ok
}

// helloFor asks the library for a certificate as all clients take it that speak TLS 1.2:
// it would get another one, with an RSA key, for one that says nothing of ECDSA.
func helloFor(name string) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{
		ServerName:   name,
		CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256},
	}
}
