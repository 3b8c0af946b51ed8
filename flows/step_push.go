package flows

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/pushclient"
	"github.com/kalamdb/kalamdb-go/internal/outbound/webpush"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A PUSH step sends to all devices of a user at once, and stores in the run which of them need no
// further attempt. It retries with the flow's retries and backoff, but between attempts the run
// waits as for WAIT, and does not keep its place in the lane as other failing steps do. Users
// choose their endpoints, so one of them could otherwise hold up all of a group's runs. For the
// same reason, a device's own failure does not stop a loop. A general one does (see
// pushclient.Result.General), since the users after it would miss the message too.
//
// Each attempt computes the user and the body again. So with PUSH TO USER SELECT, a retry stops
// once the query finds nobody. The step does not check a group's members itself, because a group's
// flow may notify outsiders, such as a member who was just removed.

const (
	defaultPushTTL = 24 * time.Hour
	// loopPushPatience is how long the retries for one user's browsers may hold up the rest of a loop.
	loopPushPatience = 15 * time.Second
)

// pushColumns are the columns of a PUSH step's result.
var pushColumns = []string{"sent", "removed", "failed"}

// deviceTag identifies a subscription within one run only, since a run may outlive the user.
func (r *run) deviceTag(id string) string {
	return strconv.FormatUint(xxhash.Sum64String(r.originalID()+id), 36)
}

// pushValues returns the select list that computes a step's user and body.
func pushValues(s *ast.FlowStep) string {
	return pushUser(s) + " AS recipient, " + s.Push.Body + " AS body"
}

// pushUser returns the expression that computes a step's user.
func pushUser(s *ast.FlowStep) string {
	if flowrun.IsPushQuery(s.Push.User) {
		return "(" + s.Push.User + ")"
	}
	return s.Push.User
}

// push makes one attempt of a PUSH step. ctx has no deadline.
func (t *stream) push(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	record, error,
) {
	var progress flowrun.PushProgress
	if r.Push != nil {
		progress = *r.Push
	}
	if t.Now().Before(progress.Next) {
		return nil, errWait{progress.Next}
	}
	id, err := t.awaitCall(ctx, r, id)
	if err != nil {
		return nil, err
	}
	user, message, err := t.newPush(ctx, r, id, step)
	if err != nil {
		return nil, err
	}
	if user == "" {
		return pushOutput(&progress), nil
	}
	left, err := t.deliver(ctx, r, user, message, &progress)
	if err != nil {
		t.setPushProgress(r, &progress)
		return nil, err
	}
	if progress.Attempts++; left.devices > 0 && !left.refused {
		if next, ok := t.nextPushAttempt(r, progress.Attempts, left, message.TTL); ok {
			progress.Next = next
			t.setPushProgress(r, &progress)
			t.countersOf(r).retries.Add(1)
			return nil, errWait{next}
		}
	}
	t.countersOf(r).pushFailed.Add(left.devices)
	if left.generalProblem != "" {
		attempts := progress.Attempts
		progress.Attempts, progress.Next = 0, time.Time{}
		t.setPushProgress(r, &progress) // RETRY FLOW skips the settled devices
		return nil, errStuck(fmt.Sprintf("a phone was not notified (attempts: %d): %s",
			attempts, left.generalProblem))
	}
	progress.Failed += left.devices
	if progress.Failed > 0 && progress.Sent == 0 && len(r.Loops) == 0 {
		t.setPushProgress(r, nil) // RETRY FLOW RUN tries all devices again
		return nil, errStuck(fmt.Sprintf("no device accepted the notification (attempts: %d): %s; "+
			"the server's log names the host", progress.Attempts, progress.Problem))
	}
	return pushOutput(&progress), nil
}

func pushOutput(p *flowrun.PushProgress) record {
	out := make(record)
	for i, n := range []int64{p.Sent, p.Removed, p.Failed} {
		out[pushColumns[i]] = flowrun.CellOf(value.NewBigInt(n))
	}
	return out
}

func (t *stream) setPushProgress(r *run, p *flowrun.PushProgress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Push, r.unchanged = p, false
}

