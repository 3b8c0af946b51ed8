package backup

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestkeys"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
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

// isEmpty reports whether the server has no namespace, and no account but root.
func (b *Backups) isEmpty() (bool, error) {
	v := b.DB.View()
	defer v.Release()
	err := catalog.KeptUsers.EachNamed(b.DB, v,
		func(_ ident.UserID, name string, _ clock.Seq, _ func(any) error) error {
			if ident.UserID(name) != system.RootUser {
				return errEnd
			}
			return nil
		})
	if errors.Is(err, errEnd) {
		return false, nil
	}
	return !slices.ContainsFunc(b.Catalog.Snapshot().Namespaces(), func(n *ddl.Namespace) bool {
		return n.Name != system.Namespace
	}), err
}

// restoreGuestKeys lets the restored guests refresh their tokens, or reports why they can't.
func (r *restoring) restoreGuestKeys(ctx context.Context) error {
	ring := r.Wiring.GuestKeys
	if r.Scope != (Scope{}) || ring == nil || r.own {
		return nil
	}
	if has, err := ring.HasGuests(ctx); !has || err != nil {
		return err
	}
	var keys []guestkeys.Key
	err := r.eachFrame(len(r.links)-1, isKind(frameGuestKeys),
		func(_ *backup, _ *spot, body []byte) error { return json.Unmarshal(body, &keys) })
	upgraded, upgradeErr := upgrade.Release05.Active(ctx, r.Tables)
	if err := errors.Join(err, upgradeErr); err != nil {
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
		reason = "this server already had a namespace, or an account other than root"
	case !upgraded:
		reason = "CLUSTER UPGRADE has not run"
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
