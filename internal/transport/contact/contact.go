// Package contact describes which running nodes of a cluster are out of contact with each other.
// The routing table finds these faults, and the health endpoints and kalam doctor report them.
package contact

import "github.com/kalamdb/kalamdb-go/commons/ident"

// Faults is one node's view. Anyone can request it, so it has only numbers of nodes and shards.
type Faults struct {
	CutOff      bool      `json:"cut_off,omitempty"`
	Stalled     []Replica `json:"stalled,omitempty"`
	BrokenLinks []Link    `json:"broken_links,omitempty"`
}

// Any reports whether there is a fault.
func (f Faults) Any() bool { return f.CutOff || len(f.Stalled)+len(f.BrokenLinks) > 0 }

// Replica is a node's copy of a shard.
type Replica struct {
	Shard ident.ShardID `json:"shard"`
	Node  ident.NodeID  `json:"node"`
}

// Link leads from one node to another's port for requests.
type Link struct {
	From ident.NodeID `json:"from"`
	To   ident.NodeID `json:"to"`
}
