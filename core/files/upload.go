package files

import (
	"cmp"
	"context"
	"encoding"
	"errors"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Upload is a content that comes in as many requests as it takes, with what has come so far. Until
// it is whole its row in the table of files has no path.
type Upload struct {
	Sent
	ID     string `json:"id"`
	Size   int64  `json:"size"`   // -1 while its sender has not said it
	Offset int64  `json:"offset"` // bytes that have come
	Sum    []byte `json:"sum"`    // state of the hash over them
	// Expires is when it is swept unless more comes. It is zero once the upload has ended.
	Expires time.Time `json:"-"`
}

// Bounds of an upload: how long one is kept for which nothing comes, and the pieces in which its
// content is stored and its row told of it, so that neither a cut nor a crash loses more.
const (
	uploadTime = 24 * time.Hour
	leastPiece = 256 << 10
	mostPiece  = 32 << 20
	pieceTime  = time.Second
	usualParts = 1000
	mostParts  = 10_000
)

// unknownSize is that of an upload whose sender says it later.
const unknownSize = -1

// Begin begins an upload. size is -1 where its sender says it later.
func (f *Files) Begin(ctx context.Context, id session.Identity, sent Sent, size int64) (
	Upload, error,
) {
	if err := CheckPath(sent.Path); err != nil {
		return Upload{}, err
	}
	sum, err := bodyOf(nil).state()
	if err != nil {
		return Upload{}, err
	}
	d, err := f.begin(ctx, beginning{Who: who(id), Namespace: sent.Namespace, Size: max(size, 0),
		Upload: &Upload{Sent: sent, Size: size, Sum: sum}})
	if err != nil {
		return Upload{}, err
	}
	return d.uploadState(), nil
}

// uploadState returns the draft's upload with its expiry.
func (d *draft) uploadState() Upload {
	u := *d.Upload
	if d.Ended == nil {
		u.Expires = d.Until
	}
	return u
}

// state returns what the hash goes on from.
func (b *body) state() ([]byte, error) {
	return b.sum.(encoding.BinaryMarshaler).MarshalBinary()
}

// resume has a body go on behind an upload.
func (b *body) resume(u *Upload) error {
	b.size = u.Offset
	return b.sum.(encoding.BinaryUnmarshaler).UnmarshalBinary(u.Sum)
}

// listUpload makes the row of an upload.
func (f *Files) listUpload(ctx context.Context, id session.Identity, t *ddl.Table, d *draft) error {
	u := d.Upload
	metadata := value.NullValue
	if u.Metadata != nil {
		metadata = value.NewString(value.JSON, string(u.Metadata))
	}
	trial, err := f.trialOfUnfinished(ctx, id, t, d)
	if err != nil {
		return err
	}
	_, err = f.writeUpload(ctx, id, t, []exec.Query{{
		SQL: "INSERT INTO " + tableOf(u.Namespace) + " (id, name, content_type, size, uploaded, " +
			"storage, created_at, updated_at, metadata) VALUES ($1, $2, $3, $4, 0, $5, $6, $6, $7)",
		Params: []value.Value{value.NewText(u.ID), value.NewText(nameOf(u.Path)), value.NewText(u.Type),
			sizeColumn(t, u), value.NewText(string(d.Storage)), value.NewTimestamp(f.Now().UTC()),
			metadata},
	}}, nil, trial)
	return err
}

func tableOf(ns ident.NamespaceID) string {
	return quote.Ident(string(ns)) + "." + string(ddl.FilesTable)
}

// advance is the next step of an upload. With no Parts it asks for its state.
type advance struct {
	Who    session.Identity `json:"who"`
	ID     string           `json:"id"`
	Offset int64            `json:"offset"`          // that the upload has before
	Part   part             `json:"part"`            // the next object
	Sum    []byte           `json:"sum"`             // behind that
	Size   int64            `json:"size"`            // says it, where it is not 0
	Empty  bool             `json:"empty,omitempty"` // says that the size is 0
	End    string           `json:"end"`             // sum of the whole content, which is stored
}

// Upload returns an upload of an identity's owner that has not ended.
func (f *Files) Upload(ctx context.Context, id session.Identity, upload string) (Upload, error) {
	query := advance{ID: upload, Offset: unknownSize}
	d, err := f.advance(ctx, id, query)
	if err == nil && d.Ended == nil {
		err = f.requireRow(ctx, id, &d)
	}
	if fault.Is(err, fault.FileNotFound) { // it may have just finished, and replaced another row
		if d, err = f.advance(ctx, id, query); err == nil && d.Ended == nil {
			err = errUpload
		}
	}
	if err != nil {
		return Upload{}, err
	}
	return d.uploadState(), nil
}

// requireRow fails if an upload's row was deleted. Its draft stays until the next sweep.
func (f *Files) requireRow(ctx context.Context, id session.Identity, d *draft) error {
	return f.Run(ctx, bookkeeper(id), exec.Request{
		SQL:    "SELECT 1 FROM " + tableOf(d.Upload.Namespace) + " WHERE id = $1",
		Params: []value.Value{value.NewText(d.ID)},
	}, func(res *exec.Result) error {
		_, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return errUpload
		}
		return err
	})
}

