// Package guestkeys stores the signing secrets of the databases that this one was restored from, so
// that their guests can get new tokens. Package auth checks the tokens. It starts no goroutines.
//
// The secrets are encrypted with this server's own signing secret. So the data alone does not
// reveal them, and replacing that secret after a theft ends them too.
package guestkeys

import (
	"bytes"
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Key is a signing secret. The times are zero for a database's own.
type Key struct {
	Secret   []byte    `json:"secret"`
	Restored time.Time `json:"restored,omitzero"`
	Expires  time.Time `json:"expires,omitzero"`
	// Newest is when the backup's newest guest was created. Except has the guests up to that time
	// who did not come from the backup; usually there are none.
	Newest time.Time      `json:"newest,omitzero"`
	Except []ident.UserID `json:"except,omitempty"`
}

// Opens reports whether a token signed with the key may be refreshed for an account: a guest
// who came with the restore, and whose logins were not all ended since. The token's epoch can't
// show that, because the lost server may have counted further than its backup.
func (k Key) Opens(u *ddl.User) bool {
	return u.Guest != nil && u.Role == ident.RoleUser && !u.Created.After(k.Newest) &&
		!slices.Contains(k.Except, u.ID) && (u.Changed == nil || !u.Changed.After(k.Restored))
}

// DefaultRefreshTTL is the default of auth.refresh_ttl.
const DefaultRefreshTTL = 30 * 24 * time.Hour

// Ring holds the keys of a database. It is safe for concurrent use.
type Ring struct {
	Tables     *system.Tables
	Own        [][]byte // auth.jwt_secret, and then the former ones
	RefreshTTL time.Duration
	Now        func() time.Time
	HasGuests  func(context.Context) (bool, error)
	// Wait is how long a new database expects a restore of guests.
	Wait time.Duration
}

const documentName = "guest_keys"

var table = catalog.KeptByName("counters")

type document struct {
	Sealed []byte `json:"sealed"`
}

// Restored returns the keys from restores that have not expired, and none in a drill.
func (r *Ring) Restored() (keys []Key, err error) {
	var doc document
	if seq, err := r.Tables.Get(table, documentName, &doc); err != nil || seq == 0 || drill.On() {
		return nil, err
	}
	for _, secret := range r.Own {
		seal, err := newCipher(secret)
		if err != nil {
			return nil, err
		}
		if text, wrongKey := seal.Open(nil, nil, doc.Sealed, nil); wrongKey == nil {
			err = json.Unmarshal(text, &keys)
			return slices.DeleteFunc(keys, func(k Key) bool { return r.Now().After(k.Expires) }), err
		}
	}
	return nil, nil
}

// Awaits reports whether a token that this database can't check may still become valid for a guest.
// That is so while the database is new: before a restore for any missing account, and afterwards
// for a restored guest, whose secret the operator can still supply.
func (r *Ring) Awaits(id ident.UserID) (bool, error) {
	var root, u ddl.User
	_, err := r.Tables.Get(catalog.KeptUsers, string(names.RootUser), &root)
	if err != nil || r.Wait == 0 || r.Now().After(root.Created.Add(r.Wait)) {
		return false, err
	}
	// A restore writes the accounts before the document, so they are read in the opposite order.
	restored, err := r.Tables.Get(table, documentName, new(document))
	if err != nil {
		return false, err
	}
	if seq, err := r.Tables.Get(catalog.KeptUsers, string(id), &u); err != nil || seq == 0 {
		return restored == 0, err
	}
	// A guest that this database has created has a bad token only if the secret was replaced.
	fromBackup := u.Created.Before(root.Created) || restored != 0 && u.Created.Before(restored.Time())
	return u.Guest != nil && u.Deleted == nil && fromBackup, nil
}

// MarkRestored records for Awaits that a backup's accounts are here, even if its keys are not.
func (r *Ring) MarkRestored(ctx context.Context) error {
	seq, err := r.Tables.Get(table, documentName, new(document))
	if err != nil || seq != 0 || r.Wait == 0 {
		return err
	}
	return r.Restore(ctx, nil, r.Now())
}

// ForBackup returns all keys that guests may need, and none if there are no guests.
func (r *Ring) ForBackup(ctx context.Context) ([]Key, error) {
	if has, err := r.HasGuests(ctx); !has || err != nil {
		return nil, err
	}
	keys, err := r.Restored()
	for _, secret := range r.Own {
		keys = append(keys, Key{Secret: secret})
	}
	return keys, err
}

// IsOwn reports whether this server accepts a key for all tokens anyway.
func (r *Ring) IsOwn(k Key) bool {
	return slices.ContainsFunc(r.Own, func(own []byte) bool { return bytes.Equal(own, k.Secret) })
}

// Restore stores the keys of a backup. Those from an earlier restore keep their times.
func (r *Ring) Restore(ctx context.Context, keys []Key, at time.Time) error {
	for i, k := range keys {
		if k.Restored.IsZero() {
			keys[i].Restored, keys[i].Expires = at, at.Add(cmp.Or(r.RefreshTTL, DefaultRefreshTTL))
		}
	}
	text, encodeErr := json.Marshal(keys)
	seal, keyErr := newCipher(r.Own[0])
	seq, err := r.Tables.Get(table, documentName, new(document))
	if err := errors.Join(encodeErr, keyErr, err); err != nil {
		return err
	}
	return r.Tables.Put(ctx, table, documentName, document{seal.Seal(nil, nil, text, nil)}, seq)
}

func newCipher(secret []byte) (cipher.AEAD, error) {
	key, keyErr := hkdf.Key(sha256.New, secret, nil, "kalamdb guest keys", 32)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, errors.Join(keyErr, err)
	}
	return cipher.NewGCMWithRandomNonce(block)
}
