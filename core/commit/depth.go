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

// origin is what the record of a statement tells flows about its changes. It is written in their
// batch, so every replica has it, also after a crash.
type origin struct {
	Depth   int `json:"depth,omitempty"`
	Changes int `json:"changes,omitempty"` // their seqs end with that of the record

	cause
}

func (r *Request) origin(c *command.Command) origin {
	if r.Depth == 0 && r.cause == (cause{}) {
		return origin{}
	}
	return origin{r.Depth, changes(c.Writes), r.cause}
}

// forNextShard returns the request for a transaction's next command, if that needs the depth.
func (r *Request) forNextShard() *Request {
	if r.Depth == 0 {
		return nil
	}
	caller, _, _ := strings.Cut(r.id, "\x00") // as in withCause
	return &Request{id: caller + "\x00\x00\x00" + rand.Text(), Depth: r.Depth}
}

// DepthAt returns how many flows, one after another, led to the change that a shard has at seq.
// It is 0 for a client's change, and for one whose request is no longer remembered. It is
// less than AliasDepth for an imported row.
func DepthAt(v *store.View, shard store.Partition, seq clock.Seq) (int, error) {
	o, err := recordedOrigin(v, shard, seq)
	if o.Depth == AliasDepth {
		return 0, err
	}
	return o.Depth, err
}

// AliasDepth is the Depth of a request with which the server replaces an author by an alias.
const AliasDepth = -1

// ReplacedAuthor reports whether the change at seq was made by a request with AliasDepth that is
// still remembered.
func ReplacedAuthor(v *store.View, shard store.Partition, seq clock.Seq) (bool, error) {
	o, err := recordedOrigin(v, shard, seq)
	return o.Depth == AliasDepth, err
}

func recordedOrigin(v *store.View, shard store.Partition, seq clock.Seq) (origin, error) {
	last, result, err := apply.RequestFrom(v, shard, seq)
	if err != nil || !bytes.HasPrefix(result, []byte(`{"depth":`)) &&
		!bytes.HasPrefix(result, []byte(`{"changes":`)) {
		return origin{}, err
	}
	var o origin
	if err := json.Unmarshal(result, &o); err != nil {
		return origin{}, fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	if seq <= last-clock.Seq(o.Changes) {
		return origin{}, nil
	}
	return o, nil
}
