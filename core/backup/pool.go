package backup

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Files of cold rows and contents of files never change, so the backups of a place share them: each
// is there once, under its sum.
type pool struct {
	at *place

	// there returns the names of all files. It is nil for an increment, which looks for the few
	// that it needs one by one.
	there func() (map[string]bool, error)

	mu      sync.Mutex
	used    map[string]bool // by this backup; true once the file is known to be there
	written int64
}

// damagedSuffix ends the name of a marker next to a file that a trial found damaged. The next
// backup that needs the file uploads it again. The marker is in the folder, not in the record of a
// backup, because operators drop a backup that has failed its trial.
const damagedSuffix = ".damaged"

type fileSum = [sha256.Size]byte

func parseSum(s string) (sum fileSum, err error) {
	raw, err := hex.DecodeString(s)
	if err != nil || len(raw) != len(sum) {
		return sum, fault.New(fault.Corruption, "%.80q is not a valid file checksum", s)
	}
	return fileSum(raw), nil
}

// fileName returns the name of a file. With a key it does not reveal what is in the file.
func fileName(sum fileSum, key string) string {
	if key != "" {
		h := hmac.New(sha256.New, []byte(key))
		h.Write(sum[:])
		return hex.EncodeToString(h.Sum(nil))
	}
	return hex.EncodeToString(sum[:])
}

func (p *place) newPool(ctx context.Context, full bool) *pool {
	files := &pool{at: p, used: make(map[string]bool)}
	if full {
		files.there = sync.OnceValues(func() (map[string]bool, error) { return p.files(ctx) })
	}
	return files
}

// files returns the names of the files that a place has.
func (p *place) files(ctx context.Context) (map[string]bool, error) {
	all := make(map[string]bool)
	for info, err := range p.List(ctx, p.Folder+filesFolder) {
		if err != nil {
			return nil, err
		}
		// The folder may also be the path of other backups.
		name := info.Path[len(p.Folder+filesFolder):]
		if _, err := parseSum(strings.TrimSuffix(name, damagedSuffix)); err == nil {
			all[name] = true
		}
	}
	return all, nil
}

// pieceBytes is what a frame has of a file.
const pieceBytes = 1 << 20

// add puts a file into the place, unless a sound one is there already.
func (p *pool) add(ctx context.Context, sum fileSum, open func() (io.Reader, error)) error {
	name := fileName(sum, p.at.key)
	first, deletes := p.use(name)
	if !first {
		return nil
	}
	for _, ended := range deletes {
		select {
		case <-ended:
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
	there, damaged, err := p.lookFor(ctx, name)
	if err == nil && (!there || damaged) {
		err = p.upload(ctx, name, sum, open)
	}
	if err == nil && damaged {
		err = p.at.Delete(ctx, p.at.Folder+filesFolder+name+damagedSuffix)
	}
	if err == nil {
		p.inherit(name)
	} else if isLost(err) { // another owner or node may still have the same content
		p.forget(name)
	}
	return err
}

func (p *pool) forget(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.used, name)
	p.at.guard.release(name)
}

// use notes that the backup needs a file, and reports whether that is new.
func (p *pool) use(name string) (first bool, deletes []chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.used[name]; known {
		return false, nil
	}
	p.used[name] = false
	return true, p.at.guard.use(name)
}

// inherit notes that the backup needs a file that is there.
func (p *pool) inherit(name string) {
	p.use(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used[name] = true
}

func (p *pool) lookFor(ctx context.Context, name string) (there, damaged bool, err error) {
	if p.there != nil {
		all, err := p.there()
		return all[name], all[name+damagedSuffix], err
	}
	for _, found := range []*bool{&there, &damaged} {
		_, err := p.at.Open(ctx, p.at.Folder+filesFolder+name)
		if fault.Is(err, fault.NotFound) {
			break
		}
		if err != nil {
			return false, false, err
		}
		*found, name = true, name+damagedSuffix
	}
	return there, damaged, nil
}

func (p *pool) upload(
	ctx context.Context, name string, sum fileSum, open func() (io.Reader, error),
) error {
	from, err := open()
	if err != nil {
		return err
	}
	return p.at.Put(ctx, p.at.Folder+filesFolder+name, func(to io.Writer) error {
		w, err := newPack(to, p.at.key, packVersion)
		if err != nil {
			return err
		}
		got, piece := sha256.New(), make([]byte, pieceBytes)
		for {
			n, err := io.ReadFull(from, piece)
			got.Write(piece[:n])
			if n > 0 {
				if err := w.frame(spot{kind: frameContent}, piece[:n]); err != nil {
					return err
				}
			}
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				break
			}
			if err != nil {
				return err
			}
		}
		if !bytes.Equal(got.Sum(nil), sum[:]) {
			return fault.New(fault.Corruption,
				"it is a damaged file: its checksum should be %x", sum)
		}
		err = w.end()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.written += w.at
		return err
	})
}

// writeNames writes the names of the files that the backup needs.
func (p *pool) writeNames(w *packWriter) error {
	var b []byte
	for _, name := range slices.Sorted(maps.Keys(p.used)) {
		if p.used[name] {
			b = appendBytes(b, name)
		}
	}
	if len(b) == 0 {
		return nil
	}
	return w.frame(spot{kind: frameFiles}, b)
}

// close allows a sweep to delete the files again.
func (p *pool) close() {
	for name := range p.used {
		p.at.guard.release(name)
	}
	clear(p.used)
}
