package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_RecoverAlone loses two of three nodes for good, and goes on with the third as
// docs/operate/cluster.md says: alone, then as the first node of a new cluster.
func TestCluster_RecoverAlone(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	last := c.Node(3)
	root := c.Root(3)
	testkit.Must(t, root, "CREATE NAMESPACE kept; CREATE USER TABLE kept.u (id BIGINT PRIMARY KEY);"+
		"CREATE SHARED TABLE kept.s (id BIGINT PRIMARY KEY, v TEXT) WITH (FLUSH_POLICY = 'none')")
	testkit.Must(t, root, "INSERT INTO kept.s VALUES (-1, 'cold')")
	testkit.Must(t, root, "FLUSH TABLE kept.s")
	testkit.Eventually(t, "the row is cold", func() bool {
		got := testkit.Must(t, root, "SELECT status FROM system.jobs WHERE kind = 'flush'")
		return fmt.Sprint(got.Rows) == "[[completed]]"
	})
	testkit.Must(t, root, "CREATE USER 'ann' WITH PASSWORD 'a-password-of-tests' ROLE user")
	token := login(t, last, "ann", "a-password-of-tests")
	// The old cluster gets to a later term than the new one will.
	for _, to := range []int{1, 2, 3} {
		testkit.Must(t, root, fmt.Sprint("CLUSTER TRANSFER LEADER OF 0 TO ", to))
		c.Settle()
	}
	testkit.Must(t, root, "CREATE NAMESPACE late")
	resume := pausedFlow(t, root)
	c.Node(1).Kill()
	// What is answered from here on the third node has, too, maybe without knowing that it is
	// to be applied.
	const rows = 60
	for i := range rows {
		testkit.Must(t, c.User(2, fmt.Sprintf("u%d", i%7)), fmt.Sprintf(
			"BEGIN; INSERT INTO kept.s VALUES (%[1]d, 'v'); INSERT INTO kept.u VALUES (%[1]d); COMMIT", i))
	}
	c.Node(2).Kill()
	last.Kill()

	member := last.Config(t)
	last.Configure(t, member[:2]...)
	binary := testkit.Binary(t, c.Program)
	if err := last.Launch(t, binary); err == nil || !strings.Contains(err.Error(), "recover --alone") {
		t.Fatalf("without its cluster settings the node starts: err = %v", err)
	}
	recoverAlone := func() (string, error) {
		out, err := exec.CommandContext(t.Context(), binary, "--config", last.Dir+"/kalamdb.toml",
			"recover", "--alone").CombinedOutput()
		return string(out), err
	}
	if out, err := recoverAlone(); err == nil || !strings.Contains(out, "cluster.secret") {
		t.Errorf("without the settings of the cluster: %v\n%s", err, out)
	}
	last.Configure(t, member...)
	if out, err := recoverAlone(); err != nil || strings.Contains(out, "rows are missing") {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	if out, err := recoverAlone(); err == nil || !strings.Contains(out, "does not belong to a cluster") {
		t.Errorf("a second time: %v\n%s", err, out)
	}

	whole := func() {
		t.Helper()
		testkit.WantRows(t, root, "SELECT COUNT(*), MIN(v) FROM kept.s", []string{fmt.Sprint(rows + 1), "cold"})
		found := 0
		for i := range 7 {
			got := testkit.Must(t, c.User(3, fmt.Sprintf("u%d", i)), "SELECT id FROM kept.u")
			found += len(got.Rows)
		}
		if found != rows {
			t.Errorf("the users have %d rows, want %d", found, rows)
		}
		user := &blackbox.Client{URL: last.URL, Authorization: "Bearer " + token}
		testkit.WantRows(t, user, "SELECT CURRENT_USER_ID()", []string{"ann"})
	}
	last.Configure(t, member[:2]...)
	c.Restart(3)
	whole()
	resume(root)
	testkit.Must(t, root, "INSERT INTO kept.s VALUES (1000, 'alone')")
	testkit.Must(t, root, "DELETE FROM kept.s WHERE id = 1000")
	if err := last.Stop(); err != nil {
		t.Fatal(err)
	}

	// The first node of a new cluster, that those of the old one can't talk to.
	last.Configure(t, member...)
	if err := last.Launch(t, binary); err == nil || !strings.Contains(err.Error(), "cluster.nodes") {
		t.Errorf("with the nodes of the old cluster: err = %v", err)
	}
	nodes := strings.Split(member[3], ", ")
	member[3] = "cluster.nodes = [" + nodes[len(nodes)-1]
	last.Configure(t, member...)
	c.Restart(3)
	whole()
	testkit.Must(t, root, "CREATE SHARED TABLE late.s (id BIGINT PRIMARY KEY)")
	testkit.Must(t, root, "FLUSH TABLE kept.s")
	testkit.Eventually(t, "the new cluster runs jobs", func() bool {
		got := testkit.Must(t, root, "SELECT status FROM system.jobs WHERE kind = 'flush'")
		return fmt.Sprint(got.Rows) == "[[completed] [completed]]"
	})
	old := c.Node(2)
	if err := old.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "another cluster") {
		t.Errorf("a node of the old cluster: err = %v", err)
	}
	testkit.WantRows(t, root, "SELECT node FROM system.nodes", []string{"3"})
	last.Kill()
	last.Configure(t, member[:2]...)
	if err := last.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "recover --alone") {
		t.Errorf("a member again, it starts without its cluster settings: err = %v", err)
	}
}

// login returns a token of a user.
func login(t *testing.T, n *cluster.Node, user, password string) string {
	t.Helper()
	body := strings.NewReader(fmt.Sprintf(`{"user": %q, "password": %q}`, user, password))
	resp, err := http.Post(n.URL+"/v1/api/auth/login", "application/json", body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var tokens struct {
		AccessToken string `json:"access_token"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&tokens); err != nil || tokens.AccessToken == "" {
		t.Fatalf("login: %d, %v", resp.StatusCode, err)
	}
	return tokens.AccessToken
}
