// Package doctor checks a running server and recommends fixes. These are the checks of
// kalam doctor, which the server also runs for GET /v1/api/doctor.
package doctor

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/doctor"
)

// Urgency is how soon something has to be done.
type Urgency int

// Urgencies, the most urgent first.
const (
	Urgent Urgency = iota // something fails, or will within days
	Soon                  // what happens next may do damage
	Hint                  // it could be better
)

// String returns the word for u.
func (u Urgency) String() string { return doctor.Urgency(u).String() }

// Finding is something that an operator should know.
type Finding struct {
	Urgency Urgency
	About   string // a word or two, as in Report.Fine
	What    string // a sentence
	Do      string // likewise, with a page of the manual
	SQL     string // the statement that Do refers to, "" for none
}

// Server is what is looked at.
type Server struct {
	// Query returns the rows of a SELECT as text, NULL as "". It is called concurrently.
	Query func(ctx context.Context, sql string) ([][]string, error)
	// Metrics has what GET /metrics tells, the series of one name summed up; nil where it is off.
	Metrics map[string]float64
	Alarms  []wire.Alarm
	// Certificate is what it shows to its clients, nil for one that speaks http.
	Certificate *x509.Certificate
	Clock       time.Duration // how far its clock is ahead of ours
	Now         time.Time
}

// Report is what was found.
type Report struct {
	Findings []Finding // the most urgent first
	Fine     []string  // what was checked, and is in order
}

// Examine runs all checks. A check that can't be done is reported as a finding, so the only error
// is that of ctx.
func Examine(ctx context.Context, s *Server) (*Report, error) {
	r, err := doctor.Examine(ctx, &doctor.Server{Query: s.Query, Metrics: s.Metrics,
		Alarms: s.Alarms, Certificate: s.Certificate, Clock: s.Clock, Now: s.Now})
	if err != nil {
		return nil, err
	}
	return &Report{Findings: convert(r.Findings), Fine: r.Fine}, nil
}

// Expiry returns a finding if a certificate has expired or soon will. It needs no login, which an
// expired certificate prevents.
func Expiry(c *x509.Certificate, now time.Time) []Finding { return convert(doctor.Expiry(c, now)) }

func convert(found []doctor.Finding) (list []Finding) {
	for _, f := range found {
		list = append(list, Finding{Urgency(f.Urgency), f.About, f.What, f.Do, f.SQL})
	}
	return list
}
