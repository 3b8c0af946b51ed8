package oauth_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/oauth"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func newClaimsRig(t *testing.T, kind, scopes string) *rig {
	r := newRig(t, kind, func(c *oauth.Config, _ *issuertest.SignIn) { c.Scopes = scopes })
	r.options.WithClaims = true
	r.restart()
	return r
}

func (r *rig) wantClaims(v visit, want object) {
	r.t.Helper()
	want["iss"], want["sub"] = r.provider.URL, "1"
	if r.provider.Kind != "github" {
		want["aud"] = issuertest.ClientID
	}
	text, _ := json.Marshal(want)
	if got := r.identity(v).Claims; string(got) != string(text) {
		r.t.Errorf("got %.500s, want %.500s", got, text)
	}
}

func TestClaims_oidc(t *testing.T) {
	t.Parallel()
	r := newClaimsRig(t, "oidc", "profile email")
	v := r.begin(user{
		Claims: object{"sub": "1", "email": "a@x.example", "email_verified": true, "team": 9007199254740993, "at_hash": "x"},
		Info:   object{"sub": "1", "email": "b@x.example", "team": 2, "name": "Ana", "badge": 9007199254740995, "access_token": "x"},
	})
	if got := v.request.Get("scope"); got != "openid email profile" {
		t.Errorf("the scope is %q", got)
	}
	r.wantClaims(v, object{"email": "a@x.example", "email_verified": true, "team": 9007199254740993, "name": "Ana", "badge": 9007199254740995})
	r.wantClaims(r.begin(user{Claims: object{"sub": "1", "email": "a@x.example"}, Info: object{"sub": "1", "email_verified": true}}),
		object{"email": "a@x.example", "email_verified": false})
	groups := strings.Repeat("g", 10100)
	r.wantClaims(r.begin(user{Claims: object{"sub": "1"}, Info: object{"sub": "1", "groups": groups}}), object{"groups": groups})
	r.refused(r.begin(user{Claims: object{"sub": "1"}, Info: object{"sub": "1", "groups": groups + groups[:200]}}),
		fault.InvalidCredentials, `"groups" is the largest`)
}

func TestClaims_github(t *testing.T) {
	t.Parallel()
	r := newClaimsRig(t, "github", "")
	for name, want := range map[any]string{nil: "cat", "Mona": "Mona"} {
		r.wantClaims(r.begin(user{
			Claims: object{"id": 1, "login": "cat", "name": name, "bio": nil, "email": "public@x.example", "avatar_url": "a", "repos_url": "r"},
			Info:   []object{{"email": "o@x.example", "primary": true, "verified": true}},
		}), object{"id": 1, "login": "cat", "preferred_username": "cat", "name": want, "avatar_url": "a", "picture": "a",
			"email": "o@x.example", "email_verified": true})
	}
}

func TestClaims_appleName(t *testing.T) {
	t.Parallel()
	const field = `{"name": {"firstName": "Anabella", "lastName": "Núñez"}, "email": "boss@x.example", "sub": "2"}`
	r := newClaimsRig(t, "apple", "")
	post := func(signed object, field string) visit {
		v := r.begin(claims(signed))
		v.response.Set("user", field)
		var err error
		if v.response, err = r.CallbackQuery(v.response); err != nil || strings.Contains(v.response.Encode(), "Anabella") {
			t.Fatal(v.response, err)
		}
		return v
	}
	plain := object{"sub": "1"}
	first := post(plain, field)
	if got := first.request.Get("scope"); got != "email name" {
		t.Errorf("the scope is %q", got)
	}
	r.wantClaims(first, object{"name": "Anabella Núñez", "given_name": "Anabella", "family_name": "Núñez"})
	r.wantClaims(post(object{"sub": "1", "name": "Signed"}, field), object{"name": "Signed", "given_name": "Anabella", "family_name": "Núñez"})
	for _, invalid := range []string{"", "{", `{"name": 1}`,
		strings.Replace(field, "ñ", `\n`, 1), strings.Replace(field, "ñ", strings.Repeat("n", 600), 1)} {
		r.wantClaims(post(plain, invalid), object{})
	}
	other := post(plain, "")
	other.response["kalam_name"] = first.response["kalam_name"]
	r.wantClaims(other, object{})
	r = newClaimsRig(t, "oidc", "")
	r.wantClaims(post(plain, field), object{})
}

func TestService_Start_prompt(t *testing.T) {
	t.Parallel()
	const both, refused = "login_hint=a%26b&prompt=select_account", "refused"
	for kind, cases := range map[string]map[string]string{
		"oidc": {"": "", both: both, "prompt=login+consent+login": "prompt=login+consent", "prompt=none+login": refused,
			"prompt=x": refused, "login_hint=a%0Ab": refused, "login_hint=" + strings.Repeat("a", 1025): refused},
		"google":    {both: both, "prompt=login": refused},
		"github":    {both: "login=a%26b&prompt=select_account", "prompt=none": refused},
		"apple":     {both: "", "prompt=login": refused},
		"microsoft": {both: "prompt=select_account", "login_hint=a": "login_hint=a", "prompt=login+consent": refused},
	} {
		r := newRig(t, kind, func(c *oauth.Config, p *issuertest.SignIn) {
			if kind == "microsoft" {
				c.Issuer += "/common/v2.0"
				p.Metadata = object{"issuer": c.Issuer}
			}
		})
		for given, want := range cases {
			query, _ := url.ParseQuery(given + "&redirect_to=" + issuertest.AppURL)
			location, _, err := r.Start(t.Context(), "p", callbackURL, query)
			u, _ := url.Parse(location)
			sent := u.Query()
			got := url.Values{"prompt": sent["prompt"], "login": sent["login"], "login_hint": sent["login_hint"]}.Encode()
			if fault.Is(err, fault.InvalidParameter) {
				got = refused
			}
			if got != want {
				t.Errorf("%s, %.50s: got %q, %v, want %q", kind, given, got, err, want)
			}
		}
		v := r.begin(ana)
		v.response.Set("error", "login_required")
		r.refused(v, fault.AuthRequired, "without prompt=none")
	}
}
