package files

import (
	"context"
	"errors"
	"io"
	"path"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A resumable upload stores a content as one object for each piece, but a signed URL can name only
// one object. So the first request for such a URL joins the pieces. Joining at the end of every
// upload would triple the traffic of all files, also of those that nobody downloads directly.
//
// The joined object is a draft until one command makes it the content and turns the pieces into a
// dead draft. The sweep therefore cleans up after a crash at any point.

const (
	// A request waits for the join of a small content. Others are joined in the background.
	inlineJoinBytes = 64 << 20
	inlineJoinTime  = 20 * time.Second
	joinQueueLength = 64 // when it is full, a later request for the file queues it
	joinReadBytes   = 8 << 20
	// joinedPiecesTime is how long the pieces stay for downloads that began before the join.
	joinedPiecesTime = 24 * time.Hour
)

// joinRequest asks the leader of the owner's shard to store a content as one object.
type joinRequest struct {
	Owner ident.UserID `json:"owner"`
	Sum   string       `json:"sha256"`
}

// joiner is the state of the joins on this node.
type joiner struct {
	joins  ownerCall[joinRequest, Content]
	queue  chan joinRequest
	inline chan struct{} // has a token while a request joins; like the queue, one at a time
}

func newJoiner(f *Files) joiner {
	return joiner{
		joins: newOwnerCall(f, "join file", f.joinHere),
		queue: make(chan joinRequest, joinQueueLength), inline: make(chan struct{}, 1),
	}
}

// joined returns a content as one object if that is possible now, and otherwise unchanged. A
// failure is only logged, because the server can still send the pieces itself.
func (f *Files) joined(ctx context.Context, owner ident.UserID, c Content) Content {
	whole, err := f.joiner.joins.call(ctx, owner, joinRequest{owner, c.Sum})
	if err == nil {
		return whole
	}
	if ctx.Err() == nil {
		f.Logger.Warn("could not join the pieces of a file for direct download; the server will "+
			"send the file itself",
			"storage", c.Storage, "error", err)
	}
	return c
}

func (f *Files) joinHere(
	ctx context.Context, s ident.ShardID, r joinRequest, emit func(Content) error,
) error {
	c, err := f.contentBySum(s, r)
	if err != nil {
		return err
	}
	if len(c.Parts) > 1 && c.Size <= inlineJoinBytes {
		limited, cancel := context.WithTimeout(ctx, inlineJoinTime)
		defer cancel()
		select {
		case f.joiner.inline <- struct{}{}:
			err = f.join(limited, s, r)
			<-f.joiner.inline
		case <-limited.Done():
		}
		if err != nil && limited.Err() == nil && !fault.Is(err, fault.TransactionConflict) {
			return err
		}
		if c, err = f.contentBySum(s, r); err != nil {
			return err
		}
	}
	if len(c.Parts) > 1 {
		select {
		case f.joiner.queue <- r:
		default:
		}
	}
	return emit(c)
}

var errContentChanged = fault.New(fault.TransactionConflict, "the file has changed; read it again")

func (f *Files) contentBySum(s ident.ShardID, r joinRequest) (c Content, err error) {
	seq, err := f.On(s).Get(catalog.KeptContents.Of(r.Owner), r.Sum, &c)
	if err == nil && seq == 0 {
		err = errContentChanged
	}
	return c, err
}

// joinQueued joins the contents that were too large or too slow to join during a request.
func (f *Files) joinQueued(ctx context.Context) (failed error) {
	for range len(f.joiner.queue) {
		r := <-f.joiner.queue
		if err := f.join(ctx, f.shard(r.Owner), r); !fault.Is(err, fault.TransactionConflict) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// join replaces the pieces of a content with one object.
func (f *Files) join(ctx context.Context, s ident.ShardID, r joinRequest) error {
	c, err := f.contentBySum(s, r)
	if err != nil || len(c.Parts) <= 1 {
		return err
	}
	d := draft{ID: f.Gen.ULID(), Until: f.Now().UTC().Add(draftTime)}
	d.Storage, d.Base = c.Storage, path.Dir(c.Base)+"/"+d.ID
	contents, uploads := catalog.KeptContents.Of(r.Owner), catalog.KeptUploads.Of(r.Owner)
	if err := f.On(s).Put(ctx, uploads, d.ID, d, 0); err != nil {
		return err
	}
	if err := f.copyPieces(ctx, r.Owner, c, &d); err != nil {
		return err
	}
	return system.Retry(ctx, func() error {
		var stored draft
		draftSeq, err := f.On(s).Get(uploads, d.ID, &stored)
		if err != nil {
			return err
		}
		var current Content
		seq, err := f.On(s).Get(contents, r.Sum, &current)
		if err != nil {
			return err
		}
		if draftSeq == 0 || stored.Dead || seq == 0 || current.Base != c.Base {
			f.discard(ctx, &d) // the content was deleted, erased or joined meanwhile
			return nil
		}
		current.objects = d.objects
		put, err := contents.Put(r.Sum, current, seq)
		if err != nil {
			return err
		}
		end, err := uploads.Put(d.ID, dead(d.ID, c.objects, f.Now().Add(joinedPiecesTime)), draftSeq)
		if err != nil {
			return err
		}
		return f.On(s).Write(ctx, put, end)
	})
}

// copyPieces stores a content as the only object of a draft, and renews the draft meanwhile.
func (f *Files) copyPieces(ctx context.Context, owner ident.UserID, c Content, d *draft) error {
	bucket, err := f.Storages.Bucket(ctx, c.Storage)
	if err != nil {
		return err
	}
	d.Parts = []part{{Size: c.Size}}
	b := bodyOf(&Reader{ctx: ctx, f: f, c: c, pool: make([]byte, min(joinReadBytes, c.Size))})
	return bucket.Put(ctx, d.path(0), func(w io.Writer) error {
		var blocks blockSums
		for {
			next := piece{most: c.Size + 1, least: 1, until: time.Now().Add(renewEvery)}
			_, err := io.Copy(io.MultiWriter(w, b.sum, &blocks), &pieceReader{from: b.from, of: next})
			if err != nil {
				return err
			}
			if b.ended() {
				break
			}
			r := renewal{Owner: owner, ID: d.ID}
			if _, err := f.renews.call(ctx, owner, r); err != nil {
				return err
			}
		}
		if b.hex() != c.Sum {
			return fault.New(fault.Corruption, "the content of a file in storage %s has the "+
				"wrong checksum; restore it from a backup", c.Storage)
		}
		d.Parts[0].Blocks = blocks.sums
		return nil
	})
}
