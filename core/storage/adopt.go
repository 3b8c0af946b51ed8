package storage

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// adoptEvery is how often AdoptClaims retries a storage that is unavailable.
const adoptEvery = time.Minute

// AdoptClaims rewrites the claims that were made under the database's previous ids, which nodes
// that join later don't know. It returns when it has checked all storages, or when ctx ends.
func (r *Registry) AdoptClaims(ctx context.Context) {
	adopt := func(ctx context.Context, b object.Bucket, _ ident.StorageID) error {
		_, _, err := r.whose(ctx, b)
		return err
	}
	done := make(map[ident.StorageID]bool)
	for {
		defs, failed := r.rows()
		for _, def := range defs {
			if !def.Foreign && !done[def.ID] {
				err := r.briefly(ctx, def, adopt)
				done[def.ID], failed = err == nil, errors.Join(failed, err)
			}
		}
		if failed == nil {
			return
		}
		r.Logger.Debug("failed to check who owns a storage; will retry", "error", failed)
		if retry.Sleep(ctx, adoptEvery) != nil {
			return
		}
	}
}
