package issuer

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Config describes one identity provider. Audience or AuthorizedParties is required; if both are
// set, a token must satisfy both.
type Config struct {
	// Name is the prefix of the provider's accounts, whose ids are "name:sub". It has up to 32
	// lowercase letters, digits, underscores and hyphens, and starts with a letter.
	Name string
	// Issuer is the exact value of the iss claim.
	Issuer string
	// JWKSURL is the address of the provider's public keys. If it is empty, the address comes from
	// the OpenID Connect discovery document under Issuer.
	JWKSURL string
	// Audience lists the accepted values of the aud claim.
	Audience []string
	// AuthorizedParties lists the accepted values of the azp claim, or of client_id in a token
	// without azp.
	AuthorizedParties []string
	// FormerIssuers lists earlier values of Issuer. The accounts created under them stay usable
	// after the provider has moved. Tokens with these values are not accepted.
	FormerIssuers []string
	// Require maps the names of claims to the value that each must have, as TOKEN_CLAIM returns it.
	// A claim that is a list must contain the value.
	Require map[string]string
}

var validName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`)

// Validate returns an INVALID_PARAMETER error for the first mistake in a list of providers.
func Validate(configs []Config) error {
	for i, c := range configs {
		if err := c.validate(configs[:i]); err != nil {
			return fault.New(fault.InvalidParameter, "issuer %d (%.64q): %v", i+1, c.Name, err)
		}
	}
	return nil
}

func (c *Config) validate(earlier []Config) error {
	switch {
	case !validName.MatchString(c.Name):
		return errors.New("name must start with a lowercase letter and have at most 32 lowercase " +
			"letters, digits, underscores and hyphens")
	case c.Issuer == "":
		return errors.New("issuer is required; set it to the iss claim of the provider's tokens")
	case len(c.Audience) == 0 && len(c.AuthorizedParties) == 0:
		return errors.New("audience or azp is required, so that tokens for other apps are refused")
	case slices.Contains(slices.Concat(c.Audience, c.AuthorizedParties, c.FormerIssuers), ""):
		return errors.New("audience, azp and former_issuers must not contain an empty string")
	}
	if _, ok := c.Require[""]; ok {
		return errors.New("require must not have a claim with an empty name")
	}
	for _, other := range earlier {
		if other.Name == c.Name {
			return errors.New("the name is used twice; give each issuer its own")
		}
		if other.Issuer == c.Issuer {
			return fmt.Errorf("%q has the same issuer; use one entry with a list in audience or azp",
				other.Name)
		}
	}
	if c.JWKSURL != "" {
		if err := checkURL(c.JWKSURL, true); err != nil {
			return fmt.Errorf("jwks_url %w", err)
		}
		return nil
	}
	if err := checkURL(c.Issuer, true); err != nil {
		return fmt.Errorf("without jwks_url, issuer %w", err)
	}
	if strings.ContainsAny(c.Issuer, "?#") {
		return errors.New("without jwks_url, issuer must not have a query or fragment")
	}
	return nil
}

// entraHosts are the hosts in the iss of Microsoft Entra's public and national clouds. Azure AD B2C
// (b2clogin.com) is another service, whose iat is exact: correcting it would revive revoked tokens.
var entraHosts = []string{
	"login.microsoftonline.com", "sts.windows.net", "login.microsoftonline.us",
	"login.partner.microsoftonline.cn", "login.chinacloudapi.cn", "sts.chinacloudapi.cn",
	"login.sovcloud-identity.fr", "login.sovcloud-identity.de", "login.sovcloud-identity.sg",
}

// backdating returns how far the provider sets iat before the time at which it issues a token.
func (c *Config) backdating() time.Duration {
	host, _, _ := strings.Cut(strings.TrimPrefix(c.Issuer, "https://"), "/")
	if slices.Contains(entraHosts, host) || strings.HasSuffix(host, ".ciamlogin.com") { // External ID
		return 5 * time.Minute
	}
	return 0
}

// checkURL refuses an address from which keys can't be fetched safely. Its error continues a
// sentence that starts with the address's name.
func checkURL(address string, allowLoopbackHTTP bool) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return errors.New("must be a URL such as https://auth.example.com")
	case u.User != nil:
		return errors.New("must not contain a user or password")
	case u.Scheme == "http" && !(allowLoopbackHTTP && isLoopback(u.Hostname())):
		return fmt.Errorf("must use https for %.128q; plain http is allowed only for a provider on "+
			"a loopback address", u.Host)
	}
	return nil
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && addr.Unmap().IsLoopback()
}
