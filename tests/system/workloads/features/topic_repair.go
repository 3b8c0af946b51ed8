package features

import "fmt"

const maxDeliveries = 5

// topicRepair checks that a dead letter and a message in flight keep their states through faults.
func topicRepair(root *actor) script {
	root.exec("CREATE TABLE @.events (id INT PRIMARY KEY)")
	root.exec("CREATE TOPIC @.news")
	root.exec("ALTER TOPIC @.news ADD SOURCE @.events ON INSERT")
	const consume = "CONSUME FROM @.news GROUP 'g' LIMIT 1 VISIBILITY '1d'"
	receive := func(key string) {
		root.eventually(func() error {
			r := root.once(consume)
			if len(r.Rows) == 0 {
				return fmt.Errorf("row %s was not delivered", key)
			}
			if root.field(r, "key") != key {
				root.failf("%s: got %s, want row %s", r.source, r.text(), key)
			}
			return nil
		})
	}
	root.exec("INSERT INTO @.events VALUES (1)")
	for range maxDeliveries {
		receive("1")
		root.exec("NACK @.news GROUP 'g' OFFSET 0")
	}
	root.exec("INSERT INTO @.events VALUES (2)")
	receive("2")
	return script{
		after: func() {
			root.expect("", consume)
			root.exec("EXTEND @.news GROUP 'g' OFFSET 1 BY '1d'")
			root.expect(1, "SELECT `key` FROM system.topic_dead_letters WHERE topic_id = '@.news'")
		},
		last: func() {
			root.shows("@.news", "SHOW TOPICS")
			root.once("RETRY TOPIC @.news GROUP 'g'")
			receive("1")
			root.once("RESET CONSUMER GROUP 'g' ON @.news TO 1")
			receive("2")
			root.once("DROP CONSUMER GROUP 'g' ON @.news")
			receive("1")
			root.exec("DROP TOPIC @.news")
			root.refuses("NOT_FOUND", consume)
		},
	}
}
