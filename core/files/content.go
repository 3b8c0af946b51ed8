package files

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Content is what a file holds, as catalog.KeptContents has it of an owner under its sum.
type Content struct {
	Sum  string `json:"sha256"`
	Size int64  `json:"size"`
	objects
	// Uses counts the rows that were given the content after the first, so that whoever is about
	// to sweep it finds out.
	Uses int `json:"uses,omitempty"`
}

// objects are those of a storage that a content, or what may become one, is in: one behind another.
type objects struct {
	Storage ident.StorageID `json:"storage"`
	Base    string          `json:"base"` // of their paths
	Parts   []part          `json:"parts,omitempty"`
}

// part is one object. It has a sum in a folder, unless a single server before 0.4 stored it.
type part struct {
	Size int64  `json:"size"`
	Sum  []byte `json:"sha256,omitempty"`
	// Blocks has a big-endian CRC-32C for each blockBytes. Releases before 0.4 stored none.
	Blocks []byte `json:"crc32c,omitempty"`
	// Attempt is part of the path, so that a request that lingers on another node can't overwrite it.
	Attempt string `json:"attempt,omitempty"`
}

// copyOf returns the object with a number as nodes send it each other.
func (o *objects) copyOf(n int) cold.Copy {
	c := cold.Copy{Storage: o.Storage, Path: o.path(n), Bytes: o.Parts[n].Size}
	copy(c.Checksum[:], o.Parts[n].Sum)
	return c
}

// path returns the path of the object with a number.
func (o *objects) path(n int) string {
	return partPath(o.baseOf(o.Parts[n].Attempt), n)
}

// baseOf returns the start of the path of an attempt's object.
func (o *objects) baseOf(attempt string) string {
	if attempt == "" {
		return o.Base
	}
	return o.Base + "-" + attempt
}

func partPath(base string, n int) string {
	return base + "-" + strconv.Itoa(n) + keyspace.ObjectSuffix
}

func (o *objects) hasAttempt(attempt string) bool {
	return slices.ContainsFunc(o.Parts, func(p part) bool { return p.Attempt == attempt })
}

// pieceBytes is what one object holds at most: what a crash may lose of an upload.
const pieceBytes = 64 << 20

// body is a content that comes.
type body struct {
	from *readErrors
	sum  hash.Hash
	size int64
}

// readErrors remembers the error with which a reader has ended, to tell it from those of a storage.
type readErrors struct {
	io.Reader
	err error
}

// Read implements io.Reader.
func (r *readErrors) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.Reader.Read(p)
	r.err = err
	return n, err
}

func bodyOf(r io.Reader) *body { return &body{from: &readErrors{Reader: r}, sum: sha256.New()} }

func (b *body) hex() string { return hex.EncodeToString(b.sum.Sum(nil)) }

// ended reports whether nothing comes any more: all is there, or the sender has gone.
func (b *body) ended() bool { return b.from.err != nil }

// cut returns why the body did not come whole, nil when it did.
func (b *body) cut() error {
	if b.from.err == nil || errors.Is(b.from.err, io.EOF) {
		return nil
	}
	return b.from.err
}

// piece is what one object takes of a body: most bytes or, when time is over, least bytes.
type piece struct {
	attempt     string // see part.Attempt
	most, least int64
	until       time.Time // zero for no time
	summed      bool      // with the sum of the object
	// wait is like until, but counts only the time spent waiting for the sender. If the storage's
	// time counted, a busy server would cut smaller pieces, whose commits would slow it further.
	wait time.Duration
}

// pieceReader ends where a piece does.
type pieceReader struct {
	from   io.Reader
	of     piece
	n      int64
	waited time.Duration // for from
}

// Read implements io.Reader.
func (r *pieceReader) Read(p []byte) (int, error) {
	now := time.Now()
	late := !r.of.until.IsZero() && now.After(r.of.until) || r.of.wait > 0 && r.waited > r.of.wait
	if r.n >= r.of.most || r.n >= r.of.least && late {
		return 0, io.EOF
	}
	n, err := r.from.Read(p[:min(int64(len(p)), r.of.most-r.n)])
	r.n += int64(n)
	r.waited += time.Since(now)
	return n, err
}

// take stores what comes of a body as one more object. Nothing is stored where nothing comes. What
// had come when the sender went away is stored, too.
func (o *objects) take(ctx context.Context, bucket object.Bucket, b *body, of piece) error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(b.from, first); err != nil {
		return nil //nolint:nilerr // the body has ended, which ended and cut tell
	}
	size, own := int64(0), sha256.New()
	if b.size == 0 { // the first part's sum is that of the content so far
		own = b.sum
	}
	var blocks blockSums
	err := bucket.Put(ctx, partPath(o.baseOf(of.attempt), len(o.Parts)), func(w io.Writer) error {
		to := io.MultiWriter(w, b.sum, &blocks)
		if of.summed && b.size > 0 {
			to = io.MultiWriter(to, own)
		}
		if _, err := to.Write(first); err != nil {
			return err
		}
		n, err := io.Copy(to, &pieceReader{from: b.from, of: of, n: 1})
		if size = n + 1; err != nil && errors.Is(err, b.cut()) {
			err = nil
		}
		return err
	})
	if err != nil {
		return err
	}
	b.size += size
	done := part{Size: size, Blocks: blocks.sums, Attempt: of.attempt}
	if of.summed {
		done.Sum = own.Sum(nil)
	}
	o.Parts = append(o.Parts, done)
	return nil
}

