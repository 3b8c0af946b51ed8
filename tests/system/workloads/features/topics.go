package features

import (
	"fmt"
	"slices"
	"strconv"
)

// topics checks that each acknowledged write becomes exactly one message, and that an acknowledged
// message is not delivered again.
func topics(root *actor) script {
	users := []*actor{root.newUser("ana"), root.newUser("ben")}
	root.exec("CREATE TABLE @.events (id INT PRIMARY KEY)")
	root.exec("CREATE TOPIC @.news PARTITIONS 2")
	root.exec("ALTER TOPIC @.news ADD SOURCE @.events ON INSERT")

	acknowledged := map[string]bool{}
	consume := func() {
		r := root.exec("CONSUME FROM @.news GROUP 'workers' VISIBILITY '2s'")
		for i, key := range r.column("key") {
			if acknowledged[key] {
				root.failf("%s: the acknowledged row %s is in %s", r.source, key, r.text())
			}
			root.exec("ACK @.news GROUP 'workers' PARTITION %s UPTO OFFSET %s",
				r.column("partition_id")[i], r.column("offset")[i])
			acknowledged[key] = true
		}
	}
	drain := func() error {
		consume()
		// A delivery counts even if its response was lost.
		dead := root.exec("SELECT * FROM system.topic_dead_letters WHERE topic_id = '@.news'")
		for id := 1; id <= root.steps; id++ {
			if key := strconv.Itoa(id); !acknowledged[key] && !slices.Contains(dead.column("key"), key) {
				return fmt.Errorf("row %d was not delivered", id)
			}
		}
		return nil
	}
	return script{
		during: func() {
			users[root.steps%2].exec("INSERT INTO @.events VALUES (%d)", root.steps)
			consume()
		},
		after: func() { root.eventually(drain) },
		last: func() {
			root.expect(0, "SELECT SUM(backlog) FROM system.topic_offsets WHERE topic_id = '@.news'")
			var keys []string
			for partition := range 2 {
				r := root.exec("CONSUME FROM @.news PARTITION %d FROM EARLIEST LIMIT 1000", partition)
				keys = append(keys, r.column("key")...)
			}
			if len(keys) != root.steps {
				root.failf("the topic has the rows %v, want each of 1 to %d once", keys, root.steps)
			}
		},
	}
}
