// Package readahead saves round trips to a bucket. It opens and reads an object in one request,
// and chooses the owners whose cold rows are loaded together. It owns no goroutines.
package readahead

import (
	"context"
	"io"
)

// SmallBytes is the size up to which an object is read whole. Transferring that much takes less
// time than a second request.
const SmallBytes = 256 << 10

// Object is the part of object.Reader that this package needs.
type Object interface {
	At(context.Context) io.ReaderAt
	Size() int64
}

// Bucket is the part of object.Bucket that this package needs.
type Bucket[O Object] interface {
	Open(ctx context.Context, path string) (O, error)
}

// RangeOpener is implemented by buckets whose requests are expensive; see Open.
type RangeOpener[O Object] interface {
	OpenRange(ctx context.Context, path string, off, n int64) (O, []byte, error)
}

// Open opens an object. A distant bucket also returns up to n bytes from off, out of the same
// request. Any other returns nil.
func Open[O Object](ctx context.Context, b Bucket[O], path string, off, n int64) (
	O, []byte, error,
) {
	if distant, ok := b.(RangeOpener[O]); ok && n > 0 {
		return distant.OpenRange(ctx, path, off, n)
	}
	o, err := b.Open(ctx, path)
	return o, nil, err
}

// Whole opens an object for a caller that is about to read all of it under ctx. The expected size
// is only a hint: the result has the actual size.
func Whole[O Object](ctx context.Context, b Bucket[O], path string, expected int64) (
	*io.SectionReader, error,
) {
	if expected > SmallBytes {
		expected = 0
	}
	o, data, err := Open(ctx, b, path, 0, expected)
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(&Buffered{From: o.At(ctx), Data: data}, 0, o.Size()), nil
}

// Buffered is a reader that has the bytes at Offset in memory.
type Buffered struct {
	From   io.ReaderAt
	Offset int64
	Data   []byte
	// Distant means that reads wait for a bucket, and are best sent concurrently.
	Distant bool
}

// ReadAt implements io.ReaderAt.
func (b *Buffered) ReadAt(p []byte, off int64) (int, error) {
	if at := off - b.Offset; at >= 0 && at <= int64(len(b.Data)-len(p)) {
		return copy(p, b.Data[at:]), nil
	}
	return b.From.ReadAt(p, off)
}
