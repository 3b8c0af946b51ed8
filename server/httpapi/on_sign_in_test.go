package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// signInApp runs the recipes of docs/access/on-sign-in.md, with each request on the next node.
type signInApp struct {
	t        *testing.T
	provider *issuertest.SignIn
	nodes    []*servertest.Server
	requests int
}

func newSignInApp(t *testing.T) (_ *signInApp, env []string) {
	a := &signInApp{t: t, provider: issuertest.StartSignIn(t, "oidc")}
	return a, append(issuertest.SignInEnv("oidc", a.provider.URL),
		"KALAMDB_AUTH_ON_SIGN_IN=app.on_sign_in", "KALAMDB_AUTH_GUESTS=true", "KALAMDB_AUTH_SIGNUP=true",
		"KALAMDB_AUTH_SIGNUP_RATE=1000")
}

func (a *signInApp) node() *servertest.Server {
	a.requests++
	return a.nodes[a.requests%len(a.nodes)]
}

// query runs SQL as root, and checks that the response contains a text.
func (a *signInApp) query(sql, want string) {
	a.t.Helper()
	postAuth(a.t, a.node(), wire.PathSQL, fmt.Sprintf(`{"sql": %q}`, sql), http.StatusOK, want, servertest.Root())
}

func (a *signInApp) useRecipe(name string) {
	a.t.Helper()
	page, err := os.ReadFile("../../docs/access/on-sign-in.md")
	_, block, found := strings.Cut(string(page), "```sql "+name+"\n")
	if !found {
		a.t.Fatalf("no recipe %s: %v", name, err)
	}
	block, _, _ = strings.Cut(block, "```")
	a.query(block, "success")
}

func (a *signInApp) ticket(u issuertest.User) string {
	a.t.Helper()
	ticket, err := a.provider.Ticket(a.t.Context(), a.node().URL, a.node().URL, u)
	if err != nil {
		a.t.Fatal(err)
	}
	return exchangeBody(ticket)
}

func (a *signInApp) admits(path, body string, headers ...servertest.Header) (login wire.TokenResponse) {
	a.t.Helper()
	_, answer := a.node().Do(a.t, http.MethodPost, path, strings.NewReader(body), headers...)
	if err := json.Unmarshal(answer, &login); err != nil || login.AccessToken == "" {
		a.t.Fatalf("%s: %s, %v\n%s", path, answer, err, a.nodes[a.requests%len(a.nodes)].Log)
	}
	return login
}

func (a *signInApp) refuses(path, body string) {
	a.t.Helper()
	postAuth(a.t, a.node(), path, body, http.StatusBadRequest, "RAISED")
}

