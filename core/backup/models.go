package backup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// restoreModels adds the models of a database's backup that this server lacks, with their secrets
// sealed with its own key. They belong to no namespace.
func (r *restoring) restoreModels(ctx context.Context) error {
	if r.Scope != (Scope{}) {
		return nil
	}
	docs, err := decodeDocs[model.Definition](r.chain, catalog.KeptModels, nil)
	if err != nil || len(docs) == 0 {
		return err
	}
	keys, err := r.sealingKeys(ctx)
	if err != nil {
		return err
	}
	var taken, locked []string
	for _, doc := range docs {
		d, present := doc.value, model.Definition{}
		if seq, err := r.Tables.Get(catalog.KeptModels, d.Name, &present); err != nil {
			return err
		} else if seq != 0 {
			taken = append(taken, d.Name)
			if present.InheritFingerprints(d) { // so that the backup's vectors are kept
				if err := r.Tables.Put(ctx, catalog.KeptModels, d.Name, present, seq); err != nil {
					return err
				}
			}
			continue
		}
		if r.gone.at(doc.seq)(d.By) {
			d.By = ""
		}
		if d.Sealed != nil {
			secret, ok := unseal(append(keys, r.Storages.Key), d.Sealed, d.SealLabel())
			if !ok {
				locked = append(locked, d.Name)
			} else if d.Sealed, err = r.Storages.Seal(secret, d.SealLabel()); err != nil {
				return err
			}
		}
		if err := r.Tables.Put(ctx, catalog.KeptModels, d.Name, d, 0); err != nil {
			return err
		}
		r.added[catalog.KeptModels]++
	}
	r.noteNames("these models already exist, and are left as they are", taken)
	r.noteNames("the secrets of these models were encrypted with a different "+
		"storage.credentials_key, so set them again with ALTER MODEL", locked)
	return nil
}
