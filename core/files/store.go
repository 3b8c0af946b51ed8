package files

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Sent is the content of a file as its sender describes it.
type Sent struct {
	Ref
	Type     string          `json:"content_type"`
	Keep     string          `json:"keep,omitempty"`     // id that a new file gets; "" for any
	Metadata json.RawMessage `json:"metadata,omitempty"` // nil leaves that of a file that is there
	// IfSum has the file replaced only while it has this sum, IfNone stored only while there is none.
	IfSum  string `json:"if_sum,omitempty"`
	IfNone bool   `json:"if_none,omitempty"`
	// UploadMetadata is the header with which a tus client began an upload, and which it gets back.
	UploadMetadata string `json:"upload_metadata,omitempty"`
	// Label is the exec.Request.Label of the write of the file's row, for Put.
	Label string `json:"label,omitempty"`
}

// draft is what may become a content, as catalog.KeptUploads has it.
type draft struct {
	ID string `json:"id"`
	objects
	Until time.Time `json:"until"` // swept from then on
	// Dead says that it never becomes one, and only waits for those who read it.
	Dead   bool    `json:"dead,omitempty"`
	Upload *Upload `json:"upload,omitempty"` // nil for a content that comes in one request
	// Ended is an upload that is a file now, for a sender who has not heard of it.
	Ended *Upload `json:"ended,omitempty"`
	// Reserved is the bytes of files.quota that are set aside for the content; see quota.go.
	Reserved int64 `json:"reserved,omitempty"`
	// Export marks the archive of an export that counts against the quota.
	Export bool `json:"export,omitempty"`
}

// How long a draft is kept that nobody renews, and how often who writes it does that.
const (
	draftTime  = 10 * time.Minute
	renewEvery = time.Minute
	// discardTime bounds the deletes of one that has failed.
	discardTime = 10 * time.Second
)

// beginning asks for a draft.
type beginning struct {
	Who       session.Identity  `json:"who"`
	Namespace ident.NamespaceID `json:"namespace"`
	Size      int64             `json:"size"` // 0 where that is not known
	Upload    *Upload           `json:"upload,omitempty"`
	Keep      bool              `json:"keep,omitempty"` // it is no file; see Take
	// PaidBy is the owner who is already charged for a copy of the content, which is about to go.
	PaidBy ident.UserID `json:"paid_by,omitempty"`
}

// begin makes a draft for a file of an identity's owner.
func (f *Files) begin(ctx context.Context, b beginning) (draft, error) {
	if err := f.checkSize(b.Size); err != nil {
		return draft{}, err
	}
	if _, err := f.table(ctx, b.Namespace); err != nil {
		return draft{}, err
	}
	return f.begins.call(ctx, b.Who.Owner(), b)
}

func (f *Files) checkSize(n int64) error {
	if n <= f.limits.Size {
		return nil
	}
	return fault.New(fault.FileTooLarge, "the file is larger than %d bytes; send a smaller one, or "+
		"raise files.max_size", f.limits.Size)
}

func (f *Files) beginHere(
	ctx context.Context, s ident.ShardID, b beginning, emit func(draft) error,
) error {
	if b.Keep {
		return f.keepHere(ctx, s, b, emit)
	}
	t, err := f.tableForUploads(ctx, b.Who, b.Namespace)
	if err != nil {
		return err
	}
	owner := b.Who.Owner()
	if err := f.Exec.MayUse(b.Who, t, true); err != nil {
		return err
	}
	d := draft{ID: f.Gen.ULID(), Until: f.Now().UTC().Add(draftTime), Upload: b.Upload,
		Reserved: b.Size}
	if d.Storage, err = f.Storages.For(t, owner); err != nil {
		return err
	}
	if err := f.checkBeginning(ctx, b.Who, t, &d); err != nil {
		return err
	}
	if d.Storage == ident.LocalStorage {
		if err := f.Tier.Room(false); err != nil {
			return err
		}
	}
	folder, err := f.Storages.Folder(ctx, d.Storage, t, s, owner)
	if err != nil {
		return err
	}
	d.Base = folder + "/" + d.ID
	if d.Upload != nil {
		d.Upload.ID, d.Until = d.ID, f.Now().UTC().Add(uploadTime)
	}
	if err := f.On(s).Tell(ctx, catalog.KeptContents); err != nil {
		return err
	}
	payer, err := f.Quota.Payer(owner)
	if err != nil {
		return err
	}
	if b.PaidBy == payer && payer != owner {
		if err := f.Quota.CheckGroupFile(ctx, owner, b.Size); err != nil {
			return err
		}
	}
	admit := ctx
	if b.PaidBy == owner || b.PaidBy == payer {
		admit = quota.Exempt(ctx)
	}
	if err := f.charged(admit, owner, b.Size, func() error {
		return f.putDraft(ctx, s, b.Who, t, &d)
	}); err != nil {
		return err
	}
	return emit(d)
}

