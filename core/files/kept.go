package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Kept is a content that no row has: an archive that somebody fetches. It is swept after a time.
type Kept struct{ Content }

// ID returns the id under which the content is kept.
func (k *Kept) ID() string { return strings.TrimPrefix(k.Base, keptFolder) }

// maxKept bounds such a content: it may have all files of an owner.
const maxKept = 1 << 50

// keptFolder has such contents, in the storage `local`.
const keptFolder = "exports/"

// Keep stores what write writes under an id, for an owner whose shard this node leads, and has it
// swept after life. It does not count against the owner's quota.
func (f *Files) Keep(ctx context.Context, owner ident.UserID, id string, life time.Duration,
	write func(io.Writer) error,
) (Kept, error) {
	return f.keep(ctx, owner, draft{ID: id}, life, write)
}

// KeepExport is Keep for an archive that counts against the owner's quota. An owner's only archive
// is never refused, so that owners with a full quota can still take their data away.
func (f *Files) KeepExport(ctx context.Context, owner ident.UserID, id string, life time.Duration,
	write func(io.Writer) error,
) (Kept, error) {
	return f.keep(ctx, owner, draft{ID: id, Export: true}, life, write)
}

func (f *Files) keep(ctx context.Context, owner ident.UserID, d draft, life time.Duration,
	write func(io.Writer) error,
) (_ Kept, err error) {
	s, uploads := f.shard(owner), catalog.KeptUploads.Of(owner)
	if err := f.Tier.Room(false); err != nil {
		return Kept{}, err
	}
	d.Until = f.Now().UTC().Add(draftTime)
	d.objects = objects{Storage: ident.LocalStorage, Base: keptFolder + d.ID}
	// A write of an earlier attempt may still commit, for example after a change of leader.
	if err := system.Retry(ctx, func() error {
		var old draft
		seq, err := f.On(s).Get(uploads, d.ID, &old)
		if err != nil {
			return err
		}
		return f.charged(ctx, owner, -old.charge(f.Now()), func() error {
			return f.On(s).Put(ctx, uploads, d.ID, d, seq)
		})
	}); err != nil {
		return Kept{}, err
	}
	defer func() {
		if err != nil {
			f.release(ctx, owner, &d)
		}
	}()
	b, err := f.receiveWritten(ctx, owner, &d, write)
	if err != nil {
		return Kept{}, err
	}
	var current draft
	seq, err := f.On(s).Get(uploads, d.ID, &current)
	if err == nil && seq == 0 {
		err = errLate
	}
	if err != nil {
		return Kept{}, err
	}
	now := f.Now().UTC()
	if d.Until, d.Dead = now.Add(life), true; d.Export {
		d.Reserved = b.size
	}
	return Kept{Content{Sum: b.hex(), Size: b.size, objects: d.objects}},
		f.charged(quota.Exempt(ctx), owner, d.Reserved-current.charge(now), func() error {
			return f.On(s).Put(ctx, uploads, d.ID, d, seq)
		})
}

// release deletes the objects of an archive that has failed, and frees its quota. The draft stays
// until it expires: a sweep now could delete the objects of the job's next attempt.
func (f *Files) release(ctx context.Context, owner ident.UserID, d *draft) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTime)
	defer cancel()
	tables, uploads := f.On(f.shard(owner)), catalog.KeptUploads.Of(owner)
	var current draft
	seq, err := tables.Get(uploads, d.ID, &current)
	if err != nil || seq == 0 || current.Dead || !replica.Leads(f.Log, f.shard(owner)) {
		return // the draft expires by itself, or belongs to the next attempt
	}
	released := current.charge(f.Now())
	current.Reserved, current.Export = 0, false
	put := func() error { return tables.Put(ctx, uploads, d.ID, current, seq) }
	if f.charged(ctx, owner, -released, put) == nil {
		f.discard(ctx, d)
	}
}

// receiveWritten stores what write writes as the objects of a draft.
func (f *Files) receiveWritten(
	ctx context.Context, owner ident.UserID, d *draft, write func(io.Writer) error,
) (*body, error) {
	if d.Export && f.Quota != nil {
		only, err := f.onlyExport(owner, d.ID)
		if err != nil {
			return nil, err
		}
		if only {
			ctx = quota.Exempt(ctx)
		}
	}
	from, to := io.Pipe()
	written := make(chan error, 1)
	go func() { // ends with from, which is closed below
		err := write(to)
		to.CloseWithError(err)
		written <- err
	}()
	m, b := f.meter(ctx, owner, d, 0, from), bodyOf(from)
	if d.Export {
		b = bodyOf(m)
	}
	err := f.receive(ctx, owner, d, b, maxKept)
	from.CloseWithError(io.ErrClosedPipe)
	return b, cmp.Or(err, m.err, <-written, b.cut())
}

