package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_Topics has a topic tell of rows of users on all shards, with one node after another
// taken away while it does, the leader of its partition among them. A worker asks whoever is there.
func TestCluster_Topics(t *testing.T) {
	t.Parallel()
	const users, rows = 12, 3
	c := cluster.Start(t, 3)
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE shop")
	testkit.Must(t, c.Root(1), "CREATE TABLE shop.orders (id INT PRIMARY KEY)")
	testkit.Must(t, c.Root(2), "CREATE TOPIC orders")
	testkit.Must(t, c.Root(3), "ALTER TOPIC orders ADD SOURCE shop.orders ON INSERT")
	places, orders := make(map[string]string), make(map[string]bool)
	consume := func(node int) {
		got, err := c.Root(node).SQL(t.Context(), "CONSUME FROM orders GROUP 'w' LIMIT 20 WAIT '1s'")
		if err != nil || len(got.Strings()) == 0 {
			return // it comes again
		}
		for _, m := range got.Strings() {
			order := m[6] + " " + m[3]
			if orders[order] = true; places[order] == "" {
				places[order] = m[2]
			}
			if places[order] != m[2] {
				t.Errorf("order %s has the offsets %s and %s", order, places[order], m[2])
			}
		}
		last := got.Strings()[len(got.Strings())-1][2]
		if _, err := c.Root(node).SQL(t.Context(), "ACK orders GROUP 'w' UPTO OFFSET "+last); err != nil {
			t.Logf("offset %s comes again: %v", last, err)
		}
	}
	for id := 1; id <= 3; id++ {
		for u := range users {
			for i := range rows {
				testkit.Must(t, c.Root(id), fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (%d)", u, id*10+i))
			}
		}
		c.Node(id).Kill()
		consume(id%3 + 1)
		c.Restart(id)
	}
	testkit.Eventually(t, "a message for each order", func() bool {
		consume(2)
		return len(orders) == 3*users*rows
	})
	testkit.Eventually(t, "the group to have come to the end", func() bool {
		consume(1)
		got, err := c.Root(3).SQL(t.Context(), "SELECT last_acked_offset FROM system.topic_offsets")
		return err == nil && fmt.Sprint(got.Strings()) == fmt.Sprintf("[[%d]]", 3*users*rows-1)
	})
}

// TestCluster_TopicsRestored restores topics on shards that the restoring node does not hold, and
// then a user from between two full backups.
func TestCluster_TopicsRestored(t *testing.T) {
	t.Parallel()
	const users = 24
	root := cluster.Start(t, 6).Root(1)
	run := func(sql string) [][]string { return testkit.Must(t, root, sql).Strings() }
	job := func(sql string) {
		row := run(sql)[0]
		run("WAIT FOR JOB '" + row[len(row)-1] + "'")
		end := run("SELECT status, error FROM system.jobs WHERE job_id = '" + row[len(row)-1] + "'")[0]
		if end[0] != "completed" {
			t.Fatalf("%s: %v", sql, end)
		}
	}
	run("CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')")
	run("CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY)")
	run("CREATE TOPIC shop.work PARTITIONS 8; ALTER TOPIC shop.work ADD SOURCE shop.orders ON INSERT")
	job("BACKUP DATABASE TO STORAGE safe")
	run("INSERT INTO shop.u0.orders VALUES (1)")
	evening := time.Now().UTC().Add(time.Millisecond).Format("2006-01-02 15:04:05.000")
	for u := users - 1; u >= 0; u-- {
		run(fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (2)", u))
	}
	job("BACKUP DATABASE TO STORAGE safe")
	run("DROP NAMESPACE shop CASCADE")
	job("RESTORE NAMESPACE shop FROM STORAGE safe")
	if got := run("CONSUME FROM shop.work"); len(got) != users+1 {
		t.Errorf("%d messages, want %d: %v", len(got), users+1, got)
	}
	job("RESTORE USER 'u0' FROM STORAGE safe UNTIL '" + evening + "'")
	if got := fmt.Sprint(run("SELECT id FROM shop.u0.orders")); got != "[[1]]" {
		t.Errorf("orders %s, want [[1]]", got)
	}
}