// Declare says how large an upload is.
func (f *Files) Declare(ctx context.Context, id session.Identity, upload string, size int64) error {
	if err := f.checkSize(size); err != nil {
		return err
	}
	_, err := f.advance(ctx, id,
		advance{ID: upload, Offset: unknownSize, Size: size, Empty: size == 0})
	return err
}

func (f *Files) advance(ctx context.Context, id session.Identity, a advance) (draft, error) {
	a.Who = who(id)
	return f.uploads.call(ctx, id.Owner(), a)
}

// errUpload is about an upload that is not there, or another's.
var errUpload = fault.New(fault.FileNotFound, "the upload does not exist: it has finished, was "+
	"deleted, or received no data for a day; start a new upload")

func (f *Files) advanceHere(
	ctx context.Context, s ident.ShardID, a advance, emit func(draft) error,
) error {
	var out draft
	if err := system.Retry(ctx, func() (err error) {
		out, err = f.tryAdvance(ctx, s, &a)
		return err
	}); err != nil {
		return err
	}
	return emit(out)
}

func (f *Files) tryAdvance(ctx context.Context, s ident.ShardID, a *advance) (draft, error) {
	uploads := catalog.KeptUploads.Of(a.Who.Owner())
	var d draft
	seq, err := f.On(s).Get(uploads, a.ID, &d)
	if err != nil {
		return draft{}, err
	}
	u := d.Upload
	if u == nil {
		u = d.Ended
	}
	if seq == 0 || u == nil {
		return draft{}, errUpload
	}
	t, err := f.tableForWrites(ctx, a.Who, u.Namespace)
	if err != nil {
		return draft{}, err
	}
	if err := f.Exec.MayUse(a.Who, t, true); err != nil {
		return draft{}, err
	}
	declares, before := a.Size != 0 || a.Empty, d.charge(f.Now())
	sizeWasUnknown := u.Size == unknownSize
	switch {
	case d.Ended != nil:
		d.Upload = u
		return d, nil
	case a.End != "":
		return d, f.endIfRefused(ctx, a.Who.Owner(), &d, f.finish(ctx, s, a, &d))
	case a.Offset == unknownSize && !declares:
		return d, nil
	case declares && u.Size != unknownSize && u.Size != a.Size:
		return draft{}, fault.New(fault.InvalidParameter,
			"the upload's size was already declared as %d bytes and can't be changed", u.Size)
	case declares:
		u.Size = a.Size
	case a.Part.Attempt == "" && u.Offset == a.Offset+a.Part.Size,
		a.Part.Attempt != "" && d.hasAttempt(a.Part.Attempt): // the answer was lost
		return d, nil
	case u.Offset != a.Offset:
		return draft{}, errOvertaken
	default:
		u.Offset, u.Sum = u.Offset+a.Part.Size, a.Sum
		d.Parts = append(d.Parts, a.Part)
	}
	err = f.charged(ctx, a.Who.Owner(), d.charge(f.Now())-before, func() error {
		return f.saveUpload(ctx, a.Who, t, &d, seq, sizeWasUnknown)
	})
	return d, f.endIfRefused(ctx, a.Who.Owner(), &d, err)
}

// saveUpload writes an upload's progress to its draft, which has the given seq, and to its row.
// If the upload claims more bytes than before, it must pass the rules of t again.
func (f *Files) saveUpload(ctx context.Context, id session.Identity, t *ddl.Table, d *draft,
	seq clock.Seq, claimsMore bool,
) error {
	u, now := d.Upload, f.Now().UTC()
	d.Until = now.Add(uploadTime)
	put, err := catalog.KeptUploads.Of(id.Owner()).Put(d.ID, d, seq)
	if err != nil {
		return err
	}
	var trial *dispatch.Trial
	if claimsMore {
		if trial, err = f.trialOfUnfinished(ctx, id, t, d); err != nil {
			return err
		}
	}
	done, err := f.writeUpload(ctx, id, t, []exec.Query{{
		SQL: "UPDATE " + tableOf(u.Namespace) + " SET uploaded = $2, size = $3, updated_at = $4 " +
			"WHERE id = $1",
		Params: []value.Value{value.NewText(d.ID), value.NewBigInt(u.Offset), sizeColumn(t, u),
			value.NewTimestamp(now)},
	}}, []writeset.Write{put}, trial)
	if err == nil && done[0].Affected == 0 {
		err = errUpload
	}
	return err
}

