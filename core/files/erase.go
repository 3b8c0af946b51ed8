package files

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
)

// erasing says whose contents go, with the readers that they have.
type erasing struct {
	Owner ident.UserID `json:"owner"`
	Kept  string       `json:"kept,omitempty"` // the one content with this id, see Keep; "" for all
	// Complete says that Kept has been received in full, so there is no sender to wait for.
	Complete bool `json:"complete,omitempty"`
}

// Erased tells of contents that were removed.
type Erased struct {
	Contents int64 `json:"contents"`
	// Waiting are those that somebody may be sending still.
	Waiting int64 `json:"waiting"`
}

// Erase removes all contents that an owner has, or the one that was kept under an id, from their
// storages. The owner's rows are not touched.
func (f *Files) Erase(ctx context.Context, owner ident.UserID, kept string) (Erased, error) {
	return f.erases.call(ctx, owner, erasing{Owner: owner, Kept: kept})
}

// EraseKept removes a content that Keep or Take has returned.
func (f *Files) EraseKept(ctx context.Context, owner ident.UserID, k *Kept) error {
	_, err := f.erases.call(ctx, owner, erasing{Owner: owner, Kept: k.ID(), Complete: true})
	return err
}

// ReplaceAuthor changes created_by from user to alias in a group's rows of a table of files, which
// ordinary statements may not do. It returns the number of rows. This node must lead the shard.
//
// Deprecated: it changes all rows in one statement. ERASE USER does the same in batches.
func (f *Files) ReplaceAuthor(
	ctx context.Context, t *ddl.Table, group, user ident.UserID, alias string,
) (int64, error) {
	column := quote.Ident(t.Columns[t.AuthorColumn()].Name)
	done, err := f.Exec.StoreFile(ctx, asOwner(group), []exec.Query{{
		SQL:    "UPDATE " + tableOf(t.Namespace) + " SET " + column + " = $2 WHERE " + column + " = $1",
		Params: []value.Value{value.NewText(string(user)), value.NewText(alias)},
	}}, nil)
	if err != nil {
		return 0, err
	}
	return done[0].Affected, nil
}

func (f *Files) eraseHere(
	ctx context.Context, s ident.ShardID, e erasing, emit func(Erased) error,
) error {
	var done Erased
	if e.Kept == "" {
		defer f.thumbnails.forgetOwner(ctx, e.Owner) // once no new ones can be made
		contents := catalog.KeptContents.Of(e.Owner)
		err := f.eachOf(s, contents, func(doc *catalog.Document) error {
			var c Content
			if err := read(doc, &c); err != nil {
				return err
			}
			if err := f.remove(ctx, &draft{objects: c.objects, Dead: true}); err != nil {
				return err
			}
			done.Contents++
			return f.On(s).Write(ctx, contents.Delete(doc.Name, doc.Seq))
		})
		if err != nil {
			return err
		}
	}
	uploads := catalog.KeptUploads.Of(e.Owner)
	err := f.eachOf(s, uploads, func(doc *catalog.Document) error {
		name := doc.Name
		if e.Kept != "" && name != e.Kept {
			return nil
		}
		if strings.HasPrefix(name, commit.HeldPrefix) || strings.HasPrefix(name, commit.LoosePrefix) {
			return f.On(s).Write(ctx, uploads.Delete(name, doc.Seq))
		}
		var d draft
		if err := read(doc, &d); err != nil {
			return err
		}
		if !d.Dead {
			if until := d.quiet(f.Now()); !e.Complete && until.After(f.Now()) {
				d = dead(name, objects{Storage: d.Storage, Base: d.Base}, until)
				done.Waiting++
				return f.On(s).Put(ctx, uploads, name, d, doc.Seq)
			}
			d = dead(name, objects{Storage: d.Storage, Base: d.Base}, f.Now())
		}
		if len(d.Parts) == 0 && d.Base != "" && d.Until.After(f.Now()) {
			done.Waiting++
			return nil
		}
		if err := f.remove(ctx, &d); err != nil {
			return err
		}
		if d.Base != "" {
			done.Contents++
		}
		return f.On(s).Write(ctx, uploads.Delete(name, doc.Seq))
	})
	if err != nil {
		return err
	}
	return emit(done)
}

// quiet returns from when on nobody stores anything more for a draft that is given up now: whoever
// does finds out with the next renewal, or piece.
func (d *draft) quiet(now time.Time) time.Time {
	life := draftTime
	if d.Upload != nil {
		life = uploadTime
	}
	renewed := d.Until.Add(-life)
	if renewed.After(now) { // Take sets a longer life
		renewed = now
	}
	return renewed.Add(2 * renewEvery)
}

// eachOf calls do with the documents of an owner, which it may change.
func (f *Files) eachOf(s ident.ShardID, k *catalog.Kept, do func(*catalog.Document) error) error {
	v := f.DB.View()
	all, err := k.On(s).Documents(f.DB, v, nil)
	v.Release()
	for i := range all {
		if err != nil {
			return err
		}
		if err = do(&all[i]); fault.Is(err, fault.TransactionConflict) && !store.IsMoved(err) {
			err = nil // it has changed, and is looked at again
		}
	}
	return err
}

func read(d *catalog.Document, doc any) error {
	if err := json.Unmarshal(d.Text, doc); err != nil {
		return fault.Wrap(fault.Corruption, err, "decode a file record")
	}
	return nil
}
