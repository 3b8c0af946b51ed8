// Package uploads takes files in as many requests as it takes, by the protocol tus 1.0
// (https://tus.io/protocols/resumable-upload). What tusd asks of a store is in core/files.
//
// The metadata of an upload name its file: namespace, and path, Uppy's relativePath or filename.
// Its type is filetype, or else follows from its extension. Other keys are kept as its metadata.
package uploads

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/tus/tusd/v2/pkg/handler"
	"github.com/tus/tusd/v2/pkg/memorylocker"
	exp "golang.org/x/exp/slog"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// Headers are those of the protocol, which pages of other origins send and read.
var Headers = []string{"Tus-Resumable", "Tus-Version", "Tus-Extension", "Tus-Max-Size",
	"Upload-Length", "Upload-Offset", "Upload-Metadata", "Upload-Defer-Length", "Location",
	"X-HTTP-Method-Override", "X-Requested-With", "Upload-Expires"}

// saveTime is how long what has come of a request that was cut off may take to be stored.
const saveTime = 10 * time.Second

// New returns what serves wire.PathUploads and all below it to whom As names.
func New(f *files.Files) (http.Handler, error) {
	parts := handler.NewStoreComposer()
	s := store{f}
	parts.UseCore(s)
	parts.UseTerminater(s)
	parts.UseLengthDeferrer(s)
	memorylocker.New().UseIn(parts)
	h, err := handler.NewHandler(handler.Config{
		StoreComposer: parts, BasePath: wire.PathUploads, MaxSize: f.Limits().Size,
		DisableDownload: true, DisableConcatenation: true,
		Cors: &handler.CorsConfig{Disable: true}, GracefulRequestCompletionTimeout: saveTime,
		Logger: exp.New(exp.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "serve uploads")
	}
	strip := http.StripPrefix(wire.PathUploads, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{ResponseWriter: w, metadata: r.Header.Get("Upload-Metadata")}
		strip.ServeHTTP(x, r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x)))
	}), nil
}

type whoKey struct{}

// As returns a request as somebody's.
func As(r *http.Request, id session.Identity) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), whoKey{}, id))
}

func whoOf(ctx context.Context) session.Identity {
	id, _ := ctx.Value(whoKey{}).(session.Identity) // of nobody it may do nothing
	return id
}

// store is a handler.DataStore over the files of users.
type store struct{ files *files.Files }

var (
	_ handler.DataStore               = store{}
	_ handler.TerminaterDataStore     = store{}
	_ handler.LengthDeferrerDataStore = store{}
)

// NewUpload implements handler.DataStore.
func (s store) NewUpload(ctx context.Context, info handler.FileInfo) (handler.Upload, error) {
	sent, err := sentOf(info.MetaData)
	if err != nil {
		return nil, answer(err)
	}
	sent.UploadMetadata = exchangeOf(ctx).metadata
	size := info.Size
	if info.SizeIsDeferred {
		size = -1
	}
	u, err := s.files.Begin(ctx, whoOf(ctx), sent, size)
	return &upload{s.files, u.ID, &u}, answer(err)
}

// GetUpload implements handler.DataStore.
func (s store) GetUpload(ctx context.Context, id string) (handler.Upload, error) {
	u, err := s.files.Upload(ctx, whoOf(ctx), id)
	return &upload{s.files, id, &u}, answer(err)
}

// AsTerminatableUpload implements handler.TerminaterDataStore.
func (s store) AsTerminatableUpload(u handler.Upload) handler.TerminatableUpload {
	return u.(*upload)
}

// AsLengthDeclarableUpload implements handler.LengthDeferrerDataStore.
func (s store) AsLengthDeclarableUpload(u handler.Upload) handler.LengthDeclarableUpload {
	return u.(*upload)
}

// upload is a handler.Upload.
type upload struct {
	files *files.Files
	id    string
	is    *files.Upload // as it was when the request came
}

// GetInfo implements handler.Upload. Clients take an upload that has all bytes for a stored file.
// So one that has them, and whose end failed or was cut off by a crash, ends here.
func (u *upload) GetInfo(ctx context.Context) (handler.FileInfo, error) {
	x := exchangeOf(ctx)
	x.metadata, x.expires = u.is.UploadMetadata, u.is.Expires
	if u.is.Offset == u.is.Size {
		if err := u.FinishUpload(ctx); err != nil {
			return handler.FileInfo{}, err
		}
	}
	// The exchange replaces these metadata, unless release 0.2 began the upload.
	info := handler.FileInfo{ID: u.id, Size: u.is.Size, Offset: u.is.Offset,
		MetaData: handler.MetaData{"namespace": string(u.is.Namespace), "path": u.is.Path,
			"filetype": u.is.Type}}
	if info.Size < 0 {
		info.Size, info.SizeIsDeferred = 0, true
	}
	return info, nil
}

// WriteChunk implements handler.Upload.
func (u *upload) WriteChunk(ctx context.Context, offset int64, src io.Reader) (int64, error) {
	n, err := u.files.Append(ctx, whoOf(ctx), u.id, offset, src)
	if err == nil && n > 0 { // the upload now expires later
		var now files.Upload
		now, err = u.files.Upload(ctx, whoOf(ctx), u.id)
		exchangeOf(ctx).expires = now.Expires
	}
	return n, answer(err)
}

// GetReader implements handler.Upload. Downloads are at wire.PathFiles.
func (u *upload) GetReader(context.Context) (io.ReadCloser, error) {
	return nil, handler.ErrNotImplemented
}

// FinishUpload implements handler.Upload.
func (u *upload) FinishUpload(ctx context.Context) error {
	err := u.files.Finish(ctx, whoOf(ctx), u.id)
	if err == nil {
		exchangeOf(ctx).expires = time.Time{}
	}
	return answer(err)
}

// Terminate implements handler.TerminatableUpload.
func (u *upload) Terminate(ctx context.Context) error {
	return answer(u.files.GiveUp(ctx, whoOf(ctx), u.id))
}

// DeclareLength implements handler.LengthDeclarableUpload.
func (u *upload) DeclareLength(ctx context.Context, length int64) error {
	return answer(u.files.Declare(ctx, whoOf(ctx), u.id, length))
}

// answer returns an error as tusd answers it: with the status and body that others have here.
func answer(err error) error {
	err = replica.NotForwarded(err)
	var own handler.Error
	if err == nil || errors.As(err, &own) {
		return err
	}
	e := handler.NewError(string(fault.CodeOf(err)), fault.From(err).Message, wire.HTTPStatus(err))
	body, failed := json.Marshal(wire.ErrorResponse{Status: wire.Failure, Error: wire.ErrorOf(err)})
	if failed == nil {
		e.HTTPResponse.Body = string(body)
		e.HTTPResponse.Header["Content-Type"] = "application/json; charset=utf-8"
	}
	return e
}
