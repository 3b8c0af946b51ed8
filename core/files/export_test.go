package files

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

var SafeName = safeName

func (f *Files) CachedThumbnailBytes() int { return f.thumbnails.CachedBytes() }

// DropHistoryNotes acts as if the history of an owner's deleted files had just expired.
func (f *Files) DropHistoryNotes(ctx context.Context, owner ident.UserID) error {
	s, notes := f.shard(owner), catalog.KeptUploads.Of(owner)
	return f.eachOf(s, notes, func(doc *catalog.Document) error {
		if !strings.HasPrefix(doc.Name, labels.FileNotePrefix) {
			return nil
		}
		return f.On(s).Write(ctx, notes.Delete(doc.Name, doc.Seq))
	})
}
