package client

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// renewAhead is how long before its end a token is renewed, at most a fifth
// of its life.
const renewAhead = 30 * time.Second

// login keeps the access token. However many requests find it expired, one of
// them renews it and the others wait.
type login struct {
	c *Client
	// password is used only by the goroutine that leads the running renewal.
	password string
	// epoch increases when the TokenSource's user changes, before the new token is stored.
	epoch atomic.Uint64

	mu      sync.Mutex
	tokens  Tokens
	renewAt time.Time // zero: only when the server calls it expired
	running *renewal
	// answered is when the last renewal succeeded.
	answered time.Time
}

// renewal is a login or refresh that others may wait for.
type renewal struct {
	done chan struct{}
	// These are set before done is closed.
	epoch uint64
	err   error
}

func newLogin(c *Client) *login {
	l := &login{c: c, password: c.opts.Password}
	if c.opts.ForgetPassword && !c.opts.Basic {
		c.opts.Password = ""
	}
	if s := c.opts.Saved; s != nil && c.opts.TokenSource == nil {
		l.tokens, l.renewAt = *s, s.ExpiresAt
	}
	return l
}

// renewable reports whether an expired token can be replaced.
func (l *login) renewable() bool {
	o := &l.c.opts
	return o.TokenSource != nil || o.Token == "" && o.User != ""
}

// replaces reports whether another token may succeed after the server has refused one with err.
// A revoked login is replaced only with a password.
func (l *login) replaces(err error) bool {
	o := &l.c.opts
	return l.renewable() && (fault.Is(err, fault.TokenExpired) ||
		fault.Is(err, fault.InvalidCredentials) && o.TokenSource == nil && o.Password != "" && !o.Basic)
}

// token returns an access token that is not the rejected one; "" when the
// Client has no credentials. It may log in.
func (l *login) token(ctx context.Context, rejected string) (string, error) {
	if !l.renewable() {
		return l.c.opts.Token, nil
	}
	for {
		l.mu.Lock()
		if t := l.tokens.AccessToken; t != "" && t != rejected && !l.dueLocked() {
			l.mu.Unlock()
			return t, nil
		}
		r, mine := l.joinLocked()
		expired := l.tokens.AccessToken
		l.mu.Unlock()
		if mine {
			return l.lead(ctx, r, expired)
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return "", fault.From(ctx.Err())
		}
		if r.err != nil && !r.abandoned() {
			return "", r.err
		}
	}
}

// storedToken returns the last access token, which may have expired, or "".
func (l *login) storedToken() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tokens.AccessToken
}

// joinLocked returns the running renewal, or a new one that the caller must lead.
func (l *login) joinLocked() (r *renewal, mine bool) {
	if mine = l.running == nil; mine {
		l.running = &renewal{done: make(chan struct{})}
	}
	return l.running, mine
}

// abandoned reports whether the renewal has ended with its leader's context.
func (r *renewal) abandoned() bool {
	return fault.Is(r.err, fault.Cancelled) || fault.Is(r.err, fault.StatementTimeout)
}

func (l *login) dueLocked() bool {
	return !l.renewAt.IsZero() && !time.Now().Before(l.renewAt)
}

// lead renews for everybody who waits on r. A TokenSource is told to replace expired.
func (l *login) lead(ctx context.Context, r *renewal, expired string) (string, error) {
	l.mu.Lock()
	old := l.tokens
	l.mu.Unlock()

	t, err := l.renew(ctx, old.RefreshToken, expired)
	if err == nil && l.c.opts.ForgetPassword {
		l.password = ""
	}
	if err == nil && l.c.opts.TokenSource != nil && old.AccessToken != "" &&
		tokenOwner(t.AccessToken) != tokenOwner(old.AccessToken) {
		l.mu.Lock()
		l.tokens = Tokens{} // requests of the new epoch wait for the new token
		l.mu.Unlock()
		l.c.live.changeUser()
	}
	answered := time.Now()
	if err == nil && l.c.opts.TokenSource != nil {
		t.User = l.userOf(ctx, t.AccessToken, old)
	}

	l.mu.Lock()
	if err == nil {
		l.storeLocked(t)
		l.answered = answered
	}
	r.epoch, r.err, l.running = l.epoch.Load(), err, nil
	close(r.done)
	l.mu.Unlock()
	if err == nil && l.c.opts.OnTokens != nil && l.c.opts.TokenSource == nil {
		l.c.opts.OnTokens(t)
	}
	return t.AccessToken, err
}

