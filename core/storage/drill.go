package storage

import (
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// openForDrill opens a storage other than local during a drill. A database with a data directory
// may read it, as a restore must. One in memory gets an empty substitute.
func (r *Registry) openForDrill(ctx context.Context, l object.Location, c object.Credentials,
	o object.Options,
) (object.Bucket, error) {
	if r.DB.Dir() == "" {
		b, _ := r.substitutes.LoadOrStore(l, object.OpenMemory())
		return b.(object.Bucket), nil
	}
	b, err := object.Open(ctx, l, c, o)
	if err != nil {
		return nil, err
	}
	return readOnly{b}, nil
}

type readOnly struct{ object.Bucket }

// Put implements object.Bucket.
func (readOnly) Put(context.Context, string, func(io.Writer) error) error {
	return drill.Refuse("write to this storage")
}

// Delete implements object.Bucket.
func (readOnly) Delete(context.Context, string) error {
	return drill.Refuse("delete from this storage")
}

// Sweep implements object.Bucket.
func (readOnly) Sweep(context.Context, time.Time) (int, error) { return 0, nil }