// putDraft stores a new draft, and the row of an upload.
func (f *Files) putDraft(
	ctx context.Context, s ident.ShardID, id session.Identity, t *ddl.Table, d *draft,
) error {
	err := f.On(s).Put(ctx, catalog.KeptUploads.Of(id.Owner()), d.ID, d, 0)
	if err != nil || d.Upload == nil {
		return err
	}
	err = system.Retry(ctx, func() error { return f.listUpload(ctx, id, t, d) })
	if fault.Is(err, fault.QuotaExceeded) || fault.Is(err, fault.PermissionDenied) {
		return cmp.Or(f.giveUp(ctx, s, id.Owner(), d.ID), err)
	}
	return err
}

// Used returns how many bytes the contents of an owner have, whose shard is here. Unlike Usage, it
// includes the contents of deleted files until they are swept.
func (f *Files) Used(owner ident.UserID) (used int64, err error) {
	v := f.DB.View()
	defer v.Release()
	err = catalog.KeptContents.On(v.Layout().Of(owner)).Of(owner).Each(f.DB, v,
		func(decode func(any) error) error {
			var c Content
			err := decode(&c)
			used += c.Size
			return err
		})
	return used, err
}

// renewal keeps a draft from being swept.
type renewal struct {
	Owner ident.UserID `json:"owner"`
	ID    string       `json:"id"`
	// Reserve, if not nil, is the new value of draft.Reserved.
	Reserve *int64 `json:"reserve,omitempty"`
	// End gives the draft up instead. Release 0.2 ignores it, and sweeps the draft when it expires.
	End bool `json:"end,omitempty"`
}

func (f *Files) renewHere(
	ctx context.Context, s ident.ShardID, r renewal, emit func(struct{}) error,
) error {
	if r.End {
		return errors.Join(f.giveUp(ctx, s, r.Owner, r.ID), emit(struct{}{}))
	}
	var d draft
	uploads := catalog.KeptUploads.Of(r.Owner)
	seq, err := f.On(s).Get(uploads, r.ID, &d)
	if err == nil && (seq == 0 || d.Dead) {
		err = errLate
	}
	if err != nil {
		return err
	}
	now := f.Now().UTC()
	before := d.charge(now)
	if until := now.Add(draftTime); until.After(d.Until) {
		d.Until = until
	}
	if r.Reserve != nil {
		d.Reserved = *r.Reserve
	}
	change := d.charge(now) - before
	put := func() error { return f.On(s).Put(ctx, uploads, r.ID, d, seq) }
	if change < 0 && d.Upload != nil { // its row may be gone, and then it no longer counts
		return errors.Join(put(), f.freed(r.Owner), emit(struct{}{}))
	}
	return cmp.Or(f.charged(ctx, r.Owner, change, put), emit(struct{}{}))
}

var errLate = fault.New(fault.TransactionConflict,
	"the upload has expired; send the file again")

// storing has the content of a draft be that of a file.
type storing struct {
	Who session.Identity `json:"who"`
	Sent
	Draft string `json:"draft"`
	// Ended is the upload by which the content came, whose row is there; nil for none.
	Ended *Upload `json:"ended,omitempty"`
	Content

	replaces string // see lostDuplicate
}

// Stored is what became of a content that was sent.
type Stored struct {
	File
	Replaced bool `json:"replaced"` // a content that the file had
}

