package certs

import (
	"cmp"
	"context"
	"crypto/x509"
	"path/filepath"
	"time"

	"golang.org/x/crypto/acme/autocert"

	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// autocert renews a certificate on a timer of its own, discards the error of a failed attempt,
// tries again after 30 to 60 minutes, and keeps returning the old certificate even after it has
// expired. So a failure is detected by its effect, a certificate that is overdue, and its cause is
// collected from the library's requests and from its writes to the folder.

// failure is why a domain has no certificate, or no new one.
type failure struct {
	reason        string
	since, logged time.Time
}

// renewalOverdue reports whether autocert should have replaced a certificate by now. It starts
// when a third of the lifetime or 30 days are left, plus a random delay.
func renewalOverdue(leaf *x509.Certificate) bool {
	threshold := min(lifetime(leaf)/3, 30*day)
	maxDelay := min(threshold/10, time.Hour)
	return time.Until(leaf.NotAfter) < threshold-2*maxDelay
}

// checkRenewal logs a renewal that is overdue: for each failed attempt, and at least every hour.
// reason is what has gone wrong since the last check, if anything.
func (a *Auto) checkRenewal(domain string, leaf *x509.Certificate, reason string) {
	overdue := renewalOverdue(leaf)
	a.mu.Lock()
	f := a.failures[domain]
	log := overdue && (reason != "" || time.Since(f.logged) >= time.Hour)
	if f.reason = cmp.Or(reason, f.reason); log {
		f.logged = time.Now()
	}
	a.failures[domain] = f
	a.mu.Unlock()
	if log {
		a.opts.Logger.Error("failed to renew the certificate of a domain in tls.auto; the server "+
			"will retry within an hour, or when it restarts",
			"domain", domain, "until", leaf.NotAfter,
			"error", cmp.Or(f.reason, "unknown"))
	}
}

// noteMissing records why a domain has no certificate.
func (a *Auto) noteMissing(domain, reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failures[domain] = failure{reason: reason, since: cmp.Or(a.failures[domain].since, time.Now())}
}

// reportingCache is the folder of certificates. It reports the failed writes that autocert drops.
type reportingCache struct {
	autocert.Cache
	auto *Auto
}

// Put implements autocert.Cache. Unlike autocert.DirCache, it syncs the file and its folder.
func (c reportingCache) Put(_ context.Context, key string, data []byte) error {
	c.auto.saving.Lock() // a renewal may save a key while a handshake does
	err := durable.MkdirAll(c.auto.opts.Folder, 0o700)
	if err == nil {
		err = durable.WriteFile(filepath.Join(c.auto.opts.Folder, filepath.Clean("/"+key)), data)
	}
	c.auto.saving.Unlock()
	if err != nil {
		c.auto.authority.record(err.Error())
		c.auto.opts.Logger.Error("can't write to the certificate directory of tls.auto; check "+
			"its permissions and free space", "folder", c.auto.opts.Folder, "error", err)
	}
	return err
}
