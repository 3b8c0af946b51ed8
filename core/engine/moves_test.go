package engine_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// Writes without request ids succeed, once each, on a node whose replicas are moved away.
func testClusterWritesDuringMoves(t *testing.T) {
	ns := withPeople(t, 2, nil)
	ns.must(1, root, "CREATE TABLE app.n (id INT PRIMARY KEY)")
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	users := ns.onDifferentShards()
	written := make([]int, len(users))
	for i, u := range users {
		wg.Go(func() {
			for !stop.Load() {
				if _, err := ns.ask(3, u, fmt.Sprintf("INSERT INTO app.n VALUES (%d)", written[i])); err != nil {
					t.Error(err)
					return
				}
				written[i]++
			}
		})
	}
	ns.must(1, root, "CLUSTER LEAVE 3")
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE holds = 'users' AND replicas = '1, 2'", "[3 ]")
	stop.Store(true)
	wg.Wait()
	for i, u := range users {
		ns.expect(u, "SELECT COUNT(*) FROM app.n", fmt.Sprintf("[%d ]", written[i]))
	}
}

// A reply sorts after its question, which a node with a faster clock has written.
func testClusterIDsAfterAFastClock(t *testing.T) {
	ns := withPeople(t, 3, func(id ident.NodeID, o *engine.Options) {
		if id == 3 {
			o.Now = func() time.Time { return time.Now().Add(400 * time.Millisecond) }
		}
	})
	ns.must(1, root, "CREATE TABLE app.chat (id BIGINT AUTO_INCREMENT PRIMARY KEY, "+
		"u UUID DEFAULT UUID_V7(), l TEXT DEFAULT ULID(), n INT)")
	ns.must(3, person(0), "INSERT INTO app.chat (n) VALUES (1)")
	ns.expect(person(0), "SELECT n FROM app.chat", "[1 ]")
	ns.must(1, person(0), "INSERT INTO app.chat (n) VALUES (2)")
	for _, column := range []string{"id", "u", "l"} {
		ns.expect(person(0), "SELECT n FROM app.chat ORDER BY "+column, "[1  2 ]")
	}
}

// While seqs are ahead of all wall clocks, as after a crash, ids still follow the order of writes.
func testClusterIDsWhileSeqsAreAhead(t *testing.T) {
	var lead atomic.Int64
	ns := withPeople(t, 3, func(id ident.NodeID, o *engine.Options) {
		if id == 1 {
			o.Now = func() time.Time { return time.Now().Add(time.Duration(lead.Load())) }
		}
	})
	ns.must(1, root, "CREATE TABLE app.chat (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT)")
	lead.Store(int64(400 * time.Millisecond))
	for n, node := range []ident.NodeID{1, 3, 2} {
		ns.must(node, person(0), "SELECT n FROM app.chat")
		ns.must(node, person(0), fmt.Sprintf("INSERT INTO app.chat (n) VALUES (%d)", n))
		lead.Store(0)
	}
	ns.expect(person(0), "SELECT n FROM app.chat ORDER BY id", "[0  1  2 ]")
}
