package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// PutOptions configure an upload. The zero value is ready to use.
type PutOptions struct {
	Type string // content type, such as image/png; by default from the file extension
	Size int64  // in bytes, if known, so that an oversized file is rejected early

	// OnUpload receives the id of the resumable upload that is used for a large file.
	// If Put fails or the process exits, set Upload to that id to resume within a day.
	// The reader must start at the beginning of the same content; only the missing
	// bytes are sent. If the upload no longer exists, Put starts over.
	OnUpload func(upload string)

	// Upload is the id of an upload to resume, as passed to OnUpload.
	Upload string
}

// Sizes of the pieces in which a large content is sent: what may be sent again when a connection is
// lost, and what is in memory. They grow while one is sent in less than pieceTime.
const (
	leastPiece = 1 << 20
	mostPiece  = 16 << 20
	pieceTime  = 500 * time.Millisecond
	// single is how much goes by one request.
	single = 4 << 20
)

// Put stores the content of r at path, replacing any existing file, and returns once
// the file is durable. Large files are uploaded in chunks, so a lost connection costs
// at most one chunk.
func (f *Files) Put(ctx context.Context, path string, r io.Reader, o PutOptions) (File, error) {
	at, err := f.at(path)
	if err != nil {
		return File{}, err
	}
	ctx = f.c.auth.bind(ctx)
	o.Type = cmp.Or(o.Type, typeOf(path))
	sum := sha256.New()
	in := bufio.NewReader(io.TeeReader(r, sum))
	inOneRequest := int64(single)
	if f.o.Label != "" {
		if o.Upload != "" {
			return File{}, fault.New(fault.Unsupported, "a resumable upload cannot have a label; "+
				"remove PutOptions.Upload or FilesOptions.Label")
		}
		at, inOneRequest = at+"?label="+url.QueryEscape(f.o.Label), math.MaxInt64
	}
	first, last, err := read(in, inOneRequest)
	if err != nil {
		return File{}, err
	}
	var stored File
	if last && o.Upload == "" {
		h := f.header()
		h.Set("Content-Type", o.Type)
		err = f.c.send(ctx, &call{method: http.MethodPut, path: at, header: h, content: first,
			repeatable: true, hasLabel: f.o.Label != ""}, &stored)
		err = required(err, "sha256", stored.Sum != "")
	} else {
		if err = f.upload(ctx, path, in, first, last, o); err == nil {
			stored, err = f.Stat(ctx, path)
		}
	}
	if err == nil && stored.Sum != hex.EncodeToString(sum.Sum(nil)) {
		err = fault.New(fault.InUse, "the stored content of file %.100q differs from its source: "+
			"another upload replaced it, or the source changed; upload it again", path)
	}
	return stored, err
}

// read returns the next n bytes at most. last says that there are no more.
func read(r *bufio.Reader, n int64) (piece []byte, last bool, err error) {
	piece, err = io.ReadAll(io.LimitReader(r, n))
	if err == nil {
		_, err = r.Peek(1)
	}
	if errors.Is(err, io.EOF) {
		return piece, true, nil
	}
	if err != nil {
		err = fault.Wrap(fault.InvalidParameter, err, "read the content to upload: %v", err)
	}
	return piece, false, err
}

// unknown is the size of an upload that the server has not been told.
const unknown = -1

// upload is a content that goes by tus 1.0: https://tus.io/protocols/resumable-upload.
type upload struct {
	f      *Files
	at     string // its address
	offset int64  // bytes that have come
	size   int64  // of the whole content, as the server knows it
	most   int    // bytes in one request
}

// upload sends a first piece and those behind it.
func (f *Files) upload(ctx context.Context, path string, in *bufio.Reader, piece []byte, last bool,
	o PutOptions,
) error {
	u := &upload{f: f, at: o.Upload, size: unknown, most: mostPiece}
	var err error
	if u.at != "" {
		err = u.look(ctx)
	}
	if u.at == "" || fault.Is(err, fault.FileNotFound) {
		if err = u.begin(ctx, path, o); err == nil && o.OnUpload != nil {
			o.OnUpload(u.at)
		}
	}
	size := int64(leastPiece)
	for from := int64(0); err == nil; {
		began, sent := time.Now(), u.offset < from+int64(len(piece))
		end := int64(unknown)
		if last {
			end = from + int64(len(piece))
		}
		if err = u.send(ctx, piece, from, end); err != nil || last {
			return err
		}
		if took := time.Since(began); sent && took < pieceTime {
			size = min(2*size, mostPiece)
		} else if took > 8*pieceTime {
			size = max(size/2, leastPiece)
		}
		from += int64(len(piece))
		piece, last, err = read(in, size)
	}
	return err
}

