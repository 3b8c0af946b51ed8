package oauth

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
)

const (
	// tenantPlaceholder stands for the tenant in the documents for common and organizations.
	tenantPlaceholder = "{tenantid}"
	// personalTenant has all personal Microsoft accounts.
	personalTenant = "9188040d-6c67-4c5b-b112-36a304b66dad"
	guid           = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
)

var (
	microsoftIssuer = regexp.MustCompile(`^(.+)/(common|organizations|consumers|` + guid + `)/v2\.0$`)
	tenantIssuer    = regexp.MustCompile(`^(.+)/(` + guid + `)/v2\.0$`)
)

// tenants are the Microsoft directories whose users may sign in. Each is an issuer of its own.
type tenants struct {
	base     string // such as https://login.microsoftonline.com
	selector string // common, organizations, consumers or a tenant's id
}

func parseTenants(issuerURL string) (tenants, error) {
	m := microsoftIssuer.FindStringSubmatch(issuerURL)
	if m == nil {
		return tenants{}, errors.New("issuer must be https://login.microsoftonline.com/TENANT/v2.0, " +
			"where TENANT is common, organizations, consumers or a tenant's id in lowercase")
	}
	return tenants{m[1], m[2]}, nil
}

func (t tenants) issuerOf(tenant string) string { return t.base + "/" + tenant + "/v2.0" }

// include reports whether iss is the issuer of one of the tenants.
func (t tenants) include(iss string) bool {
	m := tenantIssuer.FindStringSubmatch(iss)
	if m == nil || m[1] != t.base {
		return false
	}
	switch t.selector {
	case "common":
		return true
	case "organizations":
		return m[2] != personalTenant
	case "consumers":
		return m[2] == personalTenant
	}
	return m[2] == t.selector
}

// check ties a token's issuer to its tenant and to its signing key.
func (t tenants) check(token *issuer.IDToken) error {
	tenant, _ := token.Claims["tid"].(string)
	switch keyIssuer := strings.Replace(token.KeyIssuer, tenantPlaceholder, tenant, 1); {
	case token.Issuer != t.issuerOf(tenant):
		return fmt.Errorf("the token's iss claim %.256q does not match its tid claim", token.Issuer)
	case !t.include(token.Issuer):
		return fmt.Errorf("the token is from the tenant %.64q, but the issuer setting allows only %s",
			tenant, t.selector)
	case keyIssuer != "" && keyIssuer != token.Issuer:
		return fmt.Errorf("the token's signing key is only for the issuer %.256q", token.KeyIssuer)
	}
	return nil
}
