// Package issuer verifies the tokens of outside identity providers: their signatures, with keys
// that it fetches and caches, and their claims. Accounts and revocation belong to core/auth.
//
// Nothing is stored, so each node of a cluster fetches keys for itself. A [Verifier] runs at most
// one goroutine per provider, for a fetch, and Close waits for them.
package issuer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// MaxLeeway is the largest allowed [Options.Leeway].
const MaxLeeway = 5 * time.Minute

const defaultLeeway = 30 * time.Second

const (
	maxTokenBytes = 16 << 10
	// tokenCacheBytes bounds the verified tokens that are cached.
	tokenCacheBytes = 32 << 20
)

// Options configure a Verifier.
type Options struct {
	Issuers []Config
	Leeway  time.Duration    // allowed difference between clocks; 0 means 30 seconds
	Now     func() time.Time // nil means time.Now
	Logger  *slog.Logger     // nil discards
}

func (o Options) withDefaults() Options {
	o.Leeway = cmp.Or(o.Leeway, defaultLeeway)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

// Verifier checks tokens. It is safe for concurrent use.
type Verifier struct {
	opts      Options
	providers map[string]*provider // by iss; fixed after New
	verified  *textcache.Cache[string, *Token]
}

type provider struct {
	config Config
	keys   *keyCache
}

// New returns a Verifier whose fetches run under ctx. It does not contact the providers: the first
// token of each one does.
func New(ctx context.Context, opts Options) (*Verifier, error) {
	if err := Validate(opts.Issuers); err != nil {
		return nil, err
	}
	if opts.Leeway < 0 || opts.Leeway > MaxLeeway {
		return nil, fault.New(fault.InvalidParameter,
			"the issuers' leeway is %s; it must be between 0 and %s", opts.Leeway, MaxLeeway)
	}
	opts = opts.withDefaults()
	v := &Verifier{opts: opts, providers: make(map[string]*provider)}
	for _, c := range opts.Issuers {
		p := &provider{config: c}
		p.keys = &keyCache{
			name: c.Name, fetch: newFetcher(&p.config).fetch, now: opts.Now, log: opts.Logger, root: ctx,
		}
		v.providers[c.Issuer] = p
	}
	sizer := textcache.Sizer{Shared: []reflect.Type{
		reflect.TypeFor[*Config](), reflect.TypeFor[*keyCache](), reflect.TypeFor[*signingKey](),
	}}
	v.verified = textcache.New[string](textcache.Options[*Token]{Bytes: tokenCacheBytes,
		Size: func(t *Token) int { return sizer.SizeOf(t) }})
	return v, nil
}

// Close cancels running fetches and waits for them. No fetch starts afterwards.
func (v *Verifier) Close() {
	for _, p := range v.providers {
		p.keys.close()
	}
}

// ErrNotOutside is returned for text that is not a JWT, and for HS256, the server's own algorithm.
var ErrNotOutside = errors.New("issuer: not a token of an outside provider")

// Verify checks a token, and returns it with the time until which a connection may use it. It may
// wait for the provider's keys. Errors are [ErrNotOutside] or faults: INVALID_CREDENTIALS names the
// claim or header that failed, and ISSUER_UNAVAILABLE can be retried.
func (v *Verifier) Verify(ctx context.Context, text string) (t *Token, until time.Time, err error) {
	now := v.opts.Now()
	t, cached := v.verified.Get(cacheKey(text))
	if cached = cached && t.text == text && !now.After(t.leewayEnd); cached {
		if _, err := t.keys.get(ctx, now); err != nil {
			return nil, time.Time{}, err
		}
	}
	if !cached || t.key.withdrawn.Load() {
		if t, err = v.verify(ctx, text, now); err != nil {
			return nil, time.Time{}, err
		}
		t.text = strings.Clone(text)
		v.verified.Put(t.User, cacheKey(text), t)
	}
	if now.Before(t.ExpiresAt) {
		return t, t.ExpiresAt, nil
	}
	return t, t.leewayEnd, nil
}

// cacheKey returns the end of a token's signature, which is faster to hash than the whole token.
func cacheKey(text string) string { return text[max(0, len(text)-32):] }

func (v *Verifier) verify(ctx context.Context, text string, now time.Time) (*Token, error) {
	if len(text) > maxTokenBytes {
		return nil, ErrNotOutside
	}
	raw := decode(text)
	if raw == nil || stringIn(raw.header, "alg") == "HS256" {
		return nil, ErrNotOutside
	}
	if alg := stringIn(raw.header, "alg"); schemes[alg].method == nil {
		return nil, refuse("the token's alg is %.32q, an algorithm that is not accepted; use %s, "+
			"or HS256 with the server's own secret", alg, schemeNames)
	}
	iss := stringIn(raw.claims, "iss")
	p := v.providers[iss]
	if p == nil {
		return nil, refuse("the token's iss claim is %.256q, which is not an issuer in auth.issuers; "+
			"add it there exactly as it is written, or send another token", iss)
	}
	// Expiry comes before the signature. The key of an old token may be gone, and clients ask for
	// a new token only after TOKEN_EXPIRED.
	t := &Token{Issuer: &p.config, keys: p.keys}
	var err error
	if t.IssuedAt, t.ExpiresAt, err = raw.lifetime(now, v.opts.Leeway); err != nil {
		return nil, err
	}
	// A token whose corrected time is in the future has not been backdated.
	if at := t.IssuedAt.Add(p.config.backdating()); !t.IssuedAt.IsZero() &&
		at.Sub(now) <= v.opts.Leeway {
		t.IssuedAt = at
	}
	if err := raw.checkPurpose(); err != nil {
		return nil, err
	}
	if t.key, err = p.checkSignature(ctx, raw, now); err != nil {
		return nil, err
	}
	if err := raw.checkRecipient(&p.config); err != nil {
		return nil, err
	}
	if t.User, err = raw.userID(&p.config); err != nil {
		return nil, err
	}
	t.Claims, t.EmailClaim = tokenclaim.Of(text), EmailIn(raw.claims)
	if err := checkRequired(t.Claims, &p.config); err != nil {
		return nil, err
	}
	t.Email, t.ID, t.leewayEnd = t.EmailClaim.Usable(), raw.id(), t.ExpiresAt.Add(v.opts.Leeway)
	return t, nil
}

// checkSignature returns the key that signed a token.
func (p *provider) checkSignature(ctx context.Context, raw *rawToken, now time.Time) (
	*signingKey, error,
) {
	cached := p.keys.current.Load()
	set, err := p.keys.get(ctx, now)
	if err != nil {
		return nil, err
	}
	key, known, refusal := raw.verifyWith(set, &p.config)
	if refusal == nil || set != cached {
		return key, refusal
	}
	// Even a known id may have a new key, for example after a development provider restarts.
	newer, err := p.keys.refetch(ctx, set)
	switch {
	case err != nil && !known:
		return nil, err
	case err != nil || newer == set:
		return nil, refusal
	}
	key, _, refusal = raw.verifyWith(newer, &p.config)
	return key, refusal
}

// Explain returns a specific error for a token that neither Verify nor the server's own secret
// accepts, if it looks like a mistake in setting up a provider. Otherwise it returns nil.
func (v *Verifier) Explain(text string) error {
	if len(v.providers) == 0 {
		return nil
	}
	if len(text) > maxTokenBytes {
		return refuse("the token is longer than %d KiB; have its issuer include fewer claims",
			maxTokenBytes>>10)
	}
	raw := decode(text)
	if raw == nil {
		return refuse("the token is not a signed JWT; have its issuer return a JWT instead of an " +
			"opaque or encrypted token")
	}
	if p := v.providers[stringIn(raw.claims, "iss")]; p != nil {
		return refuse("the token's alg is HS256, an algorithm that is not accepted from the issuer "+
			"%q; have it sign with %s", p.config.Name, schemeNames)
	}
	return nil
}

// IssuerOf returns the iss of the provider whose name is the prefix of id, or "".
func (v *Verifier) IssuerOf(id ident.UserID) string {
	for iss, p := range v.providers {
		if strings.HasPrefix(string(id), p.config.Name+":") {
			return iss
		}
	}
	return ""
}

// Opens reports whether the token may open an account that was created by the provider iss.
func (t *Token) Opens(iss string) bool {
	return iss == t.Issuer.Issuer || slices.Contains(t.Issuer.FormerIssuers, iss)
}
