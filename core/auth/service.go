// Package auth checks passwords, tokens and the right to act for another user. It knows nothing of
// HTTP headers or sockets.
//
// Accounts are read from and written through the engine that owns it; the
// package keeps only short-lived caches and counters of failed logins.
package auth

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestkeys"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/passwordhash"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Accounts is where accounts are kept.
type Accounts interface {
	// Account returns an account and the seq of its row; nil and 0 when there
	// is none. The caller must not change it.
	Account(id ident.UserID) (*ddl.User, clock.Seq, error)
	// PutAccount stores an account, on the condition that its row still has
	// seq (0: there is none). It returns once it is durable.
	PutAccount(ctx context.Context, u *ddl.User, seq clock.Seq) error
}

// Options configure a Service.
type Options struct {
	Secret             []byte        // key of the tokens, 16 bytes or more
	FormerSecrets      [][]byte      // tokens signed with these are good as well
	Audience           string        // tokens that name others only are refused; "" for any
	RotateRefresh      bool          // a refresh token is good once; see Refresh
	AccessTTL          time.Duration // 0 means 15 minutes
	RefreshTTL         time.Duration // 0 means 30 days
	Now                func() time.Time
	Guard              *timeguard.Guard // corrects the times of revocations; may be nil
	RootPasswordFile   string           // where a generated password was written, "" if none
	ConcurrentHashes   int              // 0 means 2
	FailuresBeforeLock int              // of a client for an account; 0 means 10
	LockFor            time.Duration
	// Slowed is told of a client who has to wait for so long before trying an account
	// again, by its address or network. nil tells nobody.
	Slowed               func(ctx context.Context, user ident.UserID, from string, wait time.Duration)
	BasicCredentialCache time.Duration // 0 means one minute
	Logger               *slog.Logger  // nil discards
	// CatchUp returns once Accounts has all that was answered anywhere; nil where it
	// always has. It is called before credentials are refused.
	CatchUp func(context.Context) error
	// UsedRecoveryCode, which may be nil, is called after a client has used up a recovery code.
	UsedRecoveryCode func(ctx context.Context, user ident.UserID, from string)
	// Deprecated: Upgraded is ignored, since every node runs release 0.4 or later.
	Upgraded func() bool
	// Issuers checks the tokens of outside providers; nil refuses them. The caller closes it.
	Issuers *issuer.Verifier
	// Deprecated: IssuersAllowed is ignored, since every node runs release 0.4 or later.
	IssuersAllowed func() bool
	// ResolveLogin lets Login accept email addresses; nil accepts only ids. For a name that contains
	// @, it returns the account to log in to, or "" for none, and a canonical form that all
	// spellings of the name share.
	ResolveLogin func(ctx context.Context, name ident.UserID) (
		account ident.UserID, canonical string, err error)
}

func (o Options) withDefaults() Options {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&o.AccessTTL, 15*time.Minute)
	def(&o.RefreshTTL, guestkeys.DefaultRefreshTTL)
	def(&o.LockFor, time.Minute)
	def(&o.BasicCredentialCache, time.Minute)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Slowed == nil {
		o.Slowed = func(context.Context, ident.UserID, string, time.Duration) {}
	}
	if o.ConcurrentHashes == 0 {
		o.ConcurrentHashes = 2
	}
	if o.FailuresBeforeLock == 0 {
		o.FailuresBeforeLock = 10
	}
	return o
}

// Service checks credentials. It is safe for concurrent use and owns no
// goroutine.
type Service struct {
	opts     Options
	accounts Accounts
	hasher   *hasher
	guesses  *guesses
	keys     jwt.VerificationKeySet // of tokens

	mu       sync.Mutex
	verified *lru.Cache[[sha256.Size]byte, time.Time]
	checking map[[sha256.Size]byte]chan struct{} // closed when it is checked; guarded by mu
	tokens   *textcache.Cache[string, *claims]   // whose signature was checked

	repeats            repeats
	repeatsPausedUntil atomic.Int64 // in Unix seconds; see repeatsPause
}

// cacheSize bounds the caches: entries of users who tried to log in lately.
const cacheSize = 10_000

