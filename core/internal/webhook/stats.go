package webhook

import (
	"context"
	"strings"
	"time"
)

// The outcomes of a request.
const (
	Handled   = "handled"   // the procedure has run, and the event is recorded
	Duplicate = "duplicate" // the event was already recorded
	Ping      = "ping"      // GitHub's test of the address, which runs nothing
	Refused   = "refused"   // the request is invalid, as with a wrong signature
	Failed    = "failed"    // the procedure or the database has failed
)

// Counts has the number of requests with each outcome but Ping.
type Counts struct{ Handled, Duplicates, Refused, Failed int64 }

func (c *Counts) add(other Counts) {
	c.Handled += other.Handled
	c.Duplicates += other.Duplicates
	c.Refused += other.Refused
	c.Failed += other.Failed
}

var countsOfOne = map[string]Counts{
	Handled: {Handled: 1}, Duplicate: {Duplicates: 1}, Refused: {Refused: 1},
	Failed: {Failed: 1},
}

// Incident is the cause of a refusal or failure. The zero value stands for none.
type Incident struct {
	At    time.Time
	Cause string
}

func (i *Incident) keepLater(other Incident) {
	if !other.At.Before(i.At) {
		*i = other
	}
}

// Stats describe the requests to a webhook since it was created or replaced. They are kept in
// memory only, so that strangers cause no writes. Refusals and failures are apart, so that they
// can't hide a failure either.
type Stats struct {
	Name    string
	Created time.Time // of the definition
	Counts
	LastRefusal, LastFailure Incident
}

type trackedStats struct {
	Stats
	refusalLogged, failureLogged time.Time
}

// logInterval is the least time between two log lines for one webhook and outcome.
const logInterval = 10 * time.Second

// count records the outcome of a request. d is empty if no webhook was found.
func (r *Receiver) count(d *Definition, outcome, cause string) {
	if r.updateStats(d, outcome, Incident{r.deps.Now(), cause}) {
		if outcome == Failed { // a RAISE may quote the event, so only the code is logged by default
			r.deps.Logger.Debug("the cause of a failed delivery", "webhook", d.Name, "error", cause)
			cause, _, _ = strings.Cut(cause, ": ")
		}
		r.deps.Logger.Warn("a webhook delivery was not handled; see SHOW WEBHOOKS",
			"webhook", d.Name, "outcome", outcome, "error", cause)
	}
}

func (r *Receiver) updateStats(d *Definition, outcome string, now Incident) (shouldLog bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.add(countsOfOne[outcome])
	if d.Name == "" {
		return false
	}
	s := r.stats[d.Name]
	if s == nil || !s.Created.Equal(d.Created) {
		s = &trackedStats{Stats: Stats{Name: d.Name, Created: d.Created}}
		r.stats[d.Name] = s
	}
	s.add(countsOfOne[outcome])
	var logged *time.Time
	switch outcome {
	case Refused:
		s.LastRefusal, logged = now, &s.refusalLogged
	case Failed:
		s.LastFailure, logged = now, &s.failureLogged
	default:
		return false
	}
	if shouldLog = now.At.Sub(*logged).Abs() >= logInterval; shouldLog {
		*logged = now.At
	}
	return shouldLog
}

// Totals returns the outcomes of all requests to this node, including those to no webhook.
func (r *Receiver) Totals() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.totals
}

func (r *Receiver) localStats(struct{}) (list []Stats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.stats {
		list = append(list, s.Stats)
	}
	return list
}

// Stats returns the statistics for each of the definitions, over the nodes that respond.
func (r *Receiver) Stats(ctx context.Context, of []Definition) []Stats {
	byName := make(map[string][]Stats)
	for _, s := range r.poll.All(ctx, struct{}{}) {
		byName[s.Name] = append(byName[s.Name], s)
	}
	sums := make([]Stats, len(of))
	for i, d := range of {
		for _, s := range byName[d.Name] {
			if s.Created.Equal(d.Created) {
				sums[i].add(s.Counts)
				sums[i].LastRefusal.keepLater(s.LastRefusal)
				sums[i].LastFailure.keepLater(s.LastFailure)
			}
		}
	}
	return sums
}
