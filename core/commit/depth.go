package commit

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// flowOrigin is the part of a request record that flows read to learn what caused a change.
// It is written in the same batch as the change, so every replica has it, even after a crash.
type flowOrigin struct {
	Depth   int `json:"depth,omitempty"`
	Changes int `json:"changes,omitempty"` // number of changed rows; the last has the record's seq

	cause
}

func (r *Request) flowOrigin(c *command.Command) flowOrigin {
	if r.Depth == 0 && r.cause == (cause{}) {
		return flowOrigin{}
	}
	return flowOrigin{r.Depth, countChanges(c.Writes), r.cause}
}

// forNextShard returns a request with a new id and the same depth, for a transaction's
// command on another shard. It returns nil if the depth is 0, which needs no record.
func (r *Request) forNextShard() *Request {
	if r.Depth == 0 {
		return nil
	}
	caller, _, _ := strings.Cut(r.id, "\x00") // keep the user, so that an erasure finds the record
	return &Request{id: caller + "\x00\x00\x00" + rand.Text(), Depth: r.Depth}
}

// DepthAt returns the length of the chain of flows that led to a shard's change
// at seq. It is 0 for a client's change, and if the request record has expired.
// It is below AliasDepth for an imported row.
func DepthAt(v *store.View, shard store.Partition, seq clock.Seq) (int, error) {
	o, err := recordedOrigin(v, shard, seq)
	if o.Depth == AliasDepth {
		return 0, err
	}
	return o.Depth, err
}

// AliasDepth is the Depth of a request with which the server replaces an author by an alias.
const AliasDepth = -1

// ReplacedAuthor reports whether the change at seq replaced an author by an
// alias. It returns false once the request record has expired.
func ReplacedAuthor(v *store.View, shard store.Partition, seq clock.Seq) (bool, error) {
	o, err := recordedOrigin(v, shard, seq)
	return o.Depth == AliasDepth, err
}

func recordedOrigin(v *store.View, shard store.Partition, seq clock.Seq) (flowOrigin, error) {
	last, result, err := apply.RequestFrom(v, shard, seq)
	if err != nil || !bytes.HasPrefix(result, []byte(`{"depth":`)) &&
		!bytes.HasPrefix(result, []byte(`{"changes":`)) {
		return flowOrigin{}, err
	}
	var o flowOrigin
	if err := json.Unmarshal(result, &o); err != nil {
		return flowOrigin{}, fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	if seq <= last-clock.Seq(o.Changes) {
		return flowOrigin{}, nil
	}
	return o, nil
}
