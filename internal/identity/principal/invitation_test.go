package principal_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
)

func FuzzToken(f *testing.F) {
	for _, seed := range []string{"", "room-42", "räume/1?", strings.Repeat("x", ident.MaxUserID), principal.NewInvitationToken("g")} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if g := principal.InvitationGroup(s); g != "" {
			if _, err := ident.ParseGroupID(string(g)); err != nil {
				t.Errorf("token %q names an invalid group: %v", s, err)
			}
		}
		g, err := ident.ParseGroupID(s)
		if err != nil {
			return
		}
		token := principal.NewInvitationToken(g)
		if principal.InvitationGroup(token) != g || url.QueryEscape(token) != token || token == principal.NewInvitationToken(g) {
			t.Errorf("group %q has the token %q", g, token)
		}
	})
}
