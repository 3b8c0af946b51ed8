package files

import (
	"context"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// cloudBufferBytes is the most memory that an upload to a cloud storage holds: the beginning of
// the object, three parts that are being sent and one that is being filled.
const cloudBufferBytes = 48 << 20

// chargeMemory returns a bucket whose uploads draw from the owner's share of the memory budget. An
// upload to a folder needs only a small buffer, and is not charged.
func (f *Files) chargeMemory(bucket object.Bucket, id ident.StorageID, owner ident.UserID) (
	object.Bucket, error,
) {
	cloud, err := f.Storages.InCloud(id)
	if err != nil || !cloud {
		return bucket, err
	}
	return &chargedBucket{bucket, f.Exec.Memory, memory.PayerOf(owner, ident.RoleUser, "")}, nil
}

type chargedBucket struct {
	object.Bucket
	budget *memory.Budget
	payer  memory.Payer
}

// Put implements object.Bucket.
func (b *chargedBucket) Put(ctx context.Context, path string, write func(io.Writer) error) error {
	w := new(chargedWriter)
	w.account.Open(b.budget, b.payer)
	defer w.account.Close()
	return b.Bucket.Put(ctx, path, func(to io.Writer) error {
		w.to = to
		return write(w)
	})
}

// chargedWriter charges for an upload's buffers as they grow by doubling, so a small file pays
// little.
type chargedWriter struct {
	to      io.Writer
	account memory.Account
}

// Write implements io.Writer.
func (w *chargedWriter) Write(p []byte) (int, error) {
	if err := w.account.Resize(min(w.account.Used()+2*int64(len(p)), cloudBufferBytes)); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
