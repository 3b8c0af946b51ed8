package openapi_test

import (
	"net/url"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func callOAuth(c client) {
	provider := issuertest.StartSignIn(c.t, "oidc")
	c.server = servertest.Start(c.t, issuertest.SignInEnv("oidc", provider.URL)...)
	ana := issuertest.Person("1", "ana@example.com", true)
	browser := c.as(nil)
	browser.call("listProviders", 200, nil)
	browser.call("startSignIn", 403, args{"name": "oidc", "redirect_to": "https://other.example/"})
	started := browser.call("startSignIn", 302,
		args{"name": "oidc", "redirect_to": issuertest.AppURL, "code_challenge": issuertest.Challenge})
	response, err := provider.Authorize(started.header.Get("Location"), ana)
	if err != nil {
		c.t.Fatal(err)
	}
	browser.call("postSignInCallback", 303,
		args{"name": "oidc", "Content-Type": "application/x-www-form-urlencoded", "body": response.Encode()})
	finished := c.as(servertest.With("Cookie", started.header.Get("Set-Cookie"))).call("finishSignIn", 302,
		args{"name": "oidc", "state": response.Get("state"), "code": response.Get("code")})
	end, err := url.Parse(finished.header.Get("Location"))
	if err != nil {
		c.t.Fatal(err)
	}
	fragment, _ := url.ParseQuery(end.Fragment)
	c.call("exchangeTicket", 200, body(`{"ticket": %q, "verifier": %q, "link": true, "password": %q}`,
		fragment.Get("kalam_ticket"), issuertest.Verifier, servertest.RootPassword))
	c.call("unlinkProvider", 200, body(`{"name": "oidc", "password": %q}`, servertest.RootPassword))
}