func (a *signInApp) checkRecipes() {
	const oldUser = `{"user": "old", "password": "long enough"}`
	const typed = `{"user": "eve", "password": "long enough", "email": "ana@example.com"}`
	person := issuertest.Person
	a.query("CREATE NAMESPACE app; CREATE USER 'old' WITH PASSWORD 'long enough'", "success")

	a.useRecipe("domain")
	for _, email := range []string{"eve@notexample.com", "eve@example.com.example.org", "eve@exämple.com", ""} {
		a.refuses(wire.PathExchange, a.ticket(person("eve", email, true)))
	}
	a.refuses(wire.PathExchange, a.ticket(person("eve", "eve@example.com", false)))
	a.refuses(wire.PathSignup, typed)
	a.refuses(wire.PathGuest, "{}")
	a.refuses(wire.PathLogin, oldUser)
	ben := a.admits(wire.PathExchange, a.ticket(person("ben", "Ben@Example.com", true)))

	a.useRecipe("invitation")
	a.refuses(wire.PathSignup, typed)
	a.refuses(wire.PathExchange, a.ticket(person("eve", "äna@example.com", true)))
	postAuth(a.t, a.node(), wire.PathSQL, `{"sql": "SELECT * FROM app.invited"}`, 404, "TABLE_NOT_FOUND", servertest.Bearer(ben.AccessToken))
	for range 2 {
		a.admits(wire.PathExchange, a.ticket(person("ana", "Ana@example.com", true)))
	}
	a.query("SELECT CONCAT(COUNT(*), ' users, ', (SELECT COUNT(*) FROM app.invited), ' left') FROM system.users", `"4 users, 0 left"`)

	a.useRecipe("guest")
	for i := range 6 {
		guest := a.admits(wire.PathGuest, "{}")
		a.query(fmt.Sprintf(`INSERT INTO app."%s".purchases VALUES ('payment %d', 500)`, guest.User.ID, i), "success")
		a.admits(wire.PathLogin, oldUser, servertest.Bearer(guest.AccessToken))
		a.admits(wire.PathExchange, a.ticket(person("ana", "", false)), servertest.Bearer(guest.AccessToken))
	}
	postAuth(a.t, a.node(), wire.PathLogin, oldUser, http.StatusOK, "no guest was passed on", servertest.Bearer("outdated"))
	a.query("SELECT CONCAT(GROUP_CONCAT(DISTINCT _owner), ' has ', SUM(cents)) FROM app.*.purchases", `"old has 3000"`)

	a.useRecipe("profile")
	for _, name := range []string{"Cy O'Neil", "A later name"} {
		cy := person("cy", "cy@example.com", true)
		cy.Claims["name"], cy.Claims["picture"] = name, "https://pictures.example/cy"
		id := a.admits(wire.PathExchange, a.ticket(cy)).User.ID
		a.query(fmt.Sprintf(`SELECT CONCAT(name, ' ', picture) FROM app."%s".profiles`, id), "Cy O'Neil https://pictures.example/cy")
	}
	a.admits(wire.PathLogin, oldUser)
}

// checkRaces has each new user sign in from two tabs at once. A profile must exist exactly with its
// account, also for a flow.
func (a *signInApp) checkRaces() {
	const users = 15
	a.query(`CREATE TABLE app.welcomed (id INT PRIMARY KEY, email TEXT);
		CREATE FLOW app.welcome ON INSERT OF app.profiles DO (
			INSERT INTO app.welcomed VALUES (1, (SELECT email FROM system.users WHERE id = EVENT.owner)))`, "success")
	var tabs []func()
	for i := range 2 * users {
		name := fmt.Sprint("racer", i/2)
		body, node := a.ticket(issuertest.Person(name, name+"@example.com", true)), a.nodes[i%len(a.nodes)]
		tabs = append(tabs, func() {
			if res, answer := node.Do(a.t, http.MethodPost, wire.PathExchange, strings.NewReader(body)); res.StatusCode != http.StatusOK {
				a.t.Errorf("%s: %s", name, answer)
			}
		})
	}
	var racing sync.WaitGroup
	for _, tab := range tabs {
		racing.Go(tab)
	}
	racing.Wait()
	a.query("SELECT CONCAT(COUNT(*), ' profiles') FROM app.*.profiles", fmt.Sprintf(`"%d profiles"`, users+2))
	servertest.Eventually(a.t, "the flow has found each account", func() bool {
		_, answer := a.node().Do(a.t, http.MethodPost, wire.PathSQL,
			strings.NewReader(`{"sql": "SELECT CONCAT(COUNT(email), ' found') FROM app.*.welcomed"}`), servertest.Root())
		return strings.Contains(string(answer), fmt.Sprintf(`"%d found"`, users))
	})
}

func TestOnSignIn_recipes(t *testing.T) {
	t.Parallel()
	a, env := newSignInApp(t)
	a.nodes = append(a.nodes, servertest.Start(t, env...))
	a.checkRecipes()
	a.checkRaces()
}

func TestOnSignIn_recipesOnSixNodes_system(t *testing.T) {
	a, env := newSignInApp(t)
	a.nodes = servertest.StartNodes(t, 6, env...)
	a.checkRecipes()
	a.checkRaces()
}
