package fair

import (
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// KeyedMutex is a mutex for each key, which uses memory only while it is held. The zero value is
// ready.
type KeyedMutex struct{ taken sync.Map }

// Enter waits for the key's turn, which leave ends.
func (t *KeyedMutex) Enter(ctx context.Context, key string) (leave func(), err error) {
	mine := make(chan struct{})
	for {
		other, taken := t.taken.LoadOrStore(key, mine)
		if !taken {
			return func() { t.taken.Delete(key); close(mine) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
}
