package e2e_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestPartitions_onePerUserTableAndShard(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ns := s.Namespace(t)
	root := s.Root()
	shards := max(10, 4*len(testkit.Must(t, root, "SELECT * FROM system.nodes").Strings())) // the default
	times := func(n int) string { return fmt.Sprint(n * shards) }
	count := "SELECT COUNT(*) FROM system.partitions WHERE namespace = '" + ns + "'"
	testkit.WantRows(t, root, count, []string{"0"})
	for i := range 5 {
		testkit.Must(t, root, fmt.Sprintf("CREATE USER TABLE %s.t%d (id BIGINT PRIMARY KEY)", ns, i))
	}
	testkit.WantRows(t, root, count, []string{times(5)})
	testkit.WantRows(t, root, "SELECT table_name, COUNT(DISTINCT shard) FROM system.partitions "+
		"WHERE namespace = '"+ns+"' GROUP BY table_name ORDER BY table_name",
		[]string{"t0", times(1)}, []string{"t1", times(1)}, []string{"t2", times(1)}, []string{"t3", times(1)},
		[]string{"t4", times(1)})

	testkit.Must(t, root, "DROP TABLE "+ns+".t0")
	testkit.WantRows(t, root, count, []string{times(4)})
}
