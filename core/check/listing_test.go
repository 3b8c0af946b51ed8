package check

import (
	"bytes"
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// replaced is a bucket whose one file gets its next content right after it is opened.
type replaced struct {
	object.Bucket
	now, next []byte
}

func (b *replaced) Open(ctx context.Context, path string) (object.Reader, error) {
	size := int64(len(b.now))
	b.now = b.next
	return object.NewReader(ctx, path, size, func(_ context.Context, p []byte, at int64) (int, error) {
		return bytes.NewReader(b.now).ReadAt(p, at)
	}), nil
}

func TestReadListing_replacedMeanwhile(t *testing.T) {
	named := func(name string) []byte {
		var text bytes.Buffer
		w, err := segment.NewListing(&text, &segment.Listing{Table: 100, Name: name})
		if err == nil {
			err = w.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		return text.Bytes()
	}
	const short, long = "a.t", "a.table_with_a_long_name"
	at := &listing{path: segment.ListingName}
	for before, after := range map[string]string{short: long, long: short} {
		is, err := readListing(t.Context(), &replaced{now: named(before), next: named(after)}, at)
		if err != nil || is.Name != after {
			t.Errorf("%s replaced by %s: %+v, %v", before, after, is, err)
		}
	}
	cut := named(long)[:20]
	_, err := readListing(t.Context(), &replaced{now: cut, next: cut}, at)
	if !fault.Is(err, fault.Corruption) {
		t.Errorf("a listing that stays cut: %v", err)
	}
}
