package backup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// restorePushKeys restores the VAPID keys of a database. It comes before the subscriptions, which
// need them.
func (r *restoring) restorePushKeys(ctx context.Context) error {
	if r.Scope != (Scope{}) || r.Shard != 0 {
		return nil
	}
	docs, err := decodeDocs[push.Keyring](r.chain, catalog.KeptPushKeys, nil)
	if err != nil {
		return err
	}
	for _, d := range docs {
		keys, err := r.sealingKeys(ctx)
		if err != nil {
			return err
		}
		locked, err := push.RestoreKeys(ctx, r.Tables, r.Storages, *d.value,
			func(sealed []byte, label string) (string, bool) {
				return unseal(append(keys, r.Storages.Key), sealed, label)
			})
		if err != nil {
			return err
		}
		if locked {
			r.notef("the key for Web Push was encrypted with a different storage.credentials_key; set " +
				"that key, or devices get no notifications until they subscribe again")
		}
	}
	return nil
}
