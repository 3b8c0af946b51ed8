// Package doctor looks at a running server as an experienced operator does, and says what to do.
package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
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
func (u Urgency) String() string { return [...]string{"urgent", "soon", "hint"}[u] }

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
	Faults  contact.Faults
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

// A check returns one of these when it has nothing to go by. It is not reported as fine then.
var (
	errNotApplicable = errors.New("doctor: the check does not apply to this server")
	errNoMetrics     = errors.New("doctor: the server has no metrics")
)

// Examine runs all checks. One that can't be done is a finding, too, so the only error is that of
// ctx.
func Examine(ctx context.Context, s *Server) (*Report, error) {
	for _, a := range s.Alarms {
		if a.Code == diskhealth.AlarmStalled {
			return StalledDisk(a.Message), nil
		}
	}
	// They run at once because without a quorum each of them waits for its timeout.
	found, errs := make([][]Finding, len(checks)), make([]error, len(checks))
	var wg sync.WaitGroup
	for i, c := range checks {
		wg.Go(func() { found[i], errs[i] = c.look(ctx, s) })
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := &Report{}
	var skipped []Finding // one for each reason
	for i, c := range checks {
		for _, f := range found[i] {
			f.About = c.about
			r.Findings = append(r.Findings, f)
		}
		switch err := errs[i]; {
		case errors.Is(err, errNotApplicable):
		case err != nil:
			skipped = addSkipped(skipped, c.about, err)
		case len(found[i]) == 0:
			r.Fine = append(r.Fine, c.about)
		}
	}
	r.Findings = append(r.Findings, skipped...)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Compare(a.Urgency, b.Urgency)
	})
	return r, nil
}

// addSkipped adds a check that failed with err to the finding that has the same reason.
func addSkipped(all []Finding, about string, err error) []Finding {
	f := Finding{Urgency: Urgent, About: about,
		What: "Not checked: " + fault.From(err).Message + ".",
		Do:   "Look at the server's log, then run kalam doctor again."}
	switch {
	case errors.Is(err, errNoMetrics):
		f.Urgency, f.What = Hint, "Not checked, because /metrics is not available."
		f.Do = "Set metrics.enabled to true."
	case fault.Is(err, fault.PermissionDenied):
		f.Urgency, f.What = Hint, "Not checked, because your role doesn't have access."
		f.Do = "Log in as a dba for a full report."
	case fault.Is(err, fault.NoQuorum):
		f.What = "Not checked, because this node can't reach a shard's leader."
		f.Do = "Check the nodes and the network between them, then run kalam doctor again."
	}
	at := slices.IndexFunc(all, func(other Finding) bool { return other.What == f.What })
	if at < 0 {
		return append(all, f)
	}
	all[at].About += ", " + about
	return all
}
