package timeguard

import (
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Lead is a period in which commit times were ahead of the trusted time.
type Lead struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"` // zero while it lasts
	// Resumes, if not zero, is the first commit time after From. Nothing has a time between them.
	Resumes time.Time     `json:"resumes,omitzero"`
	Ahead   time.Duration `json:"ahead"` // at most
}

// Leads is a list of such periods. Backups store it.
type Leads []Lead

// Leads returns the periods that this node knows. The caller must not modify the list.
func (g *Guard) Leads() Leads {
	if g == nil {
		return nil
	}
	return g.current.Load().Leads
}

// clientOffset is how far a client's idea of the present may be ahead.
const clientOffset = 5 * time.Second

// Check examines a moment that a user has asked for, as in AS OF. In a lead, a time that was read
// from a clock selects a state that is too old, and one that was read from _updated the right one.
// Check fails if the moment can only be of the first kind, and warns if it can be of both.
func (list Leads) Check(moment, now time.Time) (warning string, err error) {
	if moment.After(now.Add(clientOffset)) {
		return "", nil
	}
	const layout = "2006-01-02T15:04:05.000Z"
	for _, l := range list {
		if !moment.After(l.From) || !l.To.IsZero() && moment.After(l.To) {
			continue
		}
		cause := fmt.Sprintf("at %s, commit times were up to %s ahead, because the server's clock "+
			"had been wrong", moment.UTC().Format(layout), formatDuration(l.Ahead))
		if moment.Before(l.Resumes.Add(-time.Second)) {
			return "", fault.New(fault.ValueOutOfRange, "%s; use the _updated of a row that was "+
				"written at that moment, or a time up to %s", cause, l.From.UTC().Format(layout))
		}
		warning = cause + "; unless this time is the _updated of a row, the result is older than " +
			"you asked for"
	}
	return warning, nil
}
