package shardfiles

import (
	"context"
	"crypto/sha256"
	"io"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// withoutPartChecksums is "abcd" as a single server stored it before release 0.4.
var withoutPartChecksums = Content{Checksum: sha256.Sum256([]byte("abcd")),
	Parts: []Object{{Path: "f/0", Bytes: 2}, {Path: "f/1", Bytes: 2}}}

// peerFiles maps paths to bytes. Nil is a node that is down.
type peerFiles map[string]string

func newStore(t *testing.T, peers ...peerFiles) *Store {
	bucket, err := object.OpenFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &Store{
		Bucket:   func(context.Context, ident.StorageID) (object.Bucket, error) { return bucket, nil },
		Peers:    func() []ident.NodeID { return []ident.NodeID{0, 1, 2}[:len(peers)] },
		Lock:     func(context.Context, Object) (func(), error) { return func() {}, nil },
		Restored: func() {},
		Get: func(_ context.Context, n ident.NodeID, o Object) (io.ReadCloser, error) {
			if peers[n] == nil {
				return nil, errNotResponding(n)
			}
			text, ok := peers[n][o.Path]
			if !ok {
				return nil, object.Missing(o.Path)
			}
			return io.NopCloser(strings.NewReader(text)), nil
		},
	}
}

// wantStored checks that the content is intact, or that nothing of it was stored.
func wantStored(t *testing.T, s *Store, want bool) {
	t.Helper()
	intact, err := s.Has(t.Context(), withoutPartChecksums, true)
	_, absent := s.open(t.Context(), withoutPartChecksums.Parts[0], false)
	if err != nil || intact != want || (absent == nil) != want {
		t.Errorf("intact: %t, %v; first part: %v", intact, err, absent)
	}
}

func TestStore_Restore(t *testing.T) {
	good, flipped := peerFiles{"f/0": "ab", "f/1": "cd"}, peerFiles{"f/0": "aX", "f/1": "cd"}
	for name, c := range map[string]struct {
		peers []peerFiles
		ok    bool
		code  fault.Code
	}{
		"skips damaged copies and dead nodes": {[]peerFiles{flipped, nil, good}, true, ""},
		"stores nothing of damaged copies":    {[]peerFiles{flipped, {"f/0": "ab"}, {"f/0": "a"}}, false, ""},
		"is undecided while a node is down":   {[]peerFiles{flipped, nil}, false, fault.StorageUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, c.peers...)
			if ok, err := s.Restore(t.Context(), withoutPartChecksums); ok != c.ok || fault.CodeOf(err) != c.code {
				t.Errorf("got %t, %v", ok, err)
			}
			wantStored(t, s, c.ok)
		})
	}
}

func TestStore_restoreFrom(t *testing.T) {
	for text, ok := range map[string]bool{"abcd": true, "abcX": false, "abc": false} {
		s := newStore(t)
		err := s.restoreFrom(t.Context(), withoutPartChecksums,
			func() (io.Reader, error) { return strings.NewReader(text), nil })
		if (err == nil) != ok {
			t.Errorf("from %q: %v", text, err)
		}
		wantStored(t, s, ok)
	}
}
