// Package push stores the push subscriptions of browsers and phones, and the database's VAPID keys.
// It does not send messages or judge addresses; the module flows does both. It has no goroutines.
//
// A subscription is in its user's shard. It is active only while two facts in the system shard,
// which every node has, agree with it:
//
//   - the login that registered it has not ended, or for a phone, expired;
//   - the claim of its endpoint or token names its user.
//
// So a logout, or another account on the same device, stops the notifications with a single write,
// even while the previous user's shard is unavailable. A subscription is written before its claim,
// and Sweep removes either one that is left without the other. See docs/adr/0086-web-push.md.
package push

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/outbound/nativepush"
	"github.com/kalamdb/kalamdb-go/internal/outbound/webpush"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// MaxPerUser limits the subscriptions of one user. A further one replaces the one that was
// registered least recently.
const MaxPerUser = 20

// Options are the dependencies of a Store. All are required.
type Options struct {
	Tables   *system.Tables
	Accounts *system.Accounts
	Nodes    *remote.Nodes
	Storages *storage.Registry // encrypts the keys
	// Charge counts a request of a user, and returns a positive time if the user is over the limit.
	Charge func(ident.UserID) time.Duration
	Now    func() time.Time
	// RefreshTTL is how long a login lasts without a refresh.
	RefreshTTL time.Duration
}

// EndpointCheck returns an error if the server must not send to a URL.
type EndpointCheck = func(ctx context.Context, endpoint string) error

// KindCheck returns an error if the server can't send to a kind of phone.
type KindCheck = func(nativepush.Kind) error

// Store holds the subscriptions of all users. It is safe for concurrent use on any node.
type Store struct {
	opts          Options
	checkEndpoint atomic.Pointer[EndpointCheck]
	checkKind     atomic.Pointer[KindCheck]

	put     *remote.Func[Record, struct{}]
	remove  *remote.Func[removal, struct{}]
	list    *remote.Func[ident.UserID, Record]
	missing *remote.Func[[]reference, string]
}

// New returns a Store. REQUIRES: o.Nodes answers no calls yet.
func New(o Options) *Store {
	s := &Store{opts: o}
	s.put = remote.New(o.Nodes, "put push subscription", s.putHere)
	s.remove = remote.New(o.Nodes, "remove push subscriptions", s.removeHere)
	s.list = remote.NewRead(o.Nodes, "push subscriptions", s.listHere)
	s.missing = remote.NewRead(o.Nodes, "missing push subscriptions", s.missingHere)
	return s
}

// SetEndpointCheck sets the check of new endpoints. Until then, Subscribe refuses all.
func (s *Store) SetEndpointCheck(check EndpointCheck) { s.checkEndpoint.Store(&check) }

// SetKindCheck sets the check of new phones. Until then, Register refuses all.
func (s *Store) SetKindCheck(check KindCheck) { s.checkKind.Store(&check) }

// Record is a document of catalog.KeptPushSubscriptions, whose name is the ID. It has either a
// browser's Subscription or a phone's Device. A phone's ExpirationTime is that of its login.
type Record struct {
	webpush.Subscription
	nativepush.Device
	ID   string       `json:"id"` // see endpointID and deviceID
	User ident.UserID `json:"user"`
	// ServerKey is the public VAPID key to which the push service has tied the endpoint.
	ServerKey string    `json:"server_key"`
	Created   time.Time `json:"created"`
	Renewed   time.Time `json:"renewed"` // when it was last registered, to within renewAfter

	Account time.Time `json:"account,omitzero"` // when the user's account was created
	Epoch   int64     `json:"epoch,omitempty"`  // of the account
	Login   string    `json:"login,omitempty"`  // "" if it was registered without the user's token
}

// SurvivesRestore reports whether the restore of a database brings a subscription back. Since the
// backup, its login may have ended or its phone may have changed hands, and the device won't say so
// again. Clients register again when they start.
func (r *Record) SurvivesRestore() bool { return r.Login == "" && r.Kind == "" }

// claim is a document of catalog.KeptPushEndpoints, whose name is the subscription's ID.
type claim struct {
	User ident.UserID `json:"user"`
	// Renewed makes each registration change the document, so that a concurrent Sweep fails.
	Renewed time.Time `json:"renewed"`
}

func endpointID(endpoint string) string {
	sum := sha256.Sum256([]byte(endpoint))
	return hex.EncodeToString(sum[:])
}

// deviceID has the kind as a prefix, by which package storedstate recognizes a phone's documents.
func deviceID(d nativepush.Device) string { return string(d.Kind) + ":" + endpointID(d.Token) }

type status int

const (
	active status = iota
	// inactive subscriptions get no messages, but may become active: their claim is still to be
	// written.
	inactive
	ended
)

// claimWait is how long a subscription may wait for its claim.
const claimWait = 10 * time.Minute

// statusOf evaluates a subscription. REQUIRES: this node has caught up with the system shard since
// r was read.
func (s *Store) statusOf(r *Record) (status, error) {
	now := s.opts.Now()
	u, _, err := s.opts.Accounts.Account(r.User)
	switch {
	case err != nil:
		return inactive, err
	case r.Expired(s.opts.Tables.Guard.Settled(now)), u == nil && !r.Account.IsZero():
		return ended, nil
	case r.Expired(now): // the clock has stepped, and may yet be corrected
		return inactive, nil
	case u == nil: // a trusted caller may name a user who has no account
	case u.Deleted != nil, !u.Created.Equal(r.Account), u.Login(r.Login).Ended:
		return ended, nil
	case u.Epoch != r.Epoch && (r.Login == "" || r.Login != u.SparedLogin):
		return ended, nil
	case r.Login != "" && u.Logins != nil && r.Renewed.Unix() < u.Logins.From:
		return ended, nil // the record of its logout may have been evicted
	case u.Suspended != nil, r.Renewed.Before(guestResumed(u)):
		return ended, nil
	}
	var c claim
	_, err = s.opts.Tables.Get(catalog.KeptPushEndpoints, r.ID, &c)
	switch {
	case err != nil:
		return inactive, err
	case c.User == r.User:
		return active, nil
	case now.Sub(r.Renewed) > claimWait:
		return ended, nil
	}
	return inactive, nil
}

// guestResumed returns when a guest's last suspension ended, or the zero time. ACCOUNT UNLOCK gives
// a guest its previous epoch back, so only this time shows which subscriptions are older.
func guestResumed(u *ddl.User) time.Time {
	if u.Guest == nil || u.Changed == nil {
		return time.Time{}
	}
	return *u.Changed
}

func (s *Store) catchUp(ctx context.Context) error {
	return s.opts.Tables.Log.Barrier(ctx, ident.SystemShard)
}

// maxMoves bounds how often a call is repeated because its shard was split meanwhile.
const maxMoves = 8

// onShardOf runs f for a user's shard, and returns what it emits.
func onShardOf[A, R any](ctx context.Context, s *Store, user ident.UserID, f *remote.Func[A, R],
	args A,
) ([]R, error) {
	db := s.opts.Tables.DB
	for moves := 0; ; moves++ {
		shard := db.Layout().Of(user)
		results, err := f.List(ctx, []ident.ShardID{shard}, args)
		if !store.IsMoved(err) || moves == maxMoves {
			return results[shard], err
		}
		if err := system.AwaitLayout(ctx, db, s.opts.Tables.Log); err != nil {
			return nil, err
		}
	}
}
