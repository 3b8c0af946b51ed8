package features

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	byteQuota = 256 << 10
	// wordBytes is roughly what each word of indexQuota costs. It would be a tenth of that without
	// the index, and nine times as much if the postings repeated the primary key.
	wordBytes = 59
)

// chargesIndexes reports whether a scenario's servers have byteQuota and charge indexes against it.
// Workloads other than the model store more than the quota.
func chargesIndexes(s harness.Scenario) bool {
	return !slices.ContainsFunc(s.Workloads, func(name string) bool {
		return name != "features" && name != "model"
	})
}

// indexQuota checks that the entries of an index are neither forgotten nor charged twice after a
// fault. The usage stays the same, because each node of a cluster sees only its own writes until it
// counts again.
func indexQuota(root *actor) script {
	if !chargesIndexes(root.env.Scenario) {
		return script{}
	}
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.pages (id VARCHAR(600) PRIMARY KEY, body TEXT)")
	root.once("CREATE FULLTEXT INDEX words ON @.pages (body) WITH (language = 'none')")
	first, second := strings.Repeat("a", 500), strings.Repeat("b", 500)
	// text returns distinct words that take a percentage of the quota.
	text := func(percent, variant int) string {
		var words strings.Builder
		for n := range byteQuota * percent / 100 / wordBytes {
			fmt.Fprintf(&words, "%c%04d ", 'a'+variant%26, n)
		}
		return words.String()
	}
	const insert = "INSERT INTO @.pages VALUES ('%s', '%s')"
	ana.once(insert, first, text(30, 0))
	updates := 0
	return script{
		during: func() {
			if updates < root.phase {
				updates++
				ana.exec("UPDATE @.pages SET body = '%s' WHERE id = '%s'", text(30, updates), first)
			}
		},
		after: func() {
			for _, n := range root.env.Members() {
				_, err := ana.at(n).try(insert, second, text(85, 0))
				used := root.field(ana.at(n).exec("SHOW USAGE"), "hot_bytes")
				if !harness.HasCode(err, "QUOTA_EXCEEDED") || !strings.Contains(err.Error(), " "+used+" of ") {
					root.failf("an insert on node %d: got %v, want QUOTA_EXCEEDED with %s bytes in use",
						n.ID, err, used)
				}
			}
			root.returns(30, "SELECT ROUND(hot_bytes * 100 DIV %d, -1) FROM system.usage "+
				"WHERE namespace = '@'", byteQuota)
		},
	}
}
