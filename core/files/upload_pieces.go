package files

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// checkPieces ends an upload of which a piece was lost or damaged while it was unfinished. Its
// sender still has the file, and must not be told that it is stored. Large uploads are checked only
// by size, and those in a cloud not at all, because that takes a request for each piece.
func (f *Files) checkPieces(ctx context.Context, owner ident.UserID, d *draft, c *Content) error {
	if cloud, err := f.Storages.InCloud(c.Storage); err != nil || cloud || len(c.Parts) < 2 {
		return err
	}
	stored, err := c.stored()
	if err != nil {
		return err
	}
	if ok, err := f.Tier.FileStore().Has(ctx, stored, c.Size <= pieceBytes); err != nil || ok {
		return err
	}
	if ok, err := f.fetch(ctx, c, stored); err != nil || ok {
		return err
	}
	return cmp.Or(f.deleteUpload(ctx, owner, d), error(fault.New(fault.FileNotFound,
		"a piece of the upload is missing or damaged in storage %s; start a new upload", c.Storage)))
}
