package files

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// FileIndexes returns the records of a shard's unfinished uploads, files and exports. It is for the
// engine's own use.
func (f *Files) FileIndexes(s ident.ShardID) []shardfiles.Index {
	return []shardfiles.Index{
		// Uploads come first, so that one that finishes during a walk is found as a content.
		indexOf(catalog.KeptUploads, s, f.uploadFile),
		indexOf(catalog.KeptContents, s, f.contentFile),
		indexOf(catalog.KeptExports, ident.SystemShard,
			func(v *store.View, _ ident.UserID, e *exportRecord) (*shardfiles.File, error) {
				return f.exportFile(v, s, e)
			}),
	}
}

func indexOf[Doc any](k *catalog.Kept, s ident.ShardID,
	file func(*store.View, ident.UserID, *Doc) (*shardfiles.File, error),
) shardfiles.Index {
	lo, hi := row.RowSpace()
	return shardfiles.Index{Partition: k.Table().Partition(s), Range: store.Range{Lo: lo, Hi: hi},
		Decode: func(v *store.View, key, value []byte) (*shardfiles.File, error) {
			owner, _, err := row.SplitKey(key)
			if err != nil {
				return nil, err
			}
			rec, err := row.ParseRecord(value)
			if err != nil || rec.Deleted {
				return nil, err
			}
			doc := new(Doc)
			if err := k.Decode(rec, doc); err != nil {
				return nil, err
			}
			return file(v, owner, doc)
		}}
}

// uploadRecord is any document of catalog.KeptUploads. Upload is an object in a draft, but a string
// in a commit.Loose.
type uploadRecord struct {
	draft
	Upload json.RawMessage `json:"upload"`
}

func (f *Files) uploadFile(_ *store.View, owner ident.UserID, d *uploadRecord) (
	*shardfiles.File, error,
) {
	if d.Dead || d.Upload == nil || len(d.Parts) == 0 || !d.Until.After(f.Now()) {
		return nil, nil
	}
	var u Upload
	b := bodyOf(nil)
	err := json.Unmarshal(d.Upload, &u)
	if err == nil {
		err = b.resume(&u)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Corruption, err, "read the state of upload %s", d.ID)
	}
	return f.shardFile(owner, &Content{Sum: b.hex(), objects: d.objects},
		func(context.Context) (string, error) {
			return string(u.Namespace) + "." + string(ddl.FilesTable), nil
		})
}

func (f *Files) contentFile(_ *store.View, owner ident.UserID, c *Content) (
	*shardfiles.File, error,
) {
	return f.shardFile(owner, c, func(ctx context.Context) (string, error) {
		return f.usedIn(ctx, owner, c.Sum)
	})
}

// exportRecord is the part of an owner.Export that locates its archive.
type exportRecord struct {
	Owner   ident.UserID `json:"owner"`
	Archive *Kept        `json:"archive"`
}

func (f *Files) exportFile(v *store.View, s ident.ShardID, e *exportRecord) (
	*shardfiles.File, error,
) {
	if e.Archive == nil || f.shard(e.Owner) != s {
		return nil, nil
	}
	var d draft // says when the archive is swept
	_, err := catalog.KeptUploads.On(s).Of(e.Owner).Get(f.DB, v, e.Archive.ID(), &d)
	if err != nil || !d.Until.After(f.Now()) {
		return nil, err
	}
	return f.shardFile(e.Owner, &e.Archive.Content, func(context.Context) (string, error) {
		return catalog.KeptExports.Table().FullName(), nil
	})
}

func (f *Files) shardFile(
	owner ident.UserID, c *Content, table func(context.Context) (string, error),
) (*shardfiles.File, error) {
	if f.justRemoved(&c.objects) {
		return nil, nil
	}
	stored, err := c.stored()
	return &shardfiles.File{Content: stored, Owner: owner, Table: table,
		Restored: func(ctx context.Context) error { return f.restored(ctx, &c.objects) }}, err
}

// stored returns the objects of a content with all checksums that are known.
func (c *Content) stored() (out shardfiles.Content, err error) {
	sum, err := hex.DecodeString(c.Sum)
	if err != nil || len(sum) != len(out.Checksum) {
		return out, fault.New(fault.Corruption, "the record of file %s has an invalid checksum", c.Base)
	}
	out.Checksum = shardfiles.Checksum(sum)
	for _, o := range c.copies() {
		out.Parts = append(out.Parts, shardfiles.Object(o))
	}
	if len(out.Parts) == 1 {
		out.Parts[0].Checksum = out.Checksum
	}
	return out, nil
}

func (o *objects) copies() []cold.Copy {
	list := make([]cold.Copy, len(o.Parts))
	for i := range list {
		list[i] = o.copyOf(i)
	}
	return list
}

// fetchPart gets one part of a content from another node, or all parts if only the whole has a
// checksum. It returns false if no node has it.
func (f *Files) fetchPart(ctx context.Context, c *Content, n int) (bool, error) {
	stored, err := c.stored()
	if err != nil {
		return false, err
	}
	if c.Parts[n].Sum != nil {
		stored = shardfiles.Single(stored.Parts[n])
	}
	return f.fetch(ctx, c, stored)
}

// fetch replaces the missing or damaged ones among some objects of c with another node's.
func (f *Files) fetch(ctx context.Context, c *Content, stored shardfiles.Content) (bool, error) {
	if own, err := f.Tier.Own(c.Storage); err != nil || !own {
		return false, err
	}
	if ok, err := f.Tier.FileStore().Restore(ctx, stored); !ok {
		return false, err
	}
	return true, f.restored(ctx, &c.objects)
}

// lostDuplicate returns the Base of an owner's content with the given sum if it can't be read, and
// otherwise "". An equal upload then replaces that content instead of being dropped as a duplicate.
func (f *Files) lostDuplicate(ctx context.Context, owner ident.UserID, sum string) (string, error) {
	var c Content
	seq, err := f.On(f.shard(owner)).Get(catalog.KeptContents.Of(owner), sum, &c)
	if err != nil || seq == 0 {
		return "", err
	}
	stored, err := c.stored()
	if err != nil {
		return "", err
	}
	// An error is one more reason to prefer the new copy. Large files are left to the scrub.
	intact, err := f.Tier.FileStore().Has(ctx, stored, c.Size <= pieceBytes)
	if err == nil && intact {
		return "", nil
	}
	return c.Base, nil
}

// An erasure deletes objects from one node after another, and their record last. So that a node
// does not fetch them again meanwhile, it remembers the latest removals for a while.
const (
	removalsRemembered = 4096
	removalTime        = 10 * time.Minute
)

// removeHere deletes objects from this node for good.
func (f *Files) removeHere(ctx context.Context, o *objects) error {
	if len(o.Parts) > 0 { // else no record names them, and an export may be retried at this path
		f.removed.Add(sha256.Sum256([]byte(o.Base)), time.Now())
	}
	return f.delete(ctx, o)
}

func (f *Files) justRemoved(o *objects) bool {
	at, ok := f.removed.Peek(sha256.Sum256([]byte(o.Base)))
	return ok && time.Since(at) < removalTime
}

// restored deletes objects again that were removed while they were being fetched.
func (f *Files) restored(ctx context.Context, o *objects) error {
	if !f.justRemoved(o) {
		return nil
	}
	return f.delete(ctx, o)
}
