package files

import (
	"bytes"
	"crypto/sha256"
	"hash"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
)

const (
	// smallBytes is the size up to which a content is verified before its first byte is returned.
	smallBytes = aheadBytes
	// damageRemembered is the number of contents that Files.damaged holds.
	damageRemembered = 4096
)

// verifiedReader compares a content with its checksums while it is read.
//
// Failing at the end is not enough, because clients resume a broken download with a range and would
// so complete the wrong bytes. In a folder, each part is therefore verified, and repaired if
// possible, before its first byte is returned. In a cloud, and after a seek into a part, the same
// is done for each block, so a range costs at most two blocks more than its length.
//
// Old uploads have no checksums of blocks, and may have none of parts. Contents without the latter
// are hashed on the way and fail before their last bytes. The node remembers the failure, and
// verifies the whole before the next read.
type verifiedReader struct {
	r       *Reader
	started bool
	content shardfiles.Content
	pending map[int64]shardfiles.Object // parts that are not verified yet, by offset
	hash    hash.Hash                   // nil unless the content is hashed on the way
	hashed  int64
	checked int64 // the bytes from the position up to this offset need no check of their block
	err     error
}

// Verified returns a reader that replaces r. Read from start to end, it returns the right bytes or
// fails with CORRUPTION before the last ones. After a seek, the bytes of a content from before
// release 0.4 may not be verified.
func (r *Reader) Verified() io.ReadSeeker { return &verifiedReader{r: r} }

// Seek implements io.Seeker.
func (v *verifiedReader) Seek(offset int64, whence int) (int64, error) {
	v.checked = 0
	return v.r.Seek(offset, whence)
}

// Read implements io.Reader.
func (v *verifiedReader) Read(p []byte) (int, error) {
	r, from := v.r, v.r.at
	if !v.started && from < r.c.Size {
		v.started, v.err = true, v.start()
	}
	if o, ok := v.pending[from]; ok && v.err == nil {
		delete(v.pending, from)
		v.err = v.verify(shardfiles.Single(o), from, o.Bytes)
	}
	if v.err == nil && from >= v.checked && from < r.c.Size {
		v.err = v.verifyBlock(r.c.blockAt(from))
	}
	if v.err != nil {
		return 0, v.err
	}
	if from < v.checked {
		p = p[:min(int64(len(p)), v.checked-from)]
	}
	n, err := r.Read(p)
	if v.hash == nil || from != v.hashed {
		return n, err
	}
	v.hash.Write(p[:n])
	v.hash.Write(r.ahead)
	v.hashed += int64(n + len(r.ahead))
	if v.hashed == r.c.Size && shardfiles.Checksum(v.hash.Sum(nil)) != v.content.Checksum {
		r.f.damaged.Add(v.key(), struct{}{})
		v.err = v.damageError()
		return 0, v.err
	}
	return n, err
}

func (v *verifiedReader) key() [sha256.Size]byte { return sha256.Sum256([]byte(v.r.c.Base)) }

// start chooses how the content is verified.
func (v *verifiedReader) start() (err error) {
	r := v.r
	if v.content, err = r.c.stored(); err != nil {
		return err
	}
	cloud, err := r.f.Storages.InCloud(r.c.Storage)
	if err != nil {
		return err
	}
	if cloud && r.pool == nil {
		r.pool = make([]byte, min(aheadBytes, r.c.Size))
	}
	single := len(r.c.Parts) == 1
	readAtOnce := r.pool != nil && single && r.at == 0
	switch {
	case r.c.Size <= smallBytes && !readAtOnce, r.f.damaged.Contains(v.key()):
		if err := v.verify(v.content, 0, r.c.Size); err != nil {
			return err
		}
		r.f.damaged.Remove(v.key())
	case cloud, !single && slices.ContainsFunc(r.c.Parts, func(p part) bool { return p.Sum == nil }):
		v.hash = sha256.New()
	default:
		v.pending = make(map[int64]shardfiles.Object)
		var offset int64
		for _, o := range v.content.Parts {
			v.pending[offset] = o
			offset += o.Bytes
		}
	}
	return nil
}

// verify compares a section of the content with the checksum of its objects. If they differ, it
// replaces the objects with another node's.
func (v *verifiedReader) verify(section shardfiles.Content, offset, size int64) error {
	r, sum := v.r, sha256.New()
	v.checked = offset + size
	from := &Reader{ctx: r.ctx, f: r.f, c: r.c, at: offset, pool: r.pool}
	if _, err := io.CopyN(sum, from, size); err != nil {
		return err
	}
	if shardfiles.Checksum(sum.Sum(nil)) == section.Checksum {
		return nil
	}
	r.open = 0
	if ok, err := r.f.fetch(r.ctx, &r.c, section); ok || err != nil {
		return err
	}
	return v.damageError()
}

// verifyBlock is like verify for the block at the reader's position.
func (v *verifiedReader) verifyBlock(b block) error {
	if v.checked = b.end; b.sum == nil {
		return nil
	}
	r, position := v.r, v.r.at
	var got blockSums
	r.at, r.ahead = b.start, nil
	_, err := io.CopyN(&got, r, b.end-b.start)
	if r.at = position; err != nil {
		return err
	}
	if bytes.Equal(got.sums, b.sum) {
		if r.pool != nil { // it holds the block, which saves a second request
			r.ahead = r.pool[position-b.start : b.end-b.start]
		}
		return nil
	}
	r.open = 0
	if ok, err := r.f.fetchPart(r.ctx, &r.c, b.part); ok || err != nil {
		return err
	}
	return v.damageError()
}

func (v *verifiedReader) damageError() error {
	return fault.New(fault.Corruption, "the file's content in storage %s has the wrong checksum; "+
		"upload it again, or repair it from a backup with RUN FLOW system.scrub_files", v.r.c.Storage)
}