// Lengths of secrets in bytes: what is taken, and what HS256 needs by RFC 7518, 3.2.
const (
	minSecret  = 16
	goodSecret = 32
)

// New returns a Service.
func New(accounts Accounts, opts Options) (*Service, error) {
	opts = opts.withDefaults()
	if len(opts.Secret) < minSecret {
		return nil, fault.New(fault.InvalidParameter,
			"auth.jwt_secret is shorter than %d bytes; use %d random bytes", minSecret, goodSecret)
	}
	if len(opts.Secret) < goodSecret {
		opts.Logger.Warn("auth.jwt_secret is short and could be guessed from a token; use a "+
			"longer, random secret",
			"bytes", len(opts.Secret), "at_least", goodSecret)
	}
	verified, err := lru.New[[sha256.Size]byte, time.Time](cacheSize)
	if err != nil {
		return nil, err
	}
	tokens := textcache.New[string](textcache.Options[*claims]{Bytes: tokenCacheBytes,
		MaxEntryBytes: maxCachedTokenBytes})
	s := &Service{
		opts: opts, accounts: accounts, hasher: newHasher(opts.ConcurrentHashes),
		verified: verified, tokens: tokens,
		checking: make(map[[sha256.Size]byte]chan struct{}),
	}
	for _, secret := range append([][]byte{opts.Secret}, opts.FormerSecrets...) {
		s.keys.Keys = append(s.keys.Keys, secret)
	}
	if s.repeats.newest, err = lru.New[accountKey, ddl.TokenEmail](cacheSize); err != nil {
		return nil, err
	}
	s.guesses, err = newGuesses(&s.opts)
	return s, err
}

// RootPasswordFile returns the path of the file with the generated password of
// root, "" when none was generated.
func (s *Service) RootPasswordFile() string { return s.opts.RootPasswordFile }

// HashPassword returns what is stored for a password. It blocks while too many
// are hashed at once.
func (s *Service) HashPassword(ctx context.Context, password string) (string, error) {
	return s.hasher.Hash(ctx, password)
}

var errCredentials = fault.New(fault.InvalidCredentials, "wrong user or password")

// Login checks a password and returns tokens. After too many failures a client gets
// ACCOUNT_LOCKED for that account for a while, whatever the password; see WithSource.
func (s *Service) Login(ctx context.Context, user, password string) (Tokens, error) {
	return s.LoginWithCode(ctx, user, password, "")
}

// LoginWithCode is Login with a code of the account's second factor, or a recovery code. Without
// one, an account with a second factor gets MFA_REQUIRED if the password is right.
func (s *Service) LoginWithCode(ctx context.Context, user, password, code string) (Tokens, error) {
	u, err := s.checkLogin(ctx, user, password)
	if err != nil {
		return Tokens{}, err
	}
	admission, err := s.Admit(ctx, u, code)
	if err != nil {
		return Tokens{}, err
	}
	return s.IssueAdmitted(u, admission)
}

// Basic checks a password like Login. What was verified is remembered for a
// short time, since hashing costs more than most statements. Many who come with the
// same credentials wait for one of them to have them hashed. It refuses an account with a second
// factor.
func (s *Service) Basic(ctx context.Context, user, password string) (session.Identity, error) {
	id, err := ident.ParseUserID(user)
	if err != nil {
		return session.Identity{}, errCredentials
	}
	for {
		u, _, err := s.accounts.Account(id)
		if err != nil {
			return session.Identity{}, err
		}
		secret, err := passwordHashOf(ctx, u)
		if err != nil {
			return session.Identity{}, err
		}
		key := sha256.Sum256([]byte(secret + "\x00" + user + "\x00" + password))
		if until, ok := s.verified.Get(key); ok && secret != "" && s.opts.Now().Before(until) {
			return identityWithoutLogin(u)
		}
		other, done := s.begin(key)
		if other == nil {
			defer done()
			return s.verify(ctx, key, user, password)
		}
		select {
		case <-other:
		case <-ctx.Done():
			return session.Identity{}, fault.From(ctx.Err())
		}
	}
}