// Reader reads a content. It is an io.ReadSeeker, for one goroutine.
type Reader struct {
	ctx    context.Context
	f      *Files
	c      Content
	owner  ident.UserID // of a file; "" for any other content
	at     int64
	open   int           // number of the part that is open, from 1; 0 for none
	from   int64         // where it begins
	object object.Reader // of that part
	ahead  []byte        // what was read ahead, of a cloud
	pool   []byte
}

// aheadBytes is how much is read of a cloud by one request.
const aheadBytes = blockBytes

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.at >= r.c.Size {
		return 0, io.EOF
	}
	if len(r.ahead) == 0 {
		if err := r.seekPart(); err != nil {
			return 0, err
		}
		left := r.object.Size() - (r.at - r.from)
		if r.pool == nil {
			n, err := r.readAt(p[:min(int64(len(p)), left)])
			r.at += int64(n)
			return n, err
		}
		n, err := r.readAt(r.pool[:min(int64(len(r.pool)), left)])
		if err != nil {
			return 0, err
		}
		r.ahead = r.pool[:n]
	}
	n := copy(p, r.ahead)
	r.ahead = r.ahead[n:]
	r.at += int64(n)
	return n, nil
}

func (r *Reader) readAt(p []byte) (int, error) {
	n, err := r.object.At(r.ctx).ReadAt(p, r.at-r.from)
	if fault.Is(err, fault.NotFound) { // a node without the shard has deleted its copy
		r.open = 0
		if err := r.seekPart(); err != nil {
			return 0, err
		}
		n, err = r.object.At(r.ctx).ReadAt(p, r.at-r.from)
	}
	if n == len(p) && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// Direct returns an address at which the storage itself gives the content for some minutes, under
// these headers; "" where it gives none, or while a content in several objects is not joined.
// It also returns "" for a content that is known to be damaged, since the storage would serve it.
func (r *Reader) Direct(h object.Headers) (string, error) {
	if len(r.c.Parts) == 0 {
		return "", nil
	}
	bucket, err := r.f.Storages.Bucket(r.ctx, r.c.Storage)
	if err != nil {
		return "", err
	}
	s, ok := bucket.(object.Signer)
	if !ok {
		return "", nil
	}
	damaged, err := shardfiles.IsDamaged(r.f.DB, r.f.shard(r.owner), r.c.path(0))
	if damaged || err != nil {
		return "", err
	}
	url, err := s.SignedURL(r.ctx, r.c.path(0), readTime, h)
	if err != nil || url == "" || len(r.c.Parts) == 1 {
		return url, err
	}
	if r.owner == "" {
		return "", nil
	}
	whole := r.f.joined(r.ctx, r.owner, r.c)
	if len(whole.Parts) != 1 || whole.Storage != r.c.Storage {
		return "", nil
	}
	return s.SignedURL(r.ctx, whole.path(0), readTime, h)
}

// seekPart opens the part in which the reader stands.
func (r *Reader) seekPart() error {
	if r.open > 0 && r.at >= r.from && r.at < r.from+r.object.Size() {
		return nil
	}
	from := int64(0)
	for i, p := range r.c.Parts {
		if r.at >= from+p.Size {
			from += p.Size
			continue
		}
		bucket, err := r.f.Storages.Bucket(r.ctx, r.c.Storage)
		if err != nil {
			return err
		}
		o, err := bucket.Open(r.ctx, r.c.path(i))
		if fault.Is(err, fault.NotFound) || err == nil && o.Size() != p.Size {
			if ok, failed := r.f.fetchPart(r.ctx, &r.c, i); ok && failed == nil {
				o, err = bucket.Open(r.ctx, r.c.path(i))
			} else if failed != nil {
				return failed
			}
		}
		switch {
		case fault.Is(err, fault.NotFound):
			return fault.New(fault.Corruption, "the file's content is missing from storage %s; "+
				"restore it from a backup", r.c.Storage)
		case err != nil:
			return err
		case o.Size() != p.Size:
			return fault.New(fault.Corruption, "the file's content in storage %s has the wrong "+
				"size; restore it from a backup", r.c.Storage)
		}
		r.open, r.from, r.object = i+1, from, o
		return nil
	}
	return io.EOF
}

// Seek implements io.Seeker.
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.c.Size
	}
	if offset < 0 {
		return 0, fault.New(fault.InvalidParameter,
			"can't seek to a position before the start of the file")
	}
	r.at, r.ahead = offset, nil
	return offset, nil
}
