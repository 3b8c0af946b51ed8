// Package topicdoc defines the stored documents of topics that a restore edits, even in a program
// without the flows module; see docs/format/topics.md. It reads no store and starts no goroutines.
package topicdoc

import (
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Definition has the fields of the public topics.Topic that backups use. A test
// in the flows module compares the two. Edit it as a jsondoc.Lossless.
type Definition struct {
	ID      int      `json:"id"`
	Name    string   `json:"name"` // with its namespace
	Sources []Source `json:"sources,omitempty"`
}

// FullName returns "namespace.name".
func (d Definition) FullName() string { return d.Name }

// Tables returns the sorted full names of the sources' tables.
func (d *Definition) Tables() (names []string) {
	for _, s := range d.Sources {
		names = append(names, string(s.Table.Namespace)+"."+string(s.Table.Name))
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// Source is to topics.Source what Definition is to topics.Topic.
type Source struct {
	ID    int `json:"id"`
	Table struct {
		Namespace ident.NamespaceID
		Name      ident.TableName
	} `json:"table"`
	Begun clock.Seq `json:"begun"`
}

// NumbersName is the name of Numbers in catalog.KeptTopicEnds, in the system shard.
const NumbersName = "numbers"

// Numbers has the last number that a topic or a source was given.
type Numbers struct {
	Last int `json:"last"`
}

// Prefix begins the names of a partition's documents. All prefixes have the same
// length, so names sort by topic, partition and offset.
func Prefix(topic, partition int) string { return fmt.Sprintf("%010d/%03d/", topic, partition) }

// Group is a consumer group's position in a partition, in catalog.KeptTopicGroups.
type Group struct {
	Next    int64     `json:"next"`
	Last    int       `json:"last,omitempty"`
	Open    []Span    `json:"open,omitempty"`
	Claims  []*Claim  `json:"claims,omitempty"`
	Updated time.Time `json:"updated"`
}

// Span is a run of unacknowledged messages that differ only in offset and key.
type Span struct {
	From   int64 `json:"from"`
	To     int64 `json:"to"` // inclusive
	Claim  int   `json:"claim,omitempty"`
	Tries  int   `json:"tries,omitempty"`
	Letter bool  `json:"letter,omitempty"`
}

// Claim covers the messages that a consumer received in one response.
type Claim struct {
	ID    int       `json:"id"`
	Prev  int       `json:"prev,omitempty"`  // the same consumer's previous claim; 0 if unknown
	End   int64     `json:"end"`             // the offset after its last message
	Until time.Time `json:"until"`           // when others may take its remaining messages
	Again bool      `json:"again,omitempty"` // another consumer had all its messages before
	// Solo marks the claims of a message that was given back at some time.
	Solo bool `json:"solo,omitempty"`
	// Nacked marks a claim that no consumer holds. Its message was given back and waits for Until.
	Nacked bool `json:"nacked,omitempty"`
}
