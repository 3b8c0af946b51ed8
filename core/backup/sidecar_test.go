package backup

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/store/object"
)

// replacedOnce acts like a bucket whose object is replaced between the request for its size and
// those for its bytes.
type replacedOnce struct {
	object.Bucket
	replace func()
}

type readerWithSize struct {
	object.Reader
	size int64
}

func (r readerWithSize) Size() int64 { return r.size }

func (b *replacedOnce) Open(ctx context.Context, path string) (object.Reader, error) {
	old, err := b.Bucket.Open(ctx, path)
	if err != nil || b.replace == nil {
		return old, err
	}
	b.replace()
	b.replace = nil
	current, err := b.Bucket.Open(ctx, path)
	return readerWithSize{current, old.Size()}, err
}

func TestSidecar_replacedWhileItIsRead(t *testing.T) {
	folder, err := object.OpenFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	store := func(content string) {
		if err := (sidecar{name: "list"}).store(t.Context(), &place{Bucket: folder}, []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	store("short")
	const next = "a longer content"
	at := &place{Bucket: &replacedOnce{folder, func() { store(next) }}}
	if got, err := at.document(t.Context(), "list"); err != nil || string(got) != next {
		t.Errorf("got %q, %v; want %q", got, err, next)
	}
}