// nextPushAttempt returns when to try the remaining devices again. ok is false to give them up.
func (t *stream) nextPushAttempt(r *run, attempts int, left unsettled, ttl time.Duration) (
	next time.Time, ok bool,
) {
	v := r.of
	if f := t.flow(t.flowID); f != nil && f.Number == r.Version {
		v = &f.Version // with what ALTER FLOW has set meanwhile
	}
	backoff := retry.Backoff{Min: max(v.Backoff, time.Millisecond), Max: mostBackoff}
	next = t.Now().Add(withJitter(max(left.retryAfter, backoff.Delay(attempts)))).UTC()
	patience := ttl
	if len(r.Loops) > 0 && left.generalProblem == "" {
		patience = min(ttl, loopPushPatience)
	}
	return next, attempts <= v.Retries && next.Sub(r.Since) <= patience
}

// newPush computes the recipient and the message. user is "" if there is nobody to notify.
func (t *stream) newPush(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	user ident.UserID, m pushclient.Message, err error,
) {
	if err := id.CheckWrite("PUSH"); err != nil {
		return "", m, err
	}
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	values, err := t.sql(ctx, r, id, "SELECT "+pushValues(step))
	if err != nil {
		return "", m, err
	}
	userKind, name, errUser := values["recipient"].Decoded()
	bodyKind, body, errBody := values["body"].Decoded()
	switch err = cmp.Or(errUser, errBody); {
	case err != nil:
	case userKind == value.Null && flowrun.IsPushQuery(step.Push.User):
	case userKind == value.Null || name == "":
		err = errStuck("the user of PUSH is NULL or empty; skip the step with WHEN, or use " +
			"PUSH TO USER SELECT without parentheses")
	case bodyKind == value.Null:
		err = errStuck("the BODY of PUSH is NULL; give it a default with COALESCE")
	case len(body) > pushclient.MaxBodyBytes:
		err = errStuck(fmt.Sprintf("the BODY of PUSH has %d bytes, over the limit of %d for a "+
			"browser and %d for a phone; shorten it with LEFT, or send an id and let the app load the "+
			"rest", len(body), pushclient.MaxBodyBytes, pushclient.MaxDataBytes))
	default:
		user, err = t.recipient(r, step, name)
	}
	return user, pushclient.Message{Body: []byte(body), TTL: cmp.Or(step.Push.TTL, defaultPushTTL),
		Urgency: step.Push.Urgency}, err
}

var selectsOwner = regexp.MustCompile(`^(?i)SELECT\W+EVENT\.owner\b`)

// recipient returns the user with a name if the run may push to them, and "" if they are gone.
func (t *stream) recipient(r *run, step *ast.FlowStep, name string) (ident.UserID, error) {
	by, err := t.authorize(r)
	if err != nil {
		return "", err
	}
	p, _, err := t.bind(r, "SELECT "+pushUser(step))
	if err != nil {
		return "", err
	}
	var ofEvent, usesOwner bool
	for _, ref := range p.References {
		ofEvent = ofEvent || ref.Of != eachRow && ref.Of != stepRow
		usesOwner = usesOwner || ref.Of == eventRow && strings.EqualFold(ref.Path[0], "owner")
	}
	if flowrun.IsPushQuery(step.Push.User) { // it may find a member who has the same id as the group
		usesOwner = selectsOwner.MatchString(step.Push.User)
	}
	if _, ofGroup := r.Event.Owner.Group(); ofGroup && usesOwner && name == r.Event.Owner.Shown() {
		return "", errStuck("EVENT.owner is a group in this run, but PUSH needs a user; push to its " +
			"members with FOR EACH over system.group_members")
	}
	user, err := ident.ParseUserID(name)
	switch {
	case by.Role == ident.RoleUser && user != by.ID:
		return "", errStuck("a user's flow can push only to that user; use a flow that a dba or a " +
			"service has created")
	case err != nil:
		return "", errStuck("the user of PUSH is not a valid user id")
	}
	if dropped, erased, err := t.userGone(r, user, ofEvent); err != nil || dropped || erased {
		return "", err
	}
	refused, err := t.actFor(by, user)
	switch {
	case refused == nil:
		return user, err
	case len(r.Loops) > 0:
		return "", errSkipRound
	}
	return "", errStuck(refused.Error())
}

