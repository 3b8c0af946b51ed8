package files

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// checkPieces ends an upload of which a piece was lost or damaged while it was unfinished. Its
// sender still has the file, and must not be told that it is stored.
func (f *Files) checkPieces(ctx context.Context, owner ident.UserID, d *draft, c *Content) error {
	stored, err := c.stored()
	if err != nil {
		return err
	}
	if ok, err := f.hasPieces(ctx, c, stored); err != nil || ok {
		return err
	}
	if ok, err := f.fetch(ctx, c, stored); err != nil || ok {
		return err
	}
	return cmp.Or(f.deleteUpload(ctx, owner, d), error(fault.New(fault.FileNotFound,
		"a piece of the upload is missing or damaged in storage %s; start a new upload", c.Storage)))
}

// pieceChecks is the number of pieces of one upload that are looked up at once.
const pieceChecks = 16

// hasPieces reports whether all pieces exist with the right sizes. It reads only a small upload in
// a folder: reading others could take longer than the client waits, on every attempt.
func (f *Files) hasPieces(ctx context.Context, c *Content, all shardfiles.Content) (bool, error) {
	cloud, err := f.Storages.InCloud(c.Storage)
	if err != nil {
		return false, err
	}
	if !cloud {
		return f.Tier.FileStore().Has(ctx, all, c.Size <= pieceBytes)
	}
	var missing atomic.Bool
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(pieceChecks)
	for _, o := range all.Parts {
		checks.Go(func() error {
			ok, err := f.Tier.FileStore().Has(ctx, shardfiles.Single(o), false)
			if !ok {
				missing.Store(true)
			}
			return err
		})
	}
	err = checks.Wait()
	return !missing.Load(), err
}

// newAttempt returns a new part.Attempt. A single server needs none, since it runs the requests of
// an upload one at a time.
func (f *Files) newAttempt() string {
	if f.Tier.Peers == nil {
		return ""
	}
	return f.Gen.ULID()
}

var errOvertaken = fault.New(fault.InUse, "another request is writing to this upload")

// addPiece records a stored piece in its upload, or deletes it if it has certainly come too late.
// In case of doubt, it is deleted with the upload or its file.
func (f *Files) addPiece(ctx context.Context, id session.Identity, o *objects, a advance) (
	draft, error,
) {
	if a.Part.Attempt == "" {
		return f.advance(ctx, id, a)
	}
	// After the piece is sent, an ended upload would not say whether it has the piece.
	d, err := f.advance(ctx, id, advance{ID: a.ID, Offset: unknownSize})
	if err == nil && d.Ended == nil {
		if d, err = f.advance(ctx, id, a); !fault.Is(err, fault.InUse) {
			return d, err
		}
	}
	late := draft{objects: objects{Storage: o.Storage, Base: o.baseOf(a.Part.Attempt)}}
	return draft{}, errors.Join(cmp.Or(err, error(errOvertaken)), f.remove(ctx, &late))
}
