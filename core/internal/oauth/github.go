package oauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"golang.org/x/oauth2"

	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
)

// githubMetadata replaces discovery, since GitHub signs users in without OpenID Connect.
func (p *Provider) githubMetadata() *issuer.Metadata {
	return &issuer.Metadata{
		AuthorizationURL: p.issuer + "/login/oauth/authorize",
		TokenURL:         p.issuer + "/login/oauth/access_token",
	}
}

// githubAPI returns the address of the REST API of github.com, a site under ghe.com, or a GitHub
// Enterprise Server.
func githubAPI(site string) string {
	if site == defaultIssuers[github] || strings.HasSuffix(site, ".ghe.com") {
		return strings.Replace(site, "://", "://api.", 1)
	}
	return site + "/api/v3"
}

// githubIdentity returns a token's user. The subject is the numeric id, because a login name can
// pass to someone else. The address in the profile is optional and has no flag for verification.
func (p *Provider) githubIdentity(ctx context.Context, token *oauth2.Token) (
	Identity, claimSet, error,
) {
	api := githubAPI(p.issuer)
	var claims claimSet
	if err := p.getJSON(ctx, api+"/user", token, &claims); err != nil {
		return Identity{}, nil, err
	}
	number, _ := claims["id"].(json.Number)
	id, err := number.Int64()
	if err != nil || id <= 0 {
		return Identity{}, nil, errors.New("the user has no id")
	}
	var emails []struct {
		Email             string
		Primary, Verified bool
	}
	if err := p.getJSON(ctx, api+"/user/emails?per_page=100", token, &emails); err != nil {
		return Identity{}, nil,
			fmt.Errorf("%w (a GitHub App needs the permission to read email addresses)", err)
	}
	identity := Identity{Issuer: p.issuer, Subject: strconv.FormatInt(id, 10)}
	for _, e := range emails {
		if !e.Primary {
			continue
		}
		identity.Email = issuer.EmailIn(map[string]any{"email": e.Email}).Address
		if e.Verified {
			identity.Trust = Verified
		}
	}
	return identity, githubClaims(claims), nil
}

// githubClaims adds OpenID Connect's names to a profile, and removes its links into the API.
func githubClaims(profile claimSet) claimSet {
	maps.DeleteFunc(profile, func(name string, _ any) bool {
		return strings.HasSuffix(name, "url") && name != "avatar_url" && name != "html_url"
	})
	profile.addMissing(claimSet{
		"name": profile["login"], "preferred_username": profile["login"],
		"picture": profile["avatar_url"],
	})
	return profile
}
