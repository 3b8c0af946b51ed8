package hosting

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	maxCacheBytes = 32 << 20
	// entryOverhead estimates the memory of an entry without its name and content.
	entryOverhead = 512
	// Larger files are neither hashed nor compressed, and smaller ones are not compressed.
	maxReadBytes, minGzipBytes = 8 << 20, 256
	// resetInterval is how often a full cache may be emptied.
	resetInterval = time.Minute
	// settleTime exceeds the resolution of file times. A file that changed more recently could
	// change again without getting a new time, so it is not cached yet.
	settleTime = 20 * time.Millisecond
)

// entry is the ETag and compressed content of one version of a file. It is immutable.
type entry struct {
	info    fs.FileInfo
	etag    string // without quotes
	gzipped []byte // nil if the file is sent as it is
}

// cache holds entries by file name. ETags are hashes of the content, so they agree between nodes
// and survive a deploy.
//
// Anybody can request any file, so the work is bounded twice. Only one file is read at a time. And
// a full cache stops compressing until it may be emptied, whereas evicting single entries would let
// a client that cycles through a large site keep the compressor busy.
type cache struct {
	limit   int
	reading chan struct{} // has a token while a file is read

	mu      sync.Mutex
	entries map[string]*entry
	bytes   int
	emptied time.Time
}

func newCache(limit int) *cache {
	return &cache{limit: limit, reading: make(chan struct{}, 1), entries: make(map[string]*entry)}
}

// get returns the entry of an open file.
func (c *cache) get(ctx context.Context, f *file, compress bool) (*entry, error) {
	size, changed := f.info.Size(), changeTime(f.info)
	if size > maxReadBytes {
		return &entry{etag: fmt.Sprintf("%x-%x", size, changed.UnixNano())}, nil
	}
	if e := c.lookup(f); e != nil {
		return e, nil
	}
	select {
	case c.reading <- struct{}{}:
		defer func() { <-c.reading }()
	case <-ctx.Done():
		return nil, errUnavailable
	}
	if e := c.lookup(f); e != nil {
		return e, nil
	}
	settled := time.Since(changed).Abs() > settleTime
	hasSpace := c.makeSpace(entryOverhead + len(f.name) + int(size))
	e, err := readEntry(f, compress && hasSpace && size >= minGzipBytes)
	if err == nil && settled {
		c.store(f.name, e)
	}
	return e, err
}

func (c *cache) lookup(f *file) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[f.name]
	if e == nil || os.SameFile(e.info, f.info) && e.info.Size() == f.info.Size() &&
		changeTime(e.info).Equal(changeTime(f.info)) {
		return e
	}
	delete(c.entries, f.name)
	c.bytes -= e.size(f.name)
	return nil
}

// makeSpace reports whether n more bytes fit, after emptying the cache if that is needed and due.
func (c *cache) makeSpace(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes+n > c.limit && time.Since(c.emptied) >= resetInterval {
		clear(c.entries)
		c.bytes, c.emptied = 0, time.Now()
	}
	return c.bytes+n <= c.limit
}

// store adds an entry if it fits. The caller holds the token, and has not found the name.
func (c *cache) store(name string, e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes+e.size(name) <= c.limit {
		c.entries[strings.Clone(name)] = e // the name is part of a URL
		c.bytes += e.size(name)
	}
}

func (e *entry) size(name string) int { return entryOverhead + len(name) + len(e.gzipped) }

func readEntry(f *file, compress bool) (*entry, error) {
	hash := sha256.New()
	var compressed bytes.Buffer
	compressor := gzip.NewWriter(&compressed) // allocates at the first write
	var to io.Writer = hash
	if compress {
		to = io.MultiWriter(hash, compressor)
	}
	_, err := io.Copy(to, io.NewSectionReader(f, 0, f.info.Size()))
	if err == nil && compress {
		err = compressor.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("read %s in server.public_dir: %w", f.name, err)
	}
	e := &entry{info: f.info, etag: fmt.Sprintf("%x", hash.Sum(nil)[:16])}
	if compress && int64(compressed.Len()) < f.info.Size() {
		e.gzipped = bytes.Clone(compressed.Bytes()) // without the buffer's spare capacity
	}
	return e, nil
}
