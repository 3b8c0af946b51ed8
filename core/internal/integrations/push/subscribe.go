package push

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/internal/outbound/nativepush"
	"github.com/kalamdb/kalamdb-go/internal/outbound/webpush"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// renewAfter is the age below which registering a browser's unchanged subscription writes nothing.
// Apps register at each page load.
const renewAfter = 24 * time.Hour

var errNoFlows = fault.New(fault.Unsupported, "push notifications need flows; open the database "+
	"with engine.Options{Flows: flows.Open(...)}")

// Subscribe stores a subscription for the user whom id acts for, and takes its endpoint away from
// any other user. It is idempotent.
func (s *Store) Subscribe(
	ctx context.Context, id session.Identity, sub webpush.Subscription,
) error {
	if err := s.admit(id, "subscribing to push notifications"); err != nil {
		return err
	}
	if err := s.validate(ctx, &sub); err != nil {
		return err
	}
	key, err := s.PublicKey(ctx)
	if err != nil {
		return err
	}
	return s.add(ctx, id, Record{Subscription: sub, ID: endpointID(sub.Endpoint), ServerKey: key})
}

// Register is Subscribe for a phone.
func (s *Store) Register(ctx context.Context, id session.Identity, d nativepush.Device) error {
	if err := s.admit(id, "subscribing to push notifications"); err != nil {
		return err
	}
	if err := d.Validate(); err != nil {
		return err
	}
	check := s.checkKind.Load()
	if check == nil {
		return errNoFlows
	}
	if err := (*check)(d.Kind); err != nil {
		return err
	}
	if err := upgrade.Release06.Require(ctx, s.opts.Tables, "push to phones"); err != nil {
		return err
	}
	if err := s.markInUse(ctx); err != nil {
		return err
	}
	r := Record{Device: d, ID: deviceID(d)}
	if id.Login != "" && id.User() == id.Caller {
		r.ExpirationTime = float64(s.loginExpiry(id).UnixMilli())
	}
	return s.add(ctx, id, r)
}

// loginExpiry returns when the refresh token expires that was issued with id's access token.
//
// A phone that logs out without a network can't end its subscription, so that must expire with the
// login. The server stores nothing about most refreshes; instead the client registers again after
// each. An outside provider's login gets the same time, since its own is unknown. A browser needs
// none of this: it unsubscribes by itself, and is promised to outlast an expired login.
func (s *Store) loginExpiry(id session.Identity) time.Time {
	issued := s.opts.Now().Unix()
	text, _ := tokenclaim.Set(id.Claims).Text("iat")
	if claimed, err := strconv.ParseInt(text, 10, 64); err == nil && claimed > 0 {
		issued = min(issued, claimed)
	}
	expiry := time.Unix(issued, 0).Add(s.opts.RefreshTTL)
	if id.ExpiresAt.After(expiry) {
		return id.ExpiresAt
	}
	return expiry
}

// add stores a subscription and its claim, unless both are up to date. A phone's subscription is
// always renewed: a dead token can become valid again, and an answer to an earlier message must not
// remove it then.
func (s *Store) add(ctx context.Context, id session.Identity, r Record) error {
	r, err := s.withLogin(ctx, id, r)
	if err != nil {
		return err
	}
	current, _, err := s.read(ctx, r.User)
	if err != nil {
		return err
	}
	upToDate := slices.ContainsFunc(current, func(old Record) bool {
		return old.ID == r.ID && old.Login == r.Login && r.Renewed.Sub(old.Renewed) < renewAfter &&
			(r.Kind != "" || old.Subscription == r.Subscription)
	})
	if upToDate && r.Kind == "" {
		return nil
	}
	if _, err := onShardOf(ctx, s, r.User, s.put, r); err != nil || upToDate {
		return err
	}
	return system.Retry(ctx, func() error {
		seq, err := s.opts.Tables.Get(catalog.KeptPushEndpoints, r.ID, new(claim))
		if err != nil {
			return err
		}
		return s.opts.Tables.Put(ctx, catalog.KeptPushEndpoints, r.ID, claim{r.User, r.Renewed}, seq)
	})
}

func (s *Store) admit(id session.Identity, operation string) error {
	if err := id.CheckWrite(operation); err != nil {
		return err
	}
	if id.Role == ident.RoleMonitor {
		return fault.New(fault.PermissionDenied, "%s is not allowed for the role monitor", operation)
	}
	if id.Role == ident.RoleUser && s.opts.Charge(id.Caller) > 0 {
		return fault.New(fault.RateLimitExceeded,
			"you have sent too many requests (limits.user.requests); try again later")
	}
	return nil
}

