package files

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/store"
)

// ownerCall is a function that runs on the leader of an owner's shard, and emits one value.
type ownerCall[A, R any] struct {
	files  *Files
	remote *remote.Func[A, R]
}

func newOwnerCall[A, R any](f *Files, name string, run remote.Run[A, R]) ownerCall[A, R] {
	return ownerCall[A, R]{f, remote.New(f.Nodes, name, run)}
}

// maxMoves bounds how often one call follows its owner to another shard.
const maxMoves = 5

// call runs the function, and again on the new shard if a split moves the owner meanwhile. That is
// safe because each of these functions may also be repeated after a change of leader.
func (c ownerCall[A, R]) call(ctx context.Context, owner ident.UserID, args A) (out R, err error) {
	for moves := 0; ; moves++ {
		err = c.remote.Each(ctx, []ident.ShardID{c.files.shard(owner)}, args,
			func(_ ident.ShardID, r R) error {
				out = r
				return nil
			})
		if !store.IsMoved(err) || moves == maxMoves {
			return out, err
		}
		if err := system.AwaitLayout(ctx, c.files.DB, c.files.Log); err != nil {
			return out, err
		}
	}
}
