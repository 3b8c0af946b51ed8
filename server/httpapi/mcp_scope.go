package httpapi

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
)

// checkScope returns an error if the claims are those of an issuer's token that lacks one of the
// endpoint's scopes. Passwords, API keys and the server's own tokens have no scopes.
func (m *MCP) checkScope(claims tokenclaim.Set) error {
	if len(m.Scopes) == 0 {
		return nil
	}
	if issuer, _ := claims.Text("iss"); !slices.Contains(m.Issuers, issuer) {
		return nil
	}
	scope, scp := scopesIn(claims, "scope"), scopesIn(claims, "scp")
	for _, want := range m.Scopes {
		// Microsoft Entra grants a request for api://app/mcp as mcp, in scp.
		short := want[strings.LastIndexByte(want, '/')+1:]
		if !slices.Contains(scope, want) && !slices.Contains(scp, want) && !slices.Contains(scp, short) {
			return fault.New(fault.PermissionDenied, "the token lacks the scope %q, which MCP needs "+
				"(mcp.scope); sign in again and grant it", want)
		}
	}
	return nil
}

// scopesIn returns the scopes in a claim, which is a list or a text with spaces between them.
func scopesIn(claims tokenclaim.Set, name string) []string {
	text, _ := claims.Text(name)
	var list []string
	if json.Unmarshal([]byte(text), &list) == nil {
		return list
	}
	return strings.Fields(text)
}