func (s *Store) validate(ctx context.Context, sub *webpush.Subscription) error {
	if err := sub.Normalize(); err != nil {
		return err
	}
	if sub.Expired(s.opts.Now()) {
		return fault.New(fault.InvalidParameter,
			"the subscription's expirationTime has passed; subscribe again in the browser")
	}
	check := s.checkEndpoint.Load()
	if check == nil {
		return errNoFlows
	}
	return (*check)(ctx, sub.Endpoint)
}

// withLogin ties a new subscription to the user and the login of id.
func (s *Store) withLogin(ctx context.Context, id session.Identity, r Record) (Record, error) {
	now := s.opts.Now().UTC()
	r.User, r.Created, r.Renewed = id.User(), now, now
	if err := s.catchUp(ctx); err != nil {
		return r, err
	}
	u, _, err := s.opts.Accounts.Account(r.User)
	if err != nil || u == nil {
		return r, err
	}
	r.Account, r.Epoch = u.Created, u.Epoch
	if r.User == id.Caller {
		r.Login = id.Login
	}
	if u.Deleted != nil || r.User == id.Caller && (u.Epoch > id.Epoch || u.Login(id.Login).Ended) {
		return r, fault.New(fault.InvalidCredentials, "the login has ended; log in again")
	}
	if u.Suspended != nil {
		return r, fault.New(fault.AccountSuspended,
			"user %s is suspended; subscribe again after ALTER USER ... ACCOUNT UNLOCK", u.ID)
	}
	if resumed := guestResumed(u); now.Before(resumed) { // this node's clock is behind
		r.Renewed = resumed
	}
	return r, nil
}

// Unsubscribe removes a subscription of the user whom id acts for. It is no error if the user has
// none with that endpoint.
func (s *Store) Unsubscribe(ctx context.Context, id session.Identity, endpoint string) error {
	return s.removeOwn(ctx, id, endpointID(endpoint))
}

// Unregister is Unsubscribe for a phone. It also works for a kind that has been turned off.
func (s *Store) Unregister(ctx context.Context, id session.Identity, d nativepush.Device) error {
	if err := d.Validate(); err != nil {
		return err
	}
	return s.removeOwn(ctx, id, deviceID(d))
}

func (s *Store) removeOwn(ctx context.Context, id session.Identity, subscription string) error {
	if err := s.admit(id, "unsubscribing from push notifications"); err != nil {
		return err
	}
	_, err := s.RemoveByID(ctx, id.User(), subscription, time.Time{})
	return err
}

// RemoveByID removes a subscription if it still has that Renewed, or if renewed is zero. It returns
// 1 if it did, or else 0.
func (s *Store) RemoveByID(ctx context.Context, user ident.UserID, id string, renewed time.Time) (
	int, error,
) {
	removed, err := onShardOf(ctx, s, user, s.remove,
		removal{User: user, IDs: map[string]time.Time{id: renewed}})
	return len(removed), err
}

// Remove removes subscriptions of one user, unless they were registered again after they were read.
func (s *Store) Remove(ctx context.Context, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	r := removal{User: records[0].User, IDs: make(map[string]time.Time)}
	for i := range records {
		r.IDs[records[i].ID] = records[i].Renewed
	}
	_, err := onShardOf(ctx, s, r.User, s.remove, r)
	return err
}

// Active returns a user's active subscriptions. It also removes those that have ended, and returns
// their number.
func (s *Store) Active(ctx context.Context, user ident.UserID) (
	records []Record, removed int, err error,
) {
	records, over, err := s.read(ctx, user)
	if err != nil {
		return nil, 0, err
	}
	return records, len(over), s.Remove(ctx, over)
}

// RemoveEnded removes a user's subscriptions whose logins have ended. It is called after a logout,
// because an account forgets an ended login once its tokens have expired.
func (s *Store) RemoveEnded(ctx context.Context, user ident.UserID) error {
	if used, err := s.inUse(); err != nil || !used {
		return err
	}
	_, _, err := s.Active(ctx, user)
	return err
}

// read returns a user's active subscriptions, and those that have ended.
func (s *Store) read(ctx context.Context, user ident.UserID) (current, over []Record, err error) {
	records, err := onShardOf(ctx, s, user, s.list, user)
	if err != nil {
		return nil, nil, err
	}
	return s.classify(ctx, records)
}

func (s *Store) classify(ctx context.Context, records []Record) (
	current, over []Record, err error,
) {
	if len(records) == 0 {
		return nil, nil, nil
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, nil, err
	}
	for i := range records {
		switch status, err := s.statusOf(&records[i]); {
		case err != nil:
			return nil, nil, err
		case status == active:
			current = append(current, records[i])
		case status == ended:
			over = append(over, records[i])
		}
	}
	return current, over, nil
}
