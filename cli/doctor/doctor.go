// Package doctor checks a running server and recommends fixes. These are the checks of
// kalam doctor, which the server also runs for GET /v1/api/doctor.
package doctor

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/doctor"
)

type (
	// Urgency is how soon something has to be done.
	Urgency = doctor.Urgency
	// Finding is a problem, with advice.
	Finding = doctor.Finding
	// Server gives access to the server to check.
	Server = doctor.Server
	// Report holds the findings, and the names of the checks that found nothing.
	Report = doctor.Report
)

// Urgencies, the most urgent first.
const (
	Urgent = doctor.Urgent // something fails, or will within days
	Soon   = doctor.Soon   // what happens next may do damage
	Hint   = doctor.Hint   // it could be better
)

// Examine runs all checks. A check that can't be done is reported as a finding, so the only error
// is that of ctx.
func Examine(ctx context.Context, s *Server) (*Report, error) { return doctor.Examine(ctx, s) }

// Expiry returns a finding if a certificate has expired or soon will. It needs no login, which an
// expired certificate prevents.
func Expiry(c *x509.Certificate, now time.Time) []Finding { return doctor.Expiry(c, now) }