// Put stores what comes from r as the content of a file, which is made or gets another content.
// size is what its sender has announced, -1 for nothing. It returns once all of that is durable.
func (f *Files) Put(
	ctx context.Context, id session.Identity, sent Sent, size int64, r io.Reader,
) (Stored, error) {
	respread := f.watchReplicas(id.Owner())
	c, err := f.bring(ctx, id, sent, size, r, "")
	if err != nil {
		return Stored{}, err
	}
	failpoint.Here(failpoint.FileReceived)
	stored, err := f.stores.call(ctx, c.Who.Owner(), c)
	if err != nil {
		f.abandon(ctx, c.Who.Owner(), c.Draft)
		return stored, err
	}
	// Objects that are gone were swept as the duplicate of a content that the owner had.
	if err := respread(ctx, c.copies()...); !fault.Is(err, fault.NotFound) {
		return stored, err
	}
	return stored, nil
}

// bring stores a content that no file has yet. paidBy is that of beginning.
func (f *Files) bring(
	ctx context.Context, id session.Identity, sent Sent, size int64, r io.Reader, paidBy ident.UserID,
) (storing, error) {
	if err := CheckPath(sent.Path); err != nil {
		return storing{}, err
	}
	id = who(id)
	d, err := f.begin(ctx, beginning{Who: id, Namespace: sent.Namespace, Size: max(size, 0),
		PaidBy: paidBy})
	if err != nil {
		return storing{}, err
	}
	m := f.meter(ctx, id.Owner(), &d, 0, r)
	b := bodyOf(m)
	err = f.receive(ctx, id.Owner(), &d, b, f.limits.Size)
	switch {
	case err != nil:
	case m.err != nil:
		err = m.err
	case b.cut() != nil:
		err = fault.Wrap(fault.MalformedRequest, b.cut(), "the content was not received completely")
	case size >= 0 && b.size != size:
		err = fault.New(fault.MalformedRequest,
			"received %d bytes, but expected %d; nothing was stored", b.size, size)
	}
	if err != nil {
		f.discard(ctx, &d)
		f.abandon(ctx, id.Owner(), d.ID)
		return storing{}, err
	}
	return storing{Who: id, Sent: sent, Draft: d.ID,
		Content: Content{Sum: b.hex(), Size: b.size, objects: d.objects}}, nil
}

// discard deletes what has come of a draft that becomes no file, so that a full disk has room
// again.
func (f *Files) discard(ctx context.Context, d *draft) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTime)
	defer cancel()
	_ = f.delete(ctx, &d.objects) // what is left is swept later
}

// abandon releases the quota of a draft and has it swept, also after ctx has ended. That is safe
// even if the command that stores its file is still in flight, because only one of the two changes
// of the draft is applied.
func (f *Files) abandon(ctx context.Context, owner ident.UserID, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTime)
	defer cancel()
	_ = f.Drop(ctx, owner, id) // otherwise the draft expires by itself
}

// receive takes a body of most bytes whole into the objects of a draft, which it renews.
func (f *Files) receive(
	ctx context.Context, owner ident.UserID, d *draft, b *body, most int64,
) error {
	leave, err := f.enter(ctx, d.Storage)
	if err != nil {
		return err
	}
	defer leave()
	renewed, respread := time.Now(), f.watchReplicas(owner)
	for !b.ended() {
		of := piece{most: min(pieceBytes, most-b.size+1), least: 1, until: time.Now().Add(renewEvery)}
		if err := f.take(ctx, owner, &d.objects, b, of); err != nil {
			return err
		}
		if b.size > most {
			return f.checkSize(b.size)
		}
		if time.Since(renewed) < renewEvery || b.ended() {
			continue
		}
		r := renewal{Owner: owner, ID: d.ID}
		if _, err := f.renews.call(ctx, owner, r); err != nil {
			return err
		}
		renewed = time.Now()
	}
	if b.cut() != nil {
		return nil // the caller reports it
	}
	return respread(ctx, d.copies()...) // the shard may have moved during a long transfer
}

// take stores what comes of a body as one more object, on as many nodes as have to have it.
func (f *Files) take(
	ctx context.Context, owner ident.UserID, o *objects, b *body, of piece,
) error {
	bucket, err := f.Storages.Bucket(ctx, o.Storage)
	if err != nil {
		return err
	}
	if bucket, err = f.chargeMemory(bucket, o.Storage, owner); err != nil {
		return err
	}
	cloud, err := f.Storages.InCloud(o.Storage)
	if err != nil {
		return err
	}
	of.summed = !cloud // a single server may become a cluster
	before := len(o.Parts)
	if err := o.take(ctx, bucket, b, of); err != nil || len(o.Parts) == before || !of.summed {
		return err
	}
	return f.Tier.Spread(ctx, f.shard(owner), o.copyOf(before))
}

