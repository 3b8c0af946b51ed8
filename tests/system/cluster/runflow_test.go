package cluster_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_RunFlow sends the same RUN FLOW to every node, alone and in a transaction with a row
// of another shard. Each request starts one run, which sees the row.
func TestCluster_RunFlow(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	testkit.Must(t, c.Root(1), `CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY);
		CREATE SHARED TABLE shop.log (n BIGINT AUTO_INCREMENT PRIMARY KEY, id INT, orders INT);
		CREATE FLOW shop.note ON RUN DO (STEP seen SELECT COUNT(*) AS n FROM shop.alice.orders WHERE id = EVENT.id;
			INSERT INTO shop.log (id, orders) VALUES (EVENT.id, STEP.seen.n))`)
	for first := 1; first <= 3; first++ {
		testkit.Must(t, c.Root(first), "BEGIN; RUN FLOW shop.note WITH (id = 0); ROLLBACK")
		for i, req := range []blackbox.Request{
			{SQL: "RUN FLOW shop.note WITH (id = $1)", Params: []any{first}},
			{SQL: fmt.Sprintf("BEGIN; INSERT INTO shop.alice.orders VALUES (%d); RUN FLOW shop.note WITH (id = %[1]d); COMMIT", 10+first)},
		} {
			req.RequestID = fmt.Sprint("request ", first, i)
			answers := make(map[string]bool)
			for n := range 3 {
				a, err := c.Root((first+n-1)%3+1).Do(t.Context(), req)
				if err != nil || a.Error != nil {
					t.Fatalf("%s: %v, %+v", req.SQL, err, a)
				}
				answers[a.Results[2*i].Strings()[0][0]] = true
			}
			if len(answers) != 1 {
				t.Errorf("%s started the runs %v", req.SQL, answers)
			}
		}
	}
	testkit.Must(t, c.Root(2), "RUN FLOW shop.note WITH (id = 99)")
	testkit.Eventually(t, "the last run", func() bool {
		return len(testkit.Must(t, c.Root(1), "SELECT 1 FROM shop.log WHERE id = 99").Rows) > 0
	})
	testkit.WantRows(t, c.Root(3), "SELECT GROUP_CONCAT(id, ':', orders ORDER BY id) FROM shop.log",
		[]string{"1:0,2:0,3:0,11:1,12:1,13:1,99:0"})
}
