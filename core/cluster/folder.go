package cluster

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// Folders of a data directory: what a node has of its cluster, and where that goes as a
// whole before it is removed.
const (
	folder     = "cluster"
	lostFolder = folder + ".old"
)

// LogDir returns the folder of the cluster's log in a data directory.
func LogDir(dir string) string { return filepath.Join(dir, folder, "log") }

// RemoveLog removes the log of a cluster that is no more. One that is cut off leaves nothing
// that is taken for a log.
func RemoveLog(dir string) error {
	lost := filepath.Join(dir, lostFolder)
	_, err := os.Stat(filepath.Join(dir, folder))
	if err == nil {
		err = durable.Rename(filepath.Join(dir, folder), lost)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.Internal, err, "move the old cluster's Raft log aside")
	}
	if err := os.RemoveAll(lost); err != nil {
		return fault.Wrap(fault.Internal, err, "remove the old cluster's Raft log")
	}
	return nil
}

// NewID returns an id for a new cluster.
func NewID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails, by its documentation
	return hex.EncodeToString(b[:])
}

// LogID returns the number by which the logs of clusters are told apart.
func LogID(cluster string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(cluster)) // never fails
	return h.Sum64() >> 1
}
