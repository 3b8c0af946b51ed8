package reading

import (
	"context"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// maxSeqs bounds the text of Await, in bytes. A seq that names every shard of the largest
// database fits.
const maxSeqs = 32 << 10

// Await waits until shards have applied what a text asks for: the seq of a write's result, or
// several with commas between.
func (r *Reader) Await(ctx context.Context, text string) error {
	wanted, err := r.parseSeqs(text)
	if err != nil {
		return err
	}
	for shard := range wanted {
		switch {
		case r.Log.Holds(shard):
		case r.CanReach(shard):
			delete(wanted, shard) // a read from another node always has the acknowledged writes
		default:
			return replica.NotHere(shard)
		}
	}
	for shard, seq := range wanted {
		err := r.Log.Await(ctx, shard, seq)
		if fault.Is(err, fault.StatementTimeout) {
			return fault.New(fault.StatementTimeout, "shard %d did not apply seq %d in time; "+
				"send a seq that a write to this database returned", shard, seq)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// parseSeqs reads "shard:seq", several of them with commas between.
func (r *Reader) parseSeqs(text string) (map[ident.ShardID]clock.Seq, error) {
	last := r.DB.LastShard()
	wanted := make(map[ident.ShardID]clock.Seq)
	if len(text) > maxSeqs {
		return nil, fault.New(fault.InvalidParameter, "the seq to wait for is longer than %d bytes",
			maxSeqs)
	}
	for part := range strings.SplitSeq(text, ",") {
		id, seq, ok := strings.Cut(strings.TrimSpace(part), ":")
		shard, err := strconv.ParseUint(id, 10, 16)
		at, bad := clock.ParseSeq(seq)
		switch {
		case !ok || err != nil || bad != nil:
			return nil, fault.New(fault.InvalidParameter,
				"%.64q is not a valid seq to wait for; send the seq from a write's result, such "+
					"as 3:1234", part)
		case ident.ShardID(shard) > last:
			return nil, fault.New(fault.InvalidParameter,
				"the seq to wait for names shard %d, which does not exist; send the seq from a "+
					"write's result", shard)
		}
		wanted[ident.ShardID(shard)] = max(wanted[ident.ShardID(shard)], at)
	}
	return wanted, nil
}
