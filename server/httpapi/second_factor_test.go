package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// With one replica, two of the nodes lack the user's shard.
func TestSecondFactor_onEveryNode_system(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3, "KALAMDB_CLUSTER_REPLICAS=1")
	const password = "long enough"
	for _, sql := range []string{
		"CREATE USER 'ana' WITH PASSWORD '" + password + "'", "CREATE NAMESPACE chat", "CREATE TABLE chat.t (id INT PRIMARY KEY)",
		"CREATE POLICY strong ON chat.t CHECK (MFA_VERIFIED() AND NOT IS_GUEST())",
	} {
		nodes[0].MustSQL(t, servertest.Root(), sql)
	}
	basic := servertest.Basic("ana", password)
	for _, s := range nodes {
		postAuth(t, s, wire.PathSQL, `{"sql": "INSERT INTO chat.t VALUES (9)"}`, 403, "strong", basic)
	}
	now := time.Now()
	ana := blackbox.Client{URL: nodes[1].URL, Authorization: blackbox.Basic("ana", password)}
	enrolled, err := ana.EnrolTOTP(t.Context(), password, now)
	if err != nil {
		t.Fatal(err)
	}
	bearer := servertest.Bearer(enrolled.AccessToken)
	login := func(node int, code string, status int, contains string) http.Header {
		t.Helper()
		body := fmt.Sprintf(`{"user": "ana", "password": %q, "code": %q}`, password, code)
		return postAuth(t, nodes[node%len(nodes)], wire.PathLogin, body, status, contains)
	}
	for i, s := range nodes {
		login(i, "", 401, "MFA_REQUIRED")
		postAuth(t, s, wire.PathSQL, `{"sql": "SELECT 1"}`, 401, "MFA_REQUIRED", basic)
		postAuth(t, s, "/mcp", `{}`, 401, "second factor", basic)
		s.MustSQL(t, bearer, "INSERT INTO chat.t VALUES ($1)", i)
	}
	next := blackbox.TOTPCode(enrolled.Secret, now.Add(blackbox.TOTPStep))
	login(2, next, 200, `"totp":true`)
	for i := range 5 {
		login(i, next, 401, "already been used")
	}
	if login(2, next, 403, "ACCOUNT_LOCKED").Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	login(0, enrolled.RecoveryCodes[0], 200, "access_token")
	login(1, enrolled.RecoveryCodes[0], 401, "already been used")

	file, _ := putImage(t, nodes[0], "chat/a.png", bearer)
	link := firstCell(nodes[0].MustSQL(t, bearer, "SELECT FILE_URL($1)", file))
	nodes[2].MustSQL(t, servertest.Root(), "ALTER USER 'ana' ACCOUNT LOCK")
	for i, s := range nodes {
		login(i, enrolled.RecoveryCodes[1], 403, "ACCOUNT_SUSPENDED")
		wantFailure(t, s, wire.PathMe, fault.AccountSuspended, bearer)
		wantFailure(t, s, link, fault.PermissionDenied)
	}
	nodes[1].MustSQL(t, servertest.Root(), "ALTER USER 'ana' ACCOUNT UNLOCK")
	for i, s := range nodes {
		wantFailure(t, s, wire.PathMe, fault.InvalidCredentials, bearer)
		login(i, enrolled.RecoveryCodes[1+i], 200, "access_token")
	}
}

func TestSecondFactor_guardsErasure(t *testing.T) {
	t.Parallel()
	testErasureNeedsSecondFactor(t, servertest.Start(t))
}

// Two of the nodes forward the statement.
func TestSecondFactor_guardsErasure_system(t *testing.T) {
	t.Parallel()
	testErasureNeedsSecondFactor(t, servertest.StartNodes(t, 3, "KALAMDB_CLUSTER_REPLICAS=1")...)
}

// newUserWithSecondFactor returns the tokens of one login from before and after the confirmation.
func newUserWithSecondFactor(t *testing.T, s *servertest.Server, name string) (spared, passed servertest.Header) {
	t.Helper()
	const password = "long enough"
	s.MustSQL(t, servertest.Root(), "CREATE USER $1 WITH PASSWORD $2", name, password)
	_, body := s.Do(t, http.MethodPost, wire.PathLogin,
		strings.NewReader(fmt.Sprintf(`{"user": %q, "password": %q}`, name, password)))
	var login struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal(body, &login); err != nil {
		t.Fatal(err)
	}
	client := blackbox.Client{URL: s.URL, Authorization: "Bearer " + login.Token}
	enrolled, err := client.EnrolTOTP(t.Context(), password, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return servertest.Bearer(login.Token), servertest.Bearer(enrolled.AccessToken)
}

func testErasureNeedsSecondFactor(t *testing.T, nodes ...*servertest.Server) {
	nodes[0].MustSQL(t, servertest.Root(), "CREATE NAMESPACE app")
	for i, s := range nodes {
		name := fmt.Sprint("ana", i)
		spared, passed := newUserWithSecondFactor(t, s, name)
		erase := "ERASE USER '" + name + "'"
		for _, sql := range []string{erase, erase + " WITH GROUPS"} {
			postAuth(t, s, wire.PathSQL, fmt.Sprintf(`{"sql": %q}`, sql), 403, "second factor", spared)
		}
		if t.Failed() {
			return
		}
		postAuth(t, s, wire.PathSQL, `{"sql": "CREATE PROCEDURE app.p() DO (`+erase+`)"}`, 400, "step", servertest.Root())
		s.MustSQL(t, spared, fmt.Sprintf("CREATE FLOW app.%s ON RUN DO (%s) WITH (retries = 0); RUN FLOW app.%[1]s", name, erase))
		servertest.Eventually(t, "the flow to be refused", func() bool {
			return len(s.MustSQL(t, passed, "SELECT 1 FROM system.flow_runs WHERE error LIKE '%second factor%'")[0].Rows) == 1
		})
		s.MustSQL(t, passed, erase)
	}
	newUserWithSecondFactor(t, nodes[0], "ben")
	nodes[0].MustSQL(t, servertest.Root(), "ERASE USER 'ben'")
}
