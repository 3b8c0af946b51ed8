package backup

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// A sidecar is a small object next to the backups that must be newer than any of them, or that all
// of them share: the list of erased users, and the key of sealed secrets. It is a pack with one
// frame, encrypted like the backups.

// sidecars remembers what this process has written, so that a shipment makes no request for a
// sidecar that is current. The zero value is ready to use.
type sidecars struct {
	states sync.Map // *sidecarState by storage and object name
}

type sidecarState struct {
	busy    chan struct{} // locks the other fields and the object
	written bool
	changes uint64 // of the system tables when the content was last computed
	digest  [sha256.Size]byte
}

// sidecar describes the content of one object.
type sidecar struct {
	name string
	// content returns this database's part of the object, nil if there is nothing to write. It
	// depends on system tables only.
	content func(context.Context) ([]byte, error)
	// merge combines the content with the stored one; nil replaces that.
	merge func(content, stored []byte) ([]byte, error)
}

// writeSidecar brings a sidecar up to date. With recheck it reads the object even if this process
// has written the same content before.
func (b *Backups) writeSidecar(ctx context.Context, at *place, s sidecar, recheck bool) error {
	if b.readOnly(at.Storage) {
		return nil
	}
	found, _ := b.sidecars.states.LoadOrStore(string(at.Storage)+"/"+s.name,
		&sidecarState{busy: make(chan struct{}, 1)})
	state := found.(*sidecarState)
	select {
	case state.busy <- struct{}{}:
		defer func() { <-state.busy }()
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
	changes := b.Log.Changes(ident.SystemShard)
	trusted := state.written && !recheck
	if trusted && state.changes == changes {
		return nil
	}
	content, err := s.content(ctx)
	if err != nil {
		return err
	}
	digest := sha256.Sum256(content)
	if content != nil && (!trusted || digest != state.digest) {
		state.written = false
		if err := s.store(ctx, at, content); err != nil {
			return err
		}
	}
	state.written, state.changes, state.digest = true, changes, digest
	return nil
}

func (s sidecar) store(ctx context.Context, at *place, content []byte) error {
	stored, err := at.document(ctx, s.name)
	switch {
	case err == nil && s.merge != nil:
		if content, err = s.merge(content, stored); err != nil {
			return err
		}
	case err != nil && !fault.Is(err, fault.NotFound) && !unreadable(err):
		return err
	}
	if bytes.Equal(content, stored) {
		return nil
	}
	return at.Put(ctx, s.name, func(to io.Writer) error {
		w, err := newPack(to, at.key, packVersion)
		if err == nil {
			err = w.frame(spot{kind: frameAbout}, content)
		}
		if err != nil {
			return err
		}
		return w.end()
	})
}

// unreadable reports whether an object is damaged or encrypted with another key.
func unreadable(err error) bool {
	return fault.Is(err, fault.Corruption) || fault.Is(err, fault.InvalidParameter)
}

// documentReads bounds the attempts to read a sidecar. In a bucket, one attempt takes several
// requests, so a sidecar that is replaced meanwhile looks damaged.
const documentReads = 4

// document reads a pack with one frame.
func (p *place) document(ctx context.Context, name string) (doc []byte, err error) {
	for range documentReads {
		if doc, err = p.readDocument(ctx, name); !unreadable(err) {
			break
		}
	}
	return doc, err
}

func (p *place) readDocument(ctx context.Context, name string) ([]byte, error) {
	from, err := openPack(ctx, p.Bucket, name, p.key)
	if err != nil {
		return nil, err
	}
	if len(from.spots) != 1 {
		return nil, from.damaged("it has unexpected content")
	}
	return from.frames().frame(0)
}

// sidecarNames returns the objects directly in the folder whose names begin with prefix.
func (p *place) sidecarNames(ctx context.Context, prefix string) (names []string, err error) {
	for info, err := range p.List(ctx, p.Folder+prefix) {
		if err != nil {
			return nil, err
		}
		if !strings.Contains(info.Path[len(p.Folder):], "/") {
			names = append(names, info.Path)
		}
	}
	return names, nil
}

// sealingKeyPrefix begins the names of sidecars with a storage.credentials_key. Each key has its
// own, so older backups keep theirs when the key changes.
const sealingKeyPrefix = "sealing-key-"

// writeSealingKey stores the key that the secrets of flows are sealed with, but only next to
// encrypted backups.
func (b *Backups) writeSealingKey(ctx context.Context, at *place, recheck bool) error {
	if at.key == "" {
		return nil
	}
	key := []byte(b.Storages.Key)
	h := hmac.New(sha256.New, []byte(at.key))
	h.Write(key)
	return b.writeSidecar(ctx, at, sidecar{
		name:    at.Folder + sealingKeyPrefix + hex.EncodeToString(h.Sum(nil)[:8]),
		content: func(context.Context) ([]byte, error) { return key, nil },
	}, recheck)
}

// sealingKeys returns the keys that writeSealingKey has stored. One that is unreadable is left out,
// and the restore then names the secrets that it can't unseal.
func (p *place) sealingKeys(ctx context.Context) (keys []string, err error) {
	names, err := p.sidecarNames(ctx, sealingKeyPrefix)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		key, err := p.document(ctx, name)
		if err == nil {
			keys = append(keys, string(key))
		} else if !unreadable(err) {
			return nil, err
		}
	}
	return keys, nil
}