func (l *login) storeLocked(t Tokens) {
	l.tokens = t
	if t.ExpiresAt.IsZero() { // of a TokenSource
		return
	}
	left := time.Until(t.ExpiresAt)
	l.renewAt = t.ExpiresAt.Add(-min(renewAhead, left/5))
	if left <= 0 { // clocks differ; leave it to the server
		l.renewAt = time.Time{}
	}
}

// renew asks the source of tokens where there is one. Otherwise it uses the
// refresh token, and the password when that is refused.
func (l *login) renew(ctx context.Context, refresh, expired string) (Tokens, error) {
	o := l.c.opts
	if o.TokenSource != nil {
		token, err := l.callSource(ctx, expired)
		if err == nil && token == "" {
			err = fault.New(fault.AuthRequired, "TokenSource did not return a token")
		}
		return Tokens{AccessToken: token}, err
	}
	if refresh != "" {
		t, err := l.refresh(ctx, refresh)
		if t.RefreshToken == "" {
			t.RefreshToken = refresh
		}
		if err == nil || l.password == "" || fault.From(err).Code.Info().HTTP != 401 {
			return t, err
		}
	}
	if l.password == "" {
		return Tokens{}, fault.New(fault.AuthRequired, "no password was given for user %q", o.User)
	}
	var t Tokens
	err := l.c.sendCredentials(ctx,
		call{method: http.MethodPost, path: wire.PathLogin, anonymous: true, repeatable: true,
			brief: true},
		map[string]string{"user": o.User, "password": l.password},
		func(ca *call) error { return l.c.send(ctx, ca, &t) })
	return t, required(err, "access_token", t.AccessToken != "")
}

func (l *login) refresh(ctx context.Context, token string) (Tokens, error) {
	var t Tokens
	err := l.c.send(ctx, &call{method: http.MethodPost, path: wire.PathRefresh,
		body: wire.RefreshRequest{RefreshToken: token}, anonymous: true, repeatable: true,
		brief: true}, &t)
	return t, required(err, "access_token", t.AccessToken != "")
}

// Tokens holds the tokens from a login. Anyone who has them can act as the user, so
// store them where others cannot read them.
type Tokens = wire.TokenResponse

// AccessToken returns an access token for the Client's user that differs from expired,
// refreshing the token if necessary. It returns "" if the Client has no login. It can
// be used as the [Options.TokenSource] of another Client, such as one that acts for
// another user.
func (c *Client) AccessToken(ctx context.Context, expired string) (string, error) {
	if c.opts.Basic {
		return "", nil
	}
	defer pauseSourceLimit(ctx)()
	if expired == "" {
		if _, err := c.auth.currentEpoch(ctx); err != nil {
			return "", err
		}
	}
	return c.auth.token(ctx, expired)
}

// Login ensures that the Client has a valid token, requesting one if necessary, and
// returns the token's user. Requests log in automatically, so you only need Login to
// check credentials early.
func (c *Client) Login(ctx context.Context) (wire.User, error) {
	var me wire.MeResponse
	err := c.send(ctx, &call{method: http.MethodGet, path: wire.PathMe, repeatable: true,
		brief: true}, &me)
	return me.User, required(err, "id", me.ID != "")
}

// Acting returns a new Client for the same server and login that acts for user, or for
// the caller if user is "". The two clients share only the login: closing one does not
// close the other. If change is not nil, it can modify the new client's options.
func (c *Client) Acting(user string, change func(*Options)) (*Client, error) {
	o := c.opts
	o.As = user
	if c.auth.renewable() && !o.Basic {
		o.TokenSource, o.Saved, o.OnTokens = c.AccessToken, nil, nil
		o.CheckUser = true // c decides whether that reaches a provider
	}
	if change != nil {
		change(&o)
	}
	return New(o)
}