// begin returns what is closed when somebody else has checked the credentials of a key, or
// nil and what to call when the caller has.
func (s *Service) begin(key [sha256.Size]byte) (other <-chan struct{}, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.checking[key]; ok {
		return c, nil
	}
	c := make(chan struct{})
	s.checking[key] = c
	return nil, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.checking, key)
		close(c)
	}
}

// verify checks a password and remembers under key that it was right.
func (s *Service) verify(
	ctx context.Context, key [sha256.Size]byte, user, password string,
) (session.Identity, error) {
	u, err := s.check(ctx, user, password)
	if err != nil {
		return session.Identity{}, err
	}
	s.verified.Add(key, s.opts.Now().Add(s.opts.BasicCredentialCache))
	return identityWithoutLogin(u)
}

func identityOf(u *ddl.User, expires time.Time) session.Identity {
	return session.Identity{
		Caller: u.ID, Role: u.Role, ExpiresAt: expires, Epoch: u.Epoch, ReadOnly: u.ReadOnly,
	}
}

func (s *Service) check(ctx context.Context, user, password string) (*ddl.User, error) {
	id, err := ident.ParseUserID(user)
	if err != nil {
		return nil, errCredentials
	}
	return s.CheckPassword(ctx, id, password)
}

// CheckPassword returns an account if it has the password. It counts a wrong one as Login does, but
// checks neither a second factor nor a suspension; see Admit.
func (s *Service) CheckPassword(ctx context.Context, id ident.UserID, password string) (
	*ddl.User, error,
) {
	return s.checkFrom(ctx, sourceOf(ctx, id), id, password)
}

// checkFrom checks an account's password, and counts the attempt for a source.
func (s *Service) checkFrom(ctx context.Context, from source, id ident.UserID, password string) (
	*ddl.User, error,
) {
	if err := s.guesses.admit(from); err != nil {
		return nil, err
	}
	u, _, err := s.accounts.Account(id)
	if err != nil {
		return nil, err
	}
	secret, err := passwordHashOf(ctx, u)
	if err != nil {
		return nil, err
	}
	ok, err := s.hasher.Check(ctx, secret, password)
	if err == nil && !ok {
		u, ok, err = s.checkNewer(ctx, id, secret, password)
	}
	if err != nil {
		return nil, err
	}
	if err := s.guesses.count(ctx, from, ok); err != nil {
		return nil, err
	}
	if !ok {
		return nil, errCredentials
	}
	if passwordhash.IsImported(u.Secret) {
		s.replaceImportedHash(ctx, u, password)
	}
	return u, nil
}

// passwordHashOf returns the hash to check a password against, or "" for a missing account. It
// fails for an account that this client may not use with any password.
func passwordHashOf(ctx context.Context, u *ddl.User) (string, error) {
	if u == nil || u.Deleted != nil {
		return "", nil
	}
	return u.Secret, lanpeer.CheckRole(ctx, u.Role)
}

// replaceImportedHash stores our own hash of a password that was just verified. The password stays
// the same, so no login ends. If this fails, the login succeeds and the next one tries again.
func (s *Service) replaceImportedHash(ctx context.Context, verified *ddl.User, password string) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	secret, err := s.hasher.hashAnyLength(ctx, password)
	if err == nil {
		err = s.change(ctx, verified.ID, func(u *ddl.User, _ clock.Seq) bool {
			if u.Secret != verified.Secret || u.Deleted != nil {
				return false
			}
			u.Secret = secret
			return true
		})
	}
	if err != nil {
		s.opts.Logger.Warn("cannot replace an imported password hash; the next login tries again",
			"user", verified.ID, "error", err)
	}
}

// checkNewer checks a password that was wrong once more where the account has another
// one by now.
func (s *Service) checkNewer(ctx context.Context, id ident.UserID, was, password string) (
	u *ddl.User, ok bool, err error,
) {
	if s.opts.CatchUp == nil {
		return nil, false, nil
	}
	if err := s.opts.CatchUp(ctx); err != nil {
		return nil, false, err
	}
	u, _, err = s.accounts.Account(id)
	if err != nil || u == nil || u.Deleted != nil || u.Secret == was {
		return nil, false, err
	}
	ok, err = s.hasher.Check(ctx, u.Secret, password)
	return u, ok, err
}
