package livemerge

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
	"github.com/kalamdb/kalamdb-go/live"
)

const (
	// While the user has too many groups, the selection is repeated so that a group
	// with new messages can enter. The pause is at least minChoicePause, and
	// choicePauseFactor times as long as selecting took, which bounds the CPU cost.
	minChoicePause    = time.Second
	choicePauseFactor = 20

	trustTimeout = 5 * time.Second // bounds the lookup of whether groups are trusted
)

// selection is the set of groups that a query subscribes to.
type selection struct {
	joined map[ident.GroupID]time.Time // the groups, with the user's join times
	// pause is the time until the next selection, or 0 if the user is within the limit.
	pause time.Duration
}

// selectGroups returns the groups to subscribe to, and updates q.omitted.
func (q *Query) selectGroups(ctx context.Context) (selection, error) {
	began := time.Now()
	all, err := q.env.Joined(q.user)
	if err != nil {
		return selection{}, err
	}
	q.mu.Lock()
	maps.DeleteFunc(q.failedGroups, func(id ident.GroupID, since time.Time) bool {
		return !all[id].Equal(since) // the failed membership has ended
	})
	for id := range q.failedGroups {
		delete(all, id)
	}
	omitted := len(q.failedGroups)
	q.mu.Unlock()
	s := selection{joined: all}
	if len(all) > q.env.MaxGroups {
		groups, err := q.inspect(ctx, all)
		if err != nil {
			return selection{}, err
		}
		s.joined = make(map[ident.GroupID]time.Time, q.env.MaxGroups)
		for _, id := range inbox.Choose(groups, q.env.MaxGroups) {
			s.joined[id] = all[id]
		}
		omitted += len(groups) - len(s.joined)
		s.pause = max(minChoicePause, choicePauseFactor*time.Since(began))
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.omitted = omitted
	return s, nil
}

// inspect returns the data for ranking groups. Without Env.Inbox, that is only the
// join times.
func (q *Query) inspect(ctx context.Context, joined map[ident.GroupID]time.Time) (
	groups []inbox.Group, err error,
) {
	if in := q.env.Inbox; in != nil {
		return in.Inspect(ctx, q.user, q.anchor.Info().Table, joined)
	}
	for id, since := range joined {
		groups = append(groups, inbox.Group{ID: id, Joined: since, Inviter: id.Owner()})
	}
	return groups, nil
}

// closeOmitted closes the parts that are not in s. The subscriber sees a Leave.
func (q *Query) closeOmitted(s selection) {
	if s.pause == 0 {
		return // the part of a group that was left ends by itself
	}
	var omitted []*part
	q.mu.Lock()
	for id, p := range q.parts {
		if _, ok := s.joined[id]; !ok {
			omitted = append(omitted, p)
		}
	}
	q.mu.Unlock()
	for _, p := range omitted {
		p.source.Close(live.Unsubscribed)
	}
}

// trustedAmongNew returns the trusted groups among those of s that have no part yet. If the lookup
// fails, none is trusted for now: omitFailed asks again before it omits one.
func (q *Query) trustedAmongNew(s selection) map[ident.GroupID]bool {
	unopened := maps.Clone(s.joined)
	q.mu.Lock()
	for id := range q.parts {
		delete(unopened, id)
	}
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(q.ctx, trustTimeout)
	defer cancel()
	groups, err := q.inspect(ctx, unopened)
	if err != nil {
		q.env.Logger.Debug("can't tell which groups of an inbox are trusted", "error", err)
	}
	trusted := make(map[ident.GroupID]bool)
	for _, group := range groups {
		trusted[group.ID] = group.Trusted
	}
	return trusted
}

// omitFailed omits a group whose rows made its part fail, such as by exceeding a
// memory limit, and reports whether the query continues. A failure in a group that
// the user trusts, or of the server itself, ends the whole query.
func (q *Query) omitFailed(p *part, end live.Ended) bool {
	code := fault.CodeOf(end.Err)
	noMemory := code == fault.SubscriptionLimit
	if end.Reason != live.Failed || code.Info().Retryable && !noMemory || code == fault.Internal ||
		code == fault.Corruption {
		return false
	}
	ctx, cancel := context.WithTimeout(q.ctx, trustTimeout)
	defer cancel()
	groups, err := q.inspect(ctx, map[ident.GroupID]time.Time{p.group: p.since})
	if err != nil {
		return false // the subscriber gets the part's error
	}
	if len(groups) == 1 && groups[0].Trusted {
		// A group that has become trusted is reopened with the user's full memory share.
		return noMemory && p.untrusted
	}
	q.omit(p.group, p.since)
	return true
}

// omit leaves a group out of later selections, for as long as this membership lasts.
func (q *Query) omit(id ident.GroupID, since time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failedGroups[id] = since
}

func (q *Query) omittedGroups() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.omitted
}

// withOmitted adds the number of omitted groups to an Ack, and a warning for
// clients that predate that field.
func (q *Query) withOmitted(ack live.Ack) live.Ack {
	q.reportedOmitted = q.omittedGroups()
	if ack.OmittedGroups = q.reportedOmitted; ack.OmittedGroups > 0 {
		ack.Warnings = append(ack.Warnings, fmt.Sprintf("this live query follows the %d groups "+
			"that were active last (live.groups) and omits %d more; leave groups that you don't "+
			"use, or subscribe to them separately", q.env.MaxGroups, ack.OmittedGroups))
	}
	return ack
}