// unsettled sums up the devices that need another attempt.
type unsettled struct {
	devices        int64
	retryAfter     time.Duration // the shortest wait that any of them allows
	generalProblem string        // "" if each problem is the device's own
	refused        bool          // generalProblem lasts until someone corrects it
}

func (u *unsettled) add(result *pushclient.Result) {
	if u.devices++; u.devices == 1 || result.RetryAfter < u.retryAfter {
		u.retryAfter = result.RetryAfter
	}
	if result.General && !u.refused {
		u.generalProblem, u.refused = result.Problem, result.Outcome == pushclient.Refused
	}
}

// deliver sends to the user's devices that are not settled yet, and updates progress.
func (t *stream) deliver(ctx context.Context, r *run, user ident.UserID, m pushclient.Message,
	progress *flowrun.PushProgress,
) (left unsettled, err error) {
	devices, ended, err := t.PushStore.Active(ctx, user)
	if err != nil {
		return left, err
	}
	progress.Removed += int64(ended)
	keys, err := t.PushStore.Keys()
	if err != nil {
		return left, err
	}
	timeout := min(cmp.Or(r.of.Timeout, pushclient.Timeout), pushclient.Timeout)
	results := make([]*pushclient.Result, len(devices)) // nil for a settled device
	var sending sync.WaitGroup
	for i, d := range devices {
		if !slices.Contains(progress.Settled, r.deviceTag(d.ID)) {
			to := pushclient.Target{Subscription: d.Subscription, Device: d.Device, ID: d.ID,
				Key: keyFor(keys, d.ServerKey)}
			sending.Go(func() { results[i] = new(t.pusher.Send(ctx, to, m, timeout, t.Now)) })
		}
	}
	sending.Wait()
	gone := devices[:0:0]
	for i, result := range results {
		if result == nil || result.Outcome == pushclient.Deferred && ctx.Err() != nil {
			continue
		}
		d := &devices[i]
		t.noteResult(r, cmp.Or(string(d.Kind), d.Host()), result, progress)
		if result.Ticket != "" {
			t.pushTickets.add(pushTicket{id: result.Ticket, sent: t.Now(), flow: r.Name,
				counters: t.countersOf(r), user: user, device: d.ID, renewed: d.Renewed})
		}
		switch {
		case result.Outcome == pushclient.Deferred, result.General:
			left.add(result)
		case result.Outcome == pushclient.Gone:
			gone = append(gone, *d)
		default:
			progress.Settled = append(slices.Clip(progress.Settled), r.deviceTag(d.ID))
		}
	}
	if err := cmp.Or(ctx.Err(), t.PushStore.Remove(ctx, gone)); err != nil {
		return left, err
	}
	progress.Removed += int64(len(gone))
	t.countersOf(r).pushRemoved.Add(int64(len(gone) + ended))
	return left, nil
}

func keyFor(keys []webpush.Key, public string) webpush.Key {
	if i := slices.IndexFunc(keys, func(k webpush.Key) bool { return k.Public == public }); i >= 0 {
		return keys[i]
	}
	return webpush.Key{}
}

// noteResult counts the result for one device, and logs its problem in the first attempt.
func (t *stream) noteResult(r *run, host string, result *pushclient.Result,
	progress *flowrun.PushProgress,
) {
	switch {
	case result.Outcome == pushclient.Accepted:
		progress.Sent++
		t.countersOf(r).pushSent.Add(1)
	case result.Outcome == pushclient.Refused && !result.General:
		progress.Failed++
		t.countersOf(r).pushFailed.Add(1)
	}
	if result.Problem == "" {
		return
	}
	progress.Problem = result.Problem
	if progress.Attempts == 0 || result.Outcome == pushclient.Refused {
		t.Logger.Warn("a push notification was not accepted", "flow", r.Name, "run", r.ID,
			"host", host, "problem", result.Problem, "error", result.Cause)
	}
}