// begin makes the upload.
func (u *upload) begin(ctx context.Context, path string, o PutOptions) error {
	h := u.header()
	u.offset, u.size = 0, unknown
	if o.Size > 0 {
		u.size = o.Size
		h.Set("Upload-Length", strconv.FormatInt(o.Size, 10))
	} else {
		h.Set("Upload-Defer-Length", "1")
	}
	var metadata []string
	for _, m := range [][2]string{
		{"namespace", u.f.o.Namespace}, {"path", path}, {"filetype", o.Type},
	} {
		metadata = append(metadata, m[0]+" "+base64.StdEncoding.EncodeToString([]byte(m[1])))
	}
	h.Set("Upload-Metadata", strings.Join(metadata, ","))
	// One that is begun twice is given up by the server after a day.
	return u.f.c.send(ctx, &call{method: http.MethodPost, path: wire.PathUploads, header: h,
		repeatable: true, took: func(h http.Header) error {
			if u.at = h.Get("Location"); !strings.HasPrefix(u.at, wire.PathUploads+"/") {
				return fault.New(fault.Internal, "the server returned an invalid upload URL %.100q",
					u.at)
			}
			return nil
		}}, nil)
}

func (u *upload) header() http.Header {
	h := u.f.header()
	h.Set("Tus-Resumable", "1.0.0")
	return h
}

// look asks how much has come.
func (u *upload) look(ctx context.Context) error {
	return u.f.c.send(ctx, &call{method: http.MethodHead, path: u.at, header: u.header(),
		repeatable: true, took: u.came}, nil)
}

// came reads how much has come.
func (u *upload) came(h http.Header) (err error) {
	u.offset, err = strconv.ParseInt(h.Get("Upload-Offset"), 10, 64)
	if size := h.Get("Upload-Length"); err == nil && size != "" {
		u.size, err = strconv.ParseInt(size, 10, 64)
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err,
			"the server did not report how much of the upload it has received")
	}
	return nil
}

// send sends what has not come of a piece, which begins at from. end is the size of the whole
// content when the piece is its last, else unknown.
func (u *upload) send(ctx context.Context, piece []byte, from, end int64) error {
	behind := from + int64(len(piece))
	for failures := 0; u.offset < behind || end != unknown && u.size == unknown; {
		switch {
		case u.size != unknown && (behind > u.size || end != unknown && end != u.size):
			return fault.New(fault.InvalidParameter, "the size of the content differs from the "+
				"declared size of %d; upload it again", u.size)
		case u.offset < from:
			return fault.New(fault.Corruption,
				"the server lost part of the upload; upload the file again")
		}
		before, rest := u.offset, piece[u.offset-from:]
		err := u.patch(ctx, rest[:min(len(rest), u.most)], end)
		if err == nil {
			continue
		}
		if !mayGoOn(err) || ctx.Err() != nil {
			return err
		}
		if err := u.look(ctx); err != nil {
			return err
		}
		if failures++; u.offset > before {
			failures = 0
		} else if sent := min(len(rest), u.most); sent > leastPiece {
			// A proxy may discard an interrupted request, so only a shorter one can get through.
			failures, u.most = 0, max(sent/2, leastPiece)
		} else if failures >= attempts {
			return err
		}
		if err := retry.Sleep(ctx, u.f.c.backoff(failures+1)); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// patch sends more bytes, and the size of the whole content unless end is unknown.
func (u *upload) patch(ctx context.Context, more []byte, end int64) error {
	h := u.header()
	h.Set("Content-Type", "application/offset+octet-stream")
	h.Set("Upload-Offset", strconv.FormatInt(u.offset, 10))
	if u.size == unknown && end != unknown {
		h.Set("Upload-Length", strconv.FormatInt(end, 10))
	}
	err := u.f.c.send(ctx, &call{method: http.MethodPatch, path: u.at, header: h, content: more,
		took: u.came}, nil)
	if err == nil && end != unknown {
		u.size = end
	}
	return err
}

// mayGoOn reports whether an upload may go on after an error: another request of it may not have
// ended yet, or its connection was lost.
func mayGoOn(err error) bool {
	return worthRetry(err) || fault.Is(err, fault.InUse) || fault.Is(err, fault.Internal)
}
