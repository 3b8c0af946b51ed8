package accountindex

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Dropped finds the dropped accounts whose data has not been removed. The zero value is ready, and
// is safe for concurrent use.
type Dropped struct {
	access     fair.KeyedMutex // guards the fields below
	cursor     Cursor
	candidates map[ident.UserID]struct{}
}

// List returns the accounts in the order of their ids. The first call reads all accounts, and later
// ones read only the changed and the dropped ones.
func (d *Dropped) List(ctx context.Context, db *store.DB) (dropped []*ddl.User, err error) {
	leave, err := d.access.Enter(ctx, "")
	if err != nil {
		return nil, err
	}
	defer leave()
	v := db.View()
	defer v.Release()
	if err := d.cursor.Advance(ctx, db, v, d.reset, d.set); err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(d.candidates)) {
		u := new(ddl.User)
		if _, err := catalog.KeptUsers.Get(db, v, string(id), u); err != nil {
			return nil, err
		}
		if u.Deleted != nil && u.Erased == nil {
			dropped = append(dropped, u)
		} else {
			delete(d.candidates, id)
		}
	}
	return dropped, nil
}

func (d *Dropped) reset() { d.candidates = make(map[ident.UserID]struct{}) }

// set looks only for the name of the field, because decoding is most of the cost of an account.
func (d *Dropped) set(id ident.UserID, doc []byte) error {
	if bytes.Contains(doc, []byte(`"deleted"`)) {
		d.candidates[ident.UserID(strings.Clone(string(id)))] = struct{}{}
	}
	return nil
}