// finish has an upload that is whole be a file.
func (f *Files) finish(ctx context.Context, s ident.ShardID, a *advance, d *draft) error {
	u := d.Upload
	if u.Offset != u.Size {
		return fault.New(fault.MalformedRequest,
			"only %d of %d bytes have been received; send the rest", u.Offset,
			u.Size)
	}
	c := storing{Who: a.Who, Sent: u.Sent, Draft: a.ID, Ended: u,
		Content: Content{Sum: a.End, Size: u.Size, objects: d.objects}}
	if err := f.checkPieces(ctx, a.Who.Owner(), d, &c.Content); err != nil {
		return err
	}
	return f.storeHere(ctx, s, c, func(Stored) error { return nil })
}

// Append adds what comes from r to an upload that has offset bytes, and returns how many came. They
// are kept also when the sender goes away in the middle.
func (f *Files) Append(
	ctx context.Context, id session.Identity, upload string, offset int64, r io.Reader,
) (came int64, err error) {
	d, err := f.advance(ctx, id, advance{ID: upload, Offset: unknownSize})
	if err != nil {
		return 0, err
	}
	u := d.Upload
	if u.Offset != offset {
		return 0, fault.New(fault.InUse,
			"the upload is at offset %d, not %d; resume from its current offset", u.Offset, offset)
	}
	m := f.meter(ctx, id.Owner(), &d, offset, r)
	defer func() { err = cmp.Or(err, m.err, m.trim()) }()
	b := bodyOf(m)
	if err := b.resume(u); err != nil {
		return 0, fault.Wrap(fault.Corruption, err, "read the state of the upload")
	}
	leave, err := f.enter(ctx, d.Storage)
	if err != nil {
		return 0, err
	}
	defer leave()
	for !b.ended() {
		if len(d.Parts) == mostParts {
			return came, fault.New(fault.FileTooLarge,
				"the upload has more than %d pieces; start it again with larger pieces", mostParts)
		}
		before, respread := b.size, f.watchReplicas(id.Owner())
		of := piece{most: mostPiece, least: max(leastPiece, u.Size/usualParts), wait: pieceTime}
		of.attempt = f.newAttempt()
		if err := f.take(ctx, id.Owner(), &d.objects, b, of); err != nil || b.size == before {
			return came, err
		}
		if err := f.checkSize(b.size); err != nil {
			return came, err
		}
		state, err := b.state()
		if err != nil {
			return came, err
		}
		added := d.copyOf(len(d.Parts) - 1)
		d, err = f.addPiece(ctx, id, &d.objects, advance{ID: upload, Offset: before,
			Part: d.Parts[len(d.Parts)-1], Sum: state})
		if err != nil {
			return came, err
		}
		came += b.size - before
		if err := respread(ctx, added); err != nil {
			return came, err
		}
	}
	return came, nil
}

// Finish has an upload that is whole be a file.
func (f *Files) Finish(ctx context.Context, id session.Identity, upload string) error {
	u, err := f.Upload(ctx, id, upload)
	if err != nil {
		return err
	}
	b := bodyOf(nil)
	if err := b.resume(&u); err != nil {
		return fault.Wrap(fault.Corruption, err, "read the state of the upload")
	}
	_, err = f.advance(ctx, id, advance{ID: upload, End: b.hex()})
	return err
}

// GiveUp ends an upload, of which nothing is left.
func (f *Files) GiveUp(ctx context.Context, id session.Identity, upload string) error {
	d, err := f.advance(ctx, id, advance{ID: upload, Offset: unknownSize})
	if err == nil && d.Ended != nil {
		err = errUpload
	}
	if err != nil {
		return err
	}
	return f.Run(ctx, bookkeeper(id), exec.Request{
		SQL:    "DELETE FROM " + tableOf(d.Upload.Namespace) + " WHERE id = $1",
		Params: []value.Value{value.NewText(upload)},
	}, func(*exec.Result) error { return nil })
}

// deleteUpload removes the row of an upload that was given up.
func (f *Files) deleteUpload(ctx context.Context, owner ident.UserID, d *draft) error {
	err := f.Exec.Run(ctx, asOwner(owner), exec.Request{
		SQL:    "DELETE FROM " + tableOf(d.Upload.Namespace) + " WHERE id = $1 AND sha256 IS NULL",
		Params: []value.Value{value.NewText(d.ID)},
	}, func(*exec.Result) error { return nil })
	for _, gone := range []fault.Code{
		fault.GroupNotFound, fault.TableNotFound, fault.NamespaceNotFound,
	} {
		if fault.Is(err, gone) {
			return nil
		}
	}
	return err
}