// onlyExport reports whether no other export of an owner is stored or being written. Of those that
// start together, the oldest is the only one.
func (f *Files) onlyExport(owner ident.UserID, id string) (only bool, err error) {
	v := f.DB.View()
	defer v.Release()
	only, now := true, f.Now()
	err = f.eachDraft(v, v.Layout().Of(owner), owner, func(d *draft) {
		if d.Export && d.ID != id && d.Until.After(now) && (d.Reserved > 0 || d.ID < id) {
			only = false
		}
	})
	return only, err
}

// TakenLife is how long a content is kept that Take has stored.
const TakenLife = time.Hour

// Take keeps a content that somebody sends, who may be at any node, for an hour. It counts against
// the quota of the identity's owner.
func (f *Files) Take(ctx context.Context, id session.Identity, r io.Reader) (Kept, error) {
	d, err := f.begins.call(ctx, id.Owner(), beginning{Who: who(id), Keep: true})
	if err != nil {
		return Kept{}, err
	}
	m := f.meter(ctx, id.Owner(), &d, 0, r)
	b := bodyOf(m)
	err = f.receive(ctx, id.Owner(), &d, b, maxKept)
	switch {
	case err != nil:
	case m.err != nil:
		err = m.err
	case b.cut() != nil:
		err = fault.Wrap(fault.MalformedRequest, b.cut(), "the file was not received completely")
	default:
		err = m.trim()
	}
	if err != nil {
		f.discard(ctx, &d)
		f.abandon(ctx, id.Owner(), d.ID)
		return Kept{}, err
	}
	return Kept{Content{Sum: b.hex(), Size: b.size, objects: d.objects}}, nil
}

// keepHere makes the draft of a content that no row has.
func (f *Files) keepHere(
	ctx context.Context, s ident.ShardID, b beginning, emit func(draft) error,
) error {
	if err := f.mayKeep(b.Who); err != nil {
		return err
	}
	if err := f.Tier.Room(false); err != nil {
		return err
	}
	id := f.Gen.ULID()
	d := draft{ID: id, Until: f.Now().UTC().Add(TakenLife),
		objects: objects{Storage: ident.LocalStorage, Base: keptFolder + id}}
	if err := f.On(s).Put(ctx, catalog.KeptUploads.Of(b.Who.Owner()), id, d, 0); err != nil {
		return err
	}
	return emit(d)
}

// mayKeep returns an error if an identity names a group to which it may not write.
func (f *Files) mayKeep(id session.Identity) error {
	if id.Group == "" {
		return nil
	}
	v := f.DB.View()
	defer v.Release()
	groups := group.Reader{DB: f.DB}
	if id.Acting() == "" {
		if found, err := groups.Find(v, id.Group); found != nil || err != nil {
			return err
		}
		return group.NotFound(id.Group)
	}
	role, err := groups.Role(v, id.Group, id.Acting())
	switch {
	case err != nil || role.Writes():
		return err
	case role == "":
		return group.NotFound(id.Group)
	}
	return fault.New(fault.PermissionDenied, "you are a %s of group %s, and can't send files for "+
		"it; ask one of its admins for the role writer", role, id.Group)
}

// Read returns what reads a content under ctx.
func (f *Files) Read(ctx context.Context, k Kept) *Reader {
	return &Reader{ctx: ctx, f: f, c: k.Content}
}

// Drop has a content that was kept be swept, and frees its quota.
func (f *Files) Drop(ctx context.Context, owner ident.UserID, id string) error {
	_, err := f.renews.call(ctx, owner, renewal{Owner: owner, ID: id, End: true})
	return err
}

// Kept returns the content that r reads.
func (r *Reader) Kept() Kept { return Kept{r.c} }

// At returns what reads a content that was kept, under ctx, from anywhere and by many at once.
func (f *Files) At(ctx context.Context, k Kept) io.ReaderAt { return readerAt{ctx, f, k} }

type readerAt struct {
	ctx context.Context
	f   *Files
	k   Kept
}

