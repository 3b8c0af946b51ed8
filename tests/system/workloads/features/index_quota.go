package features

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	byteQuota   = 256 << 10
	storedWords = 800
	// refusedWords fit alone, and would fit beside them if their index entries were free.
	refusedWords = 1450
	// wordBytes is roughly what each word of indexQuota costs, half of it in the index.
	wordBytes = 130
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
	// text returns distinct words that are too random to compress.
	text := func(count, variant int) string {
		var words strings.Builder
		for n := range count {
			sum := sha256.Sum256(fmt.Append(nil, variant, n))
			for _, b := range sum[:30] {
				words.WriteRune('α' + rune(b%16))
			}
			words.WriteByte(' ')
		}
		return words.String()
	}
	const insert = "INSERT INTO @.pages VALUES ('%s', '%s')"
	ana.once(insert, first, text(storedWords, 0))
	updates := 0
	return script{
		during: func() {
			if updates < root.phase {
				updates++
				ana.exec("UPDATE @.pages SET body = '%s' WHERE id = '%s'",
					text(storedWords, updates), first)
			}
		},
		after: func() {
			// Packing the index changes the usage for some seconds.
			root.await(1, "SELECT COUNT(*) FROM system.usage WHERE namespace = '@' AND "+
				"ABS(hot_bytes / %d - 1) < 0.08", storedWords*wordBytes)
			for _, n := range root.env.Members() {
				root.eventually(func() error {
					_, err := ana.at(n).try(insert, second, text(refusedWords, 0))
					if !harness.HasCode(err, "QUOTA_EXCEEDED") {
						root.failf("an insert on node %d: got %v, want QUOTA_EXCEEDED", n.ID, err)
					}
					used := root.field(ana.at(n).exec("SHOW USAGE"), "hot_bytes")
					if !strings.Contains(fmt.Sprint(err), " "+used+" of ") {
						return fmt.Errorf("node %d shows %s bytes in use, but: %w", n.ID, used, err)
					}
					return nil
				})
			}
		},
	}
}
