package apply_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// TestMachine_InsertsFindWhatIsThere inserts and deletes rows of more users than a shard
// remembers, which forgets some within a batch, mostly with rising keys, and compares what is
// refused with a map.
func TestMachine_InsertsFindWhatIsThere(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 1))
	n := newNode(t)
	const remembered = 1
	apply.RememberUsers(n.m, remembered)
	const id = ident.TableID(7)
	first := command.Command{Shard: 1, Fences: []command.Fence{{Table: id, Partition: accounts(1), Min: 1}}}
	n.apply(first.Append(nil))

	type key struct {
		user ident.UserID
		pk   uint32
	}
	rows, highest := map[key]clock.Seq{}, map[ident.UserID]uint32{}
	refused, inserted := 0, 0
	for range 1500 {
		v, b, users := n.db.View(), new(store.Batch), 1+r.IntN(4)
		for range 1 + r.IntN(40) {
			k := key{ident.UserID(fmt.Sprint("u", r.IntN(users))), 0}
			if k.pk = highest[k.user] + 1 + uint32(r.IntN(3)); r.IntN(3) == 0 {
				k.pk = max(k.pk, 5) - uint32(r.IntN(6))
			}
			w := command.Write{Table: id, Schema: 1, Op: row.Insert, User: k.user,
				PK: binary.BigEndian.AppendUint32(nil, k.pk), Payload: []byte("x")}
			seq, there := rows[k]
			if there && r.IntN(2) == 0 {
				w.Op, w.Expect, w.Payload = row.Delete, seq, nil
			}
			outs, err := n.m.Apply(b, v, []*command.Command{{Shard: 1, Writes: []command.Write{w}}})
			n.must(err)
			switch {
			case w.Op == row.Delete:
				n.must(outs[0].Err)
				delete(rows, k)
			case there:
				refused++
				if !fault.Is(outs[0].Err, fault.DuplicateKey) {
					t.Fatalf("%+v was inserted over a row: %v", k, outs[0].Err)
				}
			default:
				inserted++
				n.must(outs[0].Err)
				rows[k] = outs[0].Seq
				highest[k.user] = max(highest[k.user], k.pk)
			}
		}
		n.must(n.m.Seal(b, v))
		n.must(n.db.Commit(b, true))
		v.Release()
		if r.IntN(100) == 0 {
			v := n.db.View()
			n.must(n.m.Reload(v))
			apply.RememberUsers(n.m, remembered)
			v.Release()
		}
	}
	if refused < 100 || inserted < 1000 {
		t.Errorf("%d inserts were refused and %d were not: too little was tried", refused, inserted)
	}
}