// ReadAt implements io.ReaderAt.
func (r readerAt) ReadAt(p []byte, off int64) (n int, err error) {
	from := r.f.Read(r.ctx, r.k)
	if _, err := from.Seek(off, io.SeekStart); err != nil {
		return 0, err
	}
	n, err = io.ReadFull(from, p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

// OpenContent returns what reads a content of an owner whose shard is here, by its sum.
func (f *Files) OpenContent(ctx context.Context, owner ident.UserID, sum string) (*Reader, error) {
	r := &Reader{ctx: ctx, f: f}
	seq, err := f.On(f.shard(owner)).Get(catalog.KeptContents.Of(owner), sum, &r.c)
	if err == nil && seq == 0 {
		err = fault.New(fault.TransactionConflict, "a file was deleted concurrently; try again")
	}
	return r, err
}

// ContentAt is OpenContent as of a state of the store, while Hold is held.
func (f *Files) ContentAt(
	ctx context.Context, v *store.View, owner ident.UserID, sum string,
) (*Reader, error) {
	r := &Reader{ctx: ctx, f: f}
	seq, err := catalog.KeptContents.On(v.Layout().Of(owner)).Of(owner).Get(f.DB, v, sum, &r.c)
	if err == nil && seq == 0 {
		err = fault.New(fault.NotFound, "the content of a file of %s no longer exists",
			detail.Owner(owner))
	}
	return r, err
}

// Hold has contents stay that no row has any more, until release is called.
func (f *Files) Hold() (release func()) {
	f.holds.Add(1)
	return func() { f.holds.Add(-1) }
}

// Adopt has an owner have a content that a row names already, of a table that is being restored.
func (f *Files) Adopt(ctx context.Context, t *ddl.Table, owner ident.UserID, sum string,
	open func() (io.Reader, error),
) error {
	return f.adopt(ctx, t, owner, sum, open, false)
}

// Repair is Adopt for a content whose objects are lost or damaged: it stores the content again and
// leaves the old objects to the sweep.
func (f *Files) Repair(ctx context.Context, t *ddl.Table, owner ident.UserID, sum string,
	open func() (io.Reader, error),
) error {
	return f.adopt(ctx, t, owner, sum, open, true)
}

func (f *Files) adopt(ctx context.Context, t *ddl.Table, owner ident.UserID, sum string,
	open func() (io.Reader, error), replace bool,
) error {
	s := f.shard(owner)
	tables := f.Remote.Tables(ctx, f.Tables, s)
	contents, uploads := catalog.KeptContents.Of(owner), catalog.KeptUploads.Of(owner)
	for _, k := range []*catalog.Kept{contents, uploads} {
		if err := tables.Tell(ctx, k); err != nil {
			return err
		}
	}
	leave, err := f.alone(ctx, owner, sum)
	if err != nil {
		return err
	}
	defer leave()
	var old Content
	seq, err := tables.Get(contents, sum, &old)
	if err != nil {
		return err
	}
	if seq > 0 && !replace {
		old.Uses++
		return tables.Put(ctx, contents, sum, old, seq)
	}
	d := draft{ID: f.Gen.ULID(), Until: f.Now().UTC().Add(draftTime)}
	if d.Storage, err = f.Storages.For(t, owner); err != nil {
		return err
	}
	folder, err := f.Storages.Folder(ctx, d.Storage, t, s, owner)
	if err != nil {
		return err
	}
	d.Base = folder + "/" + d.ID
	if err := tables.Put(ctx, uploads, d.ID, d, 0); err != nil {
		return err
	}
	from, err := open()
	if err != nil {
		return err
	}
	b := bodyOf(from)
	if err := f.receive(ctx, owner, &d, b, maxKept); err != nil {
		return err
	}
	if err := b.cut(); err != nil {
		return err
	}
	if b.hex() != sum {
		return fault.New(fault.Corruption, "a file of %s is damaged in the backup", detail.Owner(owner))
	}
	put, err := contents.Put(sum, Content{Sum: sum, Size: b.size, objects: d.objects}, seq)
	if err != nil {
		return err
	}
	draftSeq, err := tables.Get(uploads, d.ID, &draft{})
	if err != nil {
		return err
	}
	if seq > 0 {
		return tables.Put(ctx, uploads, d.ID, dead(d.ID, old.objects, f.Now()), draftSeq, put)
	}
	return tables.Write(ctx, put, uploads.Delete(d.ID, draftSeq))
}
