package caller

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/server/internal/devhost"
)

// CheckOrigin refuses a request that a browser sends for a page of another
// origin than the server's own or the allowed ones. In development the pages of this host
// may call, on whatever port they are.
func (c *Resolver) CheckOrigin(r *http.Request) error {
	origin := r.Header.Get("Origin")
	if origin == "" || c.Allowed(origin) || devhost.FromLANPage(r) {
		return nil
	}
	u, err := url.Parse(origin)
	if err == nil && u.Host != "" &&
		(strings.EqualFold(u.Host, r.Host) || c.Dev && devhost.IsLoopback(u.Host) && Loopback(r)) {
		return nil
	}
	if c.Logger != nil && c.told.add(origin) {
		c.Logger.Warn("rejected a request from an origin that is not allowed; if it is yours, "+
			"add it to auth.allowed_origins",
			"origin", fmt.Sprintf("%.64q", origin))
	}
	return fault.New(fault.PermissionDenied,
		"origin %.64q is not allowed to call this server; add it to auth.allowed_origins", origin)
}

// Allowed reports whether an origin is one of the allowed ones.
func (c *Resolver) Allowed(origin string) bool {
	return slices.Contains(c.AllowedOrigins, origin) ||
		slices.Contains(c.AllowedOrigins, anyLocalOrigin) && localOrigin.MatchString(origin)
}

// anyLocalOrigin, in the allowed origins, stands for all that match localOrigin.
const anyLocalOrigin = "loopback"

var localOrigin = regexp.MustCompile(`^https?://(localhost|127\.0\.0\.1|\[::1\])(:[0-9]+)?$`)

// toldOrigins are the refused origins that the log has, so that each is there once. No
// more than mostTold are: anybody can send one.
type toldOrigins struct {
	mu   sync.Mutex
	seen []string
}

const mostTold = 100

func (t *toldOrigins) add(origin string) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.seen) >= mostTold || slices.Contains(t.seen, origin) {
		return false
	}
	t.seen = append(t.seen, strings.Clone(origin[:min(len(origin), 64)]))
	return true
}

// ownPorts are left out of an origin.
var ownPorts = map[string]string{"http": "80", "https": "443"}

// CheckAllowed returns an error for an allowed origin that no browser ever sends: they
// write scheme, host and a port that is not the scheme's own, in small letters
// (https://html.spec.whatwg.org/multipage/browsers.html#ascii-serialisation-of-an-origin).
func CheckAllowed(origin string) error {
	if origin == anyLocalOrigin {
		return nil
	}
	u, err := url.Parse(origin)
	if err != nil || u.Scheme == "" || u.Hostname() == "" || strings.Contains(origin, "*") {
		return fmt.Errorf("%q is not an origin such as https://app.example.com", origin)
	}
	sent := strings.ToLower(u.Scheme) + "://" + strings.ToLower(u.Host)
	if port := u.Port(); port != "" && port == ownPorts[strings.ToLower(u.Scheme)] {
		sent = strings.TrimSuffix(sent, ":"+port)
	}
	if origin != sent {
		return fmt.Errorf("%q never matches, because browsers send %q; use that instead",
			origin, sent)
	}
	return nil
}