// enter waits for a place where a storage is in a cloud, whose uploads take memory. leave gives it
// back.
func (f *Files) enter(ctx context.Context, id ident.StorageID) (leave func(), err error) {
	cloud, err := f.Storages.InCloud(id)
	if err != nil || !cloud {
		return func() {}, err
	}
	select {
	case f.clouds <- struct{}{}:
		return func() { <-f.clouds }, nil
	case <-ctx.Done():
		return nil, fault.From(ctx.Err())
	}
}

// contentKey identifies a content.
type contentKey struct {
	owner ident.UserID
	sum   string
}

// alone waits until nobody else stores an owner's content of a sum. Equal ones change one document,
// so that of many who try at once all but one would have to begin anew.
func (f *Files) alone(ctx context.Context, owner ident.UserID, sum string) (
	leave func(), err error,
) {
	key, mine := contentKey{owner, sum}, make(chan struct{})
	for {
		other, taken := f.storing.LoadOrStore(key, mine)
		if !taken {
			return func() { f.storing.Delete(key); close(mine) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
}

func (f *Files) storeHere(
	ctx context.Context, s ident.ShardID, c storing, emit func(Stored) error,
) error {
	t, err := f.tableForWrites(ctx, c.Who, c.Namespace)
	if err != nil {
		return err
	}
	owner := c.Who.Owner()
	var d draft
	seq, err := f.On(s).Get(catalog.KeptUploads.Of(owner), c.Draft, &d)
	if err != nil {
		return err
	}
	var unreserved int64 // a node of release 0.2 reserves nothing while it receives
	if seq > 0 && !d.Dead {
		unreserved = max(0, c.Size-d.charge(f.Now()))
	}
	if c.replaces, err = f.lostDuplicate(ctx, owner, c.Sum); err != nil {
		return err
	}
	var out Stored
	if err := f.charged(ctx, owner, unreserved, func() error {
		leave, err := f.alone(ctx, owner, c.Sum)
		if err != nil {
			return err
		}
		defer leave()
		return system.Retry(ctx, func() (err error) {
			out, err = f.tryStore(ctx, s, t, &c)
			return err
		})
	}); err != nil {
		return err
	}
	// The owner may already have had the content, or has lost the one that it replaces.
	return errors.Join(f.freed(owner), emit(out))
}

// tryStore writes the row of a file and its content in one command.
func (f *Files) tryStore(ctx context.Context, s ident.ShardID, t *ddl.Table, c *storing) (
	Stored, error,
) {
	old, err := f.row(ctx, c.Who, c.Namespace, "path = $1", c.Path)
	if err != nil {
		return Stored{}, err
	}
	beside, in, err := f.contentOf(s, c)
	known := in != ""
	switch {
	case err != nil:
		return Stored{}, err
	case !known && old != nil && old.Sum == c.Sum: // it was stored, and the answer lost
		return Stored{File: *old}, nil
	case !known:
		return Stored{}, errLate
	}
	if err := c.allowed(old); err != nil {
		return Stored{}, err
	}
	now := f.Now().UTC().Truncate(time.Microsecond)
	file := File{ID: cmp.Or(c.Keep, c.Draft), Path: c.Path, Name: nameOf(c.Path), Type: c.Type,
		Size: c.Size, Sum: c.Sum, Created: now, Updated: now, Metadata: c.Metadata}
	if old != nil {
		file.ID, file.Created = old.ID, old.Created
		if file.Metadata == nil {
			file.Metadata = old.Metadata
		}
	}
	row := exec.Query{SQL: statementFor(t, old != nil || c.Ended != nil), Params: rowOf(&file, in)}
	statements := []exec.Query{row}
	if old != nil && c.Ended != nil {
		statements = []exec.Query{{SQL: "DELETE FROM " + tableOf(t.Namespace) + " WHERE id = $1",
			Params: []value.Value{value.NewText(c.Draft)}}, row}
	}
	var done []exec.Table
	if c.Ended != nil {
		trial := trialOf(c.Who, t, &file, in, old != nil)
		done, err = f.writeUpload(ctx, c.Who, t, statements, beside, trial)
	} else {
		done, err = f.Exec.StoreLabelledFile(ctx, c.Who, c.Label, statements, system.Planned(beside))
	}
	for i := range done {
		if err == nil && done[i].Affected == 0 {
			err = fault.New(fault.TransactionConflict,
				"the file was deleted concurrently; send it again")
		}
	}
	return Stored{file, old != nil}, err
}

// allowed refuses to store a file that is not as its sender believes.
func (s *Sent) allowed(old *File) error {
	switch {
	case s.IfNone && old != nil:
		return fault.New(fault.PreconditionFailed, "file %s already exists", s.Path)
	case s.IfSum != "" && (old == nil || old.Sum != s.IfSum):
		return fault.New(fault.PreconditionFailed, "the file %s has changed; read it again", s.Path)
	}
	return nil
}

// statementFor returns what writes a row with the values of rowOf.
func statementFor(t *ddl.Table, update bool) string {
	name := tableOf(t.Namespace)
	if update {
		return "UPDATE " + name + " SET path = $2, name = $3, content_type = $4, size = $5, " +
			"uploaded = $5, sha256 = $6, storage = $7, created_at = $8, updated_at = $9, metadata = $10 " +
			"WHERE id = $1"
	}
	return "INSERT INTO " + name + " (id, path, name, content_type, size, uploaded, sha256, " +
		"storage, created_at, updated_at, metadata) VALUES ($1, $2, $3, $4, $5, $5, $6, $7, $8, $9, $10)"
}

func rowOf(f *File, storage ident.StorageID) []value.Value {
	metadata := value.NullValue
	if f.Metadata != nil {
		metadata = value.NewString(value.JSON, string(f.Metadata))
	}
	return []value.Value{
		value.NewText(f.ID), value.NewText(f.Path), value.NewText(f.Name), value.NewText(f.Type),
		value.NewBigInt(f.Size), value.NewText(f.Sum), value.NewText(string(storage)),
		value.NewTimestamp(f.Created), value.NewTimestamp(f.Updated), metadata,
	}
}

// contentOf returns the writes by which the content of a draft is kept, once for each owner, and
// the storage that has it: "" when there is no such draft any more.
func (f *Files) contentOf(s ident.ShardID, c *storing) (
	writes []writeset.Write, in ident.StorageID, err error,
) {
	owner := c.Who.Owner()
	v := f.DB.View()
	defer v.Release()
	contents, uploads := catalog.KeptContents.On(s).Of(owner), catalog.KeptUploads.On(s).Of(owner)
	var d draft
	draftSeq, err := uploads.Get(f.DB, v, c.Draft, &d)
	if err != nil || draftSeq == 0 || d.Dead {
		return nil, "", err
	}
	var old Content
	seq, err := contents.Get(f.DB, v, c.Sum, &old)
	if err != nil {
		return nil, "", err
	}
	next := draft{ID: d.ID, Dead: true, Ended: c.Ended}
	is, unusedFrom := c.Content, f.Now().UTC()
	if seq > 0 {
		next.objects, is = c.objects, old
		is.Uses++
		if c.replaces != "" && c.replaces == old.Base {
			next.objects, is.objects = old.objects, c.objects
			unusedFrom = unusedFrom.Add(readTime) // another node may have a copy, and a reader
		}
	}
	if next.Until = unusedFrom; c.Ended != nil {
		next.Until = next.Until.Add(uploadTime)
	}
	put, err := contents.Put(c.Sum, is, seq)
	if err != nil {
		return nil, "", err
	}
	writes = []writeset.Write{put}
	if seq > 0 && c.Ended != nil { // the record of an upload stays for a day, its duplicate need not
		id := f.Gen.ULID()
		duplicate, err := uploads.Put(id, dead(id, next.objects, unusedFrom), 0)
		if err != nil {
			return nil, "", err
		}
		writes, next.objects = append(writes, duplicate), objects{}
	}
	end, err := uploads.Put(c.Draft, next, draftSeq)
	return append(writes, end), is.Storage, err
}

// dead returns a draft that only waits to be swept, from a time on.
func dead(id string, o objects, from time.Time) draft {
	return draft{ID: id, objects: o, Until: from.UTC(), Dead: true}
}
