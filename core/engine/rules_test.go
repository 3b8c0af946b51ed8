package engine_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// testClusterRules checks that a change of rules holds on every node as soon as it is answered.
func testClusterRules(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); CREATE SHARED TABLE app.banned (id INT PRIMARY KEY)")
	ns.must(1, root, "INSERT INTO app.banned VALUES (0)")
	ns.must(1, root, "CREATE POLICY p ON app.t FOR INSERT CHECK (id NOT IN (SELECT id FROM app.banned))")
	for round := 1; round <= 4; round++ {
		allowed := round%2 == 0
		ns.must(2, root, map[bool]string{true: "GRANT ALL ON app.t TO user", false: "REVOKE ALL ON app.t FROM user"}[allowed])
		for node := range ns.open {
			user := plainUser(fmt.Sprint("user", node))
			for _, sql := range []string{fmt.Sprintf("INSERT INTO app.t VALUES (%d)", round), "SELECT * FROM app.t"} {
				if _, err := ns.ask(node, user, sql); allowed && err != nil || !allowed && !fault.Is(err, fault.PermissionDenied) {
					t.Errorf("round %d, node %d, %s: %v", round, node, sql, err)
				}
			}
			if _, err := ns.ask(node, user, "INSERT INTO app.t VALUES (0)"); !fault.Is(err, fault.PermissionDenied) {
				t.Errorf("node %d ignores the policy: %v", node, err)
			}
		}
	}
}

// testClusterNamedGroupOnAThirdNode names a group at a node that has neither its shard nor the user's.
func testClusterNamedGroupOnAThirdNode(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); REVOKE SELECT ON app.t FROM reader")
	for g := range 6 {
		ns.must(1, root, fmt.Sprintf("CREATE GROUP 'g%d'; ALTER GROUP 'g%[1]d' ADD MEMBER 'alice'", g))
		for node := range ns.open {
			if _, err := ns.open[node].Query(t.Context(), alice, fmt.Sprintf(`INSERT INTO app."g%d".t VALUES (%d)`, g, node)); err != nil {
				t.Errorf("group %d, node %d: %v", g, node, err)
			}
		}
		if g > 0 {
			ns.must(1, root, fmt.Sprintf("ALTER GROUP 'g%d' SET MEMBER 'alice' ROLE reader", g))
		}
	}
	if got := ns.must(1, alice, "SELECT _owner, COUNT(*) FROM app.groups.t GROUP BY _owner"); got != "[g0 3 ]" {
		t.Errorf("the groups that alice may read have %s", got)
	}
}
