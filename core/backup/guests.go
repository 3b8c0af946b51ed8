package backup

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestkeys"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// writeGuestKeys adds the secrets of tokens to an encrypted backup of a database with guests. Each
// pack has the present ones; a sidecar would keep a secret that was replaced after a theft.
func (t *taking) writeGuestKeys() error {
	if t.w.seal == nil || t.Scope != (Scope{}) || t.Wiring.GuestKeys == nil {
		return nil
	}
	keys, err := t.Wiring.GuestKeys.ForBackup(t.ctx)
	if err != nil || len(keys) == 0 {
		return err
	}
	text, err := json.Marshal(keys)
	return errors.Join(err, t.w.frame(spot{kind: frameGuestKeys}, text))
}

func (b *Backups) eachAccount(do func(*ddl.User) error) error {
	v := b.DB.View()
	defer v.Release()
	return catalog.KeptUsers.Each(b.DB, v, func(decode func(any) error) error {
		var u ddl.User
		if err := decode(&u); err != nil {
			return err
		}
		return do(&u)
	})
}

// isEmpty reports whether the server has no namespace, and no accounts but root and guests.
func (b *Backups) isEmpty() (bool, error) {
	if slices.ContainsFunc(b.Catalog.Snapshot().Namespaces(), func(n *ddl.Namespace) bool {
		return n.Name != system.Namespace
	}) {
		return false, nil
	}
	err := b.eachAccount(func(u *ddl.User) error {
		if u.ID != system.RootUser && u.Guest == nil {
			return errEnd
		}
		return nil
	})
	if errors.Is(err, errEnd) {
		return false, nil
	}
	return true, err
}

// limitToBackup keeps the keys from opening the guests that this server has created itself. It
// reports whether any guest came from the backup.
func (r *restoring) limitToBackup(keys []guestkeys.Key) (hasGuests bool, _ error) {
	docs, err := r.docs(catalog.KeptUsers)
	if err != nil {
		return false, err
	}
	created := make(map[ident.UserID]time.Time)
	for _, rec := range docs {
		var u ddl.User
		if err := catalog.KeptUsers.Decode(rec, &u); err != nil {
			return false, err
		}
		created[u.ID] = u.Created
		for i, k := range keys {
			if u.Guest != nil && k.Restored.IsZero() && u.Created.After(k.Newest) {
				keys[i].Newest = u.Created
			}
		}
	}
	err = r.eachAccount(func(u *ddl.User) error {
		restored := u.Created.Equal(created[u.ID])
		hasGuests = hasGuests || u.Guest != nil && restored
		for i, k := range keys {
			if u.Guest != nil && !restored && !u.Created.After(k.Newest) {
				keys[i].Except = append(k.Except, u.ID)
			}
		}
		return nil
	})
	return hasGuests, err
}

// restoreGuestKeys lets the restored guests refresh their tokens, or reports why they can't.
func (r *restoring) restoreGuestKeys(ctx context.Context) error {
	ring := r.Wiring.GuestKeys
	if r.Scope != (Scope{}) || ring == nil || r.own {
		return nil
	}
	var keys []guestkeys.Key
	err := r.eachFrame(len(r.links)-1, isKind(frameGuestKeys),
		func(_ *backup, _ *spot, body []byte) error { return json.Unmarshal(body, &keys) })
	if err != nil {
		return err
	}
	if err := ring.MarkRestored(ctx); err != nil {
		return err
	}
	if hasGuests, err := r.limitToBackup(keys); !hasGuests || err != nil {
		return err
	}
	found := len(keys) > 0
	var reason string
	switch keys = slices.DeleteFunc(keys, ring.IsOwn); {
	case slices.ContainsFunc(r.links, func(b *backup) bool { return b.seal == nil }):
		reason = "the backup is not encrypted"
	case !found:
		reason = "the backup does not contain it"
	case len(keys) == 0:
		return nil
	case drill.On():
		reason = "server.drill is on"
	case r.w.Params[paramEmpty] == "":
		reason = "this server already had a namespace, or an account other than root and guests " +
			"(or restore again, into an empty data directory)"
	default:
		r.notef("guests can refresh their tokens")
		at, _ := idTime(r.w.Params[paramID])
		if at.Before(r.as) { // the old server's clock was ahead
			at = r.as
		}
		return ring.Restore(ctx, keys, at)
	}
	r.notef("warning: guests can return only if this server has the old auth.jwt_secret, because %s",
		reason)
	return nil
}
