package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// A TokenSource may start to return the tokens of another user. The login's epoch then increases.
// An operation notes the epoch when it starts, and fails instead of sending anything in a later
// one, so that no retry, upload or subscription is continued as someone else.

// epochKey is the context key for the epoch in which an operation of several requests started.
type epochKey struct{ login *login }

// binding is the value for an epochKey. With err the user is not known, and requests fail with it.
type binding struct {
	epoch uint64
	err   error
}

// bind returns a context whose requests are all sent as the same user.
func (l *login) bind(ctx context.Context) context.Context {
	epoch, err := l.epochOf(ctx)
	return context.WithValue(ctx, epochKey{l}, binding{epoch, err})
}

// epochOf returns the epoch that ctx is bound to, or else the current one.
func (l *login) epochOf(ctx context.Context) (uint64, error) {
	if b, ok := ctx.Value(epochKey{l}).(binding); ok {
		return b.epoch, b.err
	}
	return l.currentEpoch(ctx)
}

// currentEpoch returns the epoch for an operation that starts now.
//
// A call of the TokenSource that is already running may be for the last user, and a later one for
// the next. So an operation that joins a call takes its epoch, and waits for one more call, which
// ends that epoch if the user has changed.
func (l *login) currentEpoch(ctx context.Context) (uint64, error) {
	if !l.checks() {
		return l.epoch.Load(), nil
	}
	epoch, joined, err := l.ask(ctx)
	if err == nil && joined && l.checks() {
		_, _, err = l.ask(ctx)
	}
	return epoch, err
}

// checks reports whether the TokenSource has to be asked who is signed in.
func (l *login) checks() bool {
	o := &l.c.opts
	if o.TokenSource == nil || o.Basic || o.FixedUser {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	role := l.tokens.User.Role
	return o.CheckUser || role != ident.RoleService && role != ident.RoleDBA
}

// userOf returns the account of a token from the TokenSource, where its role matters. It asks the
// server once for each user. If that fails, the role is empty and the checks go on.
func (l *login) userOf(ctx context.Context, token string, old Tokens) wire.User {
	if o := &l.c.opts; o.CheckUser || o.FixedUser {
		return wire.User{}
	}
	if old.User.Role != "" && tokenOwner(token) == tokenOwner(old.AccessToken) {
		return old.User
	}
	var me wire.MeResponse
	ca := &call{method: http.MethodGet, path: wire.PathMe, brief: true}
	if _, err := l.c.attempt(ctx, ca, token, nil, false, &me); err != nil {
		return wire.User{} // the request that needs the token reports what is wrong
	}
	return me.User
}

// recheckAfter is how long an answer of the TokenSource counts for the rows of live queries.
const recheckAfter = time.Second

// confirmUser waits until the TokenSource has told recently who is signed in. Another user ends the
// subscriptions. It fails only if nobody is signed in or ctx ends.
func (l *login) confirmUser(ctx context.Context) error {
	for failures := 1; l.checks(); failures++ {
		l.mu.Lock()
		recent := time.Since(l.answered) < recheckAfter
		l.mu.Unlock()
		if recent {
			break
		}
		if _, err := l.currentEpoch(ctx); err == nil || fault.Is(err, fault.AuthRequired) {
			return err
		}
		if err := retry.Sleep(ctx, l.c.backoff(failures)); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// ask calls the TokenSource, or joins a running call, and returns the epoch after it.
func (l *login) ask(ctx context.Context) (epoch uint64, joined bool, err error) {
	for {
		l.mu.Lock()
		r, mine := l.joinLocked()
		l.mu.Unlock()
		if mine {
			_, err := l.lead(ctx, r, "")
			return r.epoch, false, err
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return 0, true, fault.From(ctx.Err())
		}
		if !r.abandoned() {
			return r.epoch, true, r.err
		}
	}
}

func userChangedError() error {
	return fault.New(fault.AuthRequired, "TokenSource now returns another user's tokens, so this "+
		"was not continued; if it was a write, check whether it was applied")
}

// tokenOwner returns a text that is the same for all of one user's JWTs, or for all of their API
// keys. It only detects a change of user: the server verifies the token. It returns "" for anything
// else, which the server does not accept.
func tokenOwner(token string) string {
	head, rest, _ := strings.Cut(token, ".")
	if strings.HasPrefix(token, "kalam_") {
		return head
	}
	payload, _, _ := strings.Cut(rest, ".")
	var claims struct {
		Issuer  json.RawMessage `json:"iss"`
		Subject json.RawMessage `json:"sub"`
	}
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(payload, "="))
	if err != nil || json.Unmarshal(text, &claims) != nil {
		return ""
	}
	return string(claims.Issuer) + " " + string(claims.Subject)
}

// changeUser starts a new epoch, and ends the last user's subscriptions and bound rows. The writer
// then closes the connection.
func (l *live) changeUser() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.c.auth.epoch.Add(1)
	l.endAllLocked(userChangedError())
	l.wakeUp()
}
