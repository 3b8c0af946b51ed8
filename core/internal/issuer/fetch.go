package issuer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
)

// Limits of one fetch, which includes discovery.
const (
	fetchTimeout     = 5 * time.Second
	maxDocumentBytes = 512 << 10
	maxHeaderBytes   = 64 << 10
	maxRedirects     = 3
)

// Keys are cached for the max-age of their response, within these bounds.
const (
	minKeyTTL = time.Minute
	maxKeyTTL = 10 * time.Minute
)

// fetcher downloads one provider's keys. Addresses come only from the configuration and from the
// provider's responses, never from a token.
type fetcher struct {
	config *Config
	client *http.Client
	// local is true for a provider on a loopback address. Only such a provider may refer the
	// server to a plain http address.
	local bool
	// acceptsIssuer reports whether a discovery document may name an issuer.
	acceptsIssuer  func(string) bool
	needsEndpoints bool // of a sign-in
}

func newFetcher(c *Config) *fetcher {
	u, err := url.Parse(cmp.Or(c.JWKSURL, c.Issuer))
	f := &fetcher{config: c, local: err == nil && isLoopback(u.Hostname())}
	f.acceptsIssuer = func(iss string) bool { return iss == c.Issuer }
	f.client = &http.Client{
		Transport: &http.Transport{
			DialContext:            drill.Guard(new(net.Dialer)),
			ForceAttemptHTTP2:      true,
			Proxy:                  http.ProxyFromEnvironment,
			DisableKeepAlives:      true, // fetches are minutes apart
			TLSHandshakeTimeout:    fetchTimeout,
			MaxResponseHeaderBytes: maxHeaderBytes,
		},
		CheckRedirect: f.checkRedirect,
	}
	return f
}

func (f *fetcher) checkRedirect(next *http.Request, earlier []*http.Request) error {
	if len(earlier) > maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	if err := checkURL(next.URL.String(), f.local); err != nil {
		return fmt.Errorf("a redirect %w", err)
	}
	return nil
}

// fetch returns the provider's current keys. The caller sets their fetch time.
func (f *fetcher) fetch(ctx context.Context) (*keySet, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	metadata := &Metadata{JWKSURL: f.config.JWKSURL}
	if metadata.JWKSURL == "" {
		switch err := f.discover(ctx, metadata); {
		case err != nil && f.needsEndpoints:
			return nil, fmt.Errorf("discovery: %w", err)
		case err != nil:
			return nil, fmt.Errorf("discovery (set jwks_url if the provider has none): %w", err)
		}
	}
	address := metadata.JWKSURL
	document, header, err := f.get(ctx, address)
	if err != nil {
		return nil, err
	}
	set := &keySet{ttl: keyTTL(header), metadata: metadata}
	if set.keys, set.skipped, err = parseKeys(document); err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return set, nil
}

// discover reads the provider's metadata, by OpenID Connect Discovery 1.0, section 4.
func (f *fetcher) discover(ctx context.Context, m *Metadata) error {
	issuer := f.config.Issuer
	document, _, err := f.get(ctx, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return err
	}
	// A member of the wrong type is left empty, and matters only if it is needed.
	var wrongType *json.UnmarshalTypeError
	err = json.Unmarshal(document, m)
	if err != nil && (!errors.As(err, &wrongType) || m.Issuer == "") {
		return errors.New("the response is not a discovery document")
	}
	if !f.acceptsIssuer(m.Issuer) {
		return fmt.Errorf("the document is for the issuer %.256q, not %q", m.Issuer, issuer)
	}
	if err := checkURL(m.JWKSURL, f.local); err != nil {
		return fmt.Errorf("jwks_uri %w", err)
	}
	if f.needsEndpoints {
		return m.checkEndpoints(f.local)
	}
	return nil
}

func (f *fetcher) get(ctx context.Context, address string) ([]byte, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Accept", "application/json, application/jwk-set+json")
	req.Header.Set("User-Agent", "KalamDB")
	res, err := f.client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return nil, nil, fmt.Errorf("%s returned status %d", address, res.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxDocumentBytes+1))
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", address, err)
	}
	if len(body) > maxDocumentBytes {
		return nil, nil, fmt.Errorf("%s is larger than %d KiB", address, maxDocumentBytes>>10)
	}
	return body, res.Header, nil
}

func keyTTL(header http.Header) time.Duration {
	ttl := maxKeyTTL
	directives := strings.ToLower(strings.Join(header.Values("Cache-Control"), ","))
	for directive := range strings.SplitSeq(directives, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(directive), "="); name {
		case "no-cache", "no-store":
			ttl = 0
		case "max-age":
			if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
				ttl = min(ttl, time.Duration(seconds)*time.Second)
			}
		}
	}
	return max(ttl, minKeyTTL)
}
