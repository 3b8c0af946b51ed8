package thumbnail

import (
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

// budgetShare is the divisor of the server's budget that all images in progress may use together.
const budgetShare = 2

// workspace is the memory for scaling one image. It comes from the server's budget rather than the
// owner's share, which is often smaller than a decoded photo. An owner has one workspace at a time.
type workspace struct {
	account memory.Account
	limit   int64         // of all workspaces together; 0 for none
	total   *atomic.Int64 // of all workspaces
}

func (s *Service) newWorkspace(owner ident.UserID) *workspace {
	w := &workspace{limit: s.opts.Memory.Stats().Limit / budgetShare, total: &s.working}
	w.account.Open(s.opts.Memory, memory.PayerOf(owner, ident.RoleService, ""))
	return w
}

// grow charges n bytes. The error is retryable only if the image would fit on an idle server.
func (w *workspace) grow(n int64) (err error) {
	if need := w.account.Used() + n; w.limit > 0 && need > w.limit {
		return fault.New(fault.FileTooLarge, "scaling the image needs at least %d MiB, and thumbnails "+
			"may use half of limits.memory, which is %d MiB; request it without w",
			need>>20, w.limit>>20)
	}
	if total := w.total.Add(n); w.limit > 0 && total > w.limit {
		err = fault.New(fault.RateLimitExceeded,
			"other thumbnails are using the memory that this one needs; try again")
	} else {
		err = w.account.Grow(n)
	}
	if err != nil {
		w.total.Add(-n)
	}
	return err
}

func (w *workspace) close() {
	w.total.Add(-w.account.Used())
	w.account.Close()
}
