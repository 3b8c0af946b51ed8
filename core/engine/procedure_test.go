package engine_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// testClusterProcedures calls a procedure that writes two shards, at nodes that may lack the caller's.
func testClusterProcedures(t *testing.T, ns *nodes) {
	for _, sql := range []string{
		"CREATE NAMESPACE app",
		"CREATE TABLE app.orders (id BIGINT AUTO_INCREMENT PRIMARY KEY)",
		"CREATE SHARED TABLE app.stock (id INT PRIMARY KEY, n INT)",
		"INSERT INTO app.stock VALUES (1, 7)",
		`CREATE PROCEDURE app.take() DO (UPDATE stock SET n = n - 1; RAISE 'sold out' WHEN (SELECT n FROM stock) < 0;
			INSERT INTO orders VALUES (DEFAULT) RETURNING id)`,
		"GRANT EXECUTE ON PROCEDURE app.take TO user",
	} {
		ns.must(1, root, sql)
	}
	take := func(node ident.NodeID, user, requestID string) (rows string, err error) {
		id := engine.Identity{Caller: ident.UserID(user), Role: ident.RoleUser}
		req := engine.Request{SQL: "CALL app.take()", RequestID: requestID}
		err = ns.engine(node).Execute(t.Context(), id, req, func(r *engine.Result) error {
			table, err := r.Whole(t.Context())
			if err == nil {
				rows = table.Rows[0][0].Text()
			}
			return err
		})
		return rows, err
	}
	orders := make([]string, 9)
	var wg sync.WaitGroup
	for i := range orders {
		wg.Go(func() {
			var err error
			if orders[i], err = take(ident.NodeID(1+i%3), fmt.Sprint("u", i), "first"); err != nil && !fault.Is(err, fault.Raised) {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	sold := 0
	for i, order := range orders {
		if order != "" {
			sold++
		}
		if again, err := take(ident.NodeID(1+(i+1)%3), fmt.Sprint("u", i), "first"); again != order {
			t.Errorf("the repeated call of u%d returns %q, %v; want %q", i, again, err, order)
		}
	}
	if left := ns.must(2, root, "SELECT n FROM app.stock"); sold != 7 || left != "[0 ]" {
		t.Errorf("%d of 7 were sold, and %s are left", sold, left)
	}

	ns.must(1, root, "UPDATE app.stock SET n = 1")
	var open []*engine.Session
	send := func(node int, sql string) error {
		id := engine.Identity{Caller: "u0", Role: ident.RoleUser}
		return ns.engine(ident.NodeID(node+1)).Execute(t.Context(), id, engine.Request{SQL: sql, Session: open[node]},
			func(*engine.Result) error { return nil })
	}
	for node := range 3 {
		open = append(open, ns.engine(ident.NodeID(node+1)).NewSession())
		defer open[node].Close()
		if err := send(node, "BEGIN; CALL app.take()"); err != nil {
			t.Fatalf("a transaction at node %d: %v", node+1, err)
		}
	}
	ns.must(1, root, "REVOKE EXECUTE ON PROCEDURE app.take FROM user")
	for node := range 3 {
		if _, err := take(ident.NodeID(node+1), "u0", ""); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("node %d after REVOKE: %v", node+1, err)
		}
		if err := send(node, "COMMIT"); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("COMMIT on node %d after REVOKE: %v", node+1, err)
		}
	}
}
