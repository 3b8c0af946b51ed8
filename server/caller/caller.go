// Package caller identifies the sender of a request, by its credentials or, if configured, by its
// local address. It also keeps web pages of strangers from using a browser's place on this host.
//
// It checks no passwords and tokens itself, knows no answers and keeps no
// state.
package caller

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/server/internal/devhost"
)

// These are looked up for every request, so they are converted only once.
var (
	headerUserID  = http.CanonicalHeaderKey(wire.HeaderUserID)
	headerGroupID = http.CanonicalHeaderKey(wire.HeaderGroupID)
)

// Auth checks credentials. core/auth.Service is one.
type Auth interface {
	// Verify returns the identity in an access token.
	Verify(ctx context.Context, accessToken string) (session.Identity, error)
	// Basic returns the identity of a user and password.
	Basic(ctx context.Context, user, password string) (session.Identity, error)
	// ActAs returns id acting for user, if its role allows that.
	ActAs(ctx context.Context, id session.Identity, user string) (session.Identity, error)
	// Current returns an error when id, which was returned before, is void now.
	Current(id session.Identity) error
	// Trusted returns root for "", else user with their stored role or role user.
	Trusted(ctx context.Context, user string) (session.Identity, error)
}

// Resolver tells who is asking. It is safe for concurrent use.
type Resolver struct {
	Auth              Auth
	Dev               bool     // loopback peers need no credentials
	TrustedUserHeader bool     // loopback peers may name the user by X-USER-ID
	AllowedOrigins    []string // besides the server's own
	// Proxies are believed whom they pass on: see Client.
	Proxies []netip.Prefix
	Logger  *slog.Logger // is told of refused origins; nil for none

	told toldOrigins
}

// Identify returns the identity that r asks as, its acting user set from
// X-USER-ID. A request without credentials is a fault.AuthRequired.
func (c *Resolver) Identify(r *http.Request) (session.Identity, error) {
	user, named, err := userHeader(r)
	if err != nil {
		return session.Identity{}, err
	}
	hasAuthorization := len(r.Header["Authorization"]) > 0
	// A trusted proxy vouches only for X-USER-ID, and may pass on the client's other headers.
	if hasAuthorization || c.Dev {
		if user, err = decodeID(r, wire.HeaderUserID, user); err != nil {
			return session.Identity{}, err
		}
	}
	if !hasAuthorization {
		return c.withoutCredentials(r, user, named)
	}
	id, err := c.credentials(r)
	if err == nil {
		err = lanpeer.CheckRole(r.Context(), id.Role)
	}
	if err != nil {
		return session.Identity{}, err
	}
	if !named {
		return id, nil
	}
	return c.Auth.ActAs(r.Context(), id, user)
}

// HasCredentials reports whether Identify has anything to go by: without it a
// WebSocket may still authenticate by its first message.
func (c *Resolver) HasCredentials(r *http.Request) bool {
	if len(r.Header.Values("Authorization")) > 0 {
		return true
	}
	_, named, err := userHeader(r)
	return Loopback(r) && (c.Dev || c.TrustedUserHeader && (named || err != nil))
}

func (c *Resolver) withoutCredentials(
	r *http.Request, user string, named bool,
) (session.Identity, error) {
	switch {
	case !Loopback(r):
	case c.Dev:
		if !Local(r) {
			return session.Identity{}, fault.New(fault.PermissionDenied,
				"requests without credentials must use a loopback host and no proxy, but this "+
					"one was sent to %.64q; log in, or send it directly to http://localhost",
				r.Host)
		}
		return c.Auth.Trusted(r.Context(), user)
	case c.TrustedUserHeader && named:
		return c.Auth.Trusted(r.Context(), user)
	}
	return session.Identity{}, fault.New(fault.AuthRequired,
		"no credentials; send Authorization: Bearer with a token from %s, or use Basic "+
			"authentication", wire.PathLogin)
}

func (c *Resolver) credentials(r *http.Request) (session.Identity, error) {
	bad := func(why string) (session.Identity, error) {
		return session.Identity{}, fault.New(fault.InvalidCredentials,
			"the Authorization header %s", why)
	}
	values := r.Header["Authorization"]
	if len(values) > 1 {
		return bad("must be sent only once")
	}
	if token, ok := Bearer(r); ok {
		return c.Auth.Verify(r.Context(), token)
	}
	if user, password, ok := r.BasicAuth(); ok {
		return c.Auth.Basic(c.Context(r), user, password)
	}
	return bad("must be Bearer with a token, or Basic with a user and password")
}

// Context returns the context of r with the address of its client, for logins.
func (c *Resolver) Context(r *http.Request) context.Context {
	return auth.WithSource(r.Context(), Address(c.Client(r)))
}

// Bearer returns the token of the Authorization header.
func Bearer(r *http.Request) (string, bool) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	token = strings.TrimSpace(token)
	return token, ok && token != "" && strings.EqualFold(scheme, "Bearer")
}

// userHeader returns the user that X-USER-ID names. An empty header is an
// error: it must not stand for no header, which gives more rights.
func userHeader(r *http.Request) (user string, named bool, err error) {
	values := r.Header[headerUserID]
	switch {
	case len(values) == 0:
		return "", false, nil
	case len(values) > 1 || values[0] == "":
		return "", false, fault.New(fault.InvalidParameter,
			"%s must contain exactly one user id", wire.HeaderUserID)
	}
	return values[0], true, nil
}

// Address returns the address in host:port, or all of it when there is no port.
func Address(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return hostport
}

// Loopback reports whether r's peer is on this host.
func Loopback(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && peer.Addr().Unmap().IsLoopback()
}

// Local reports whether r came from this host to a name of this host, and so
// neither from a page that rebinds its name nor through a proxy.
func Local(r *http.Request) bool {
	return Loopback(r) && devhost.IsLoopback(r.Host) && !ThroughProxy(r)
}
