package raft

import (
	"bytes"
	"crypto/md5" // the library's own check of its label, against damage only
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/atomicfile"
)

// The library keeps its files in a folder with the name of the machine and refuses
// them under another name. A container has a new name with each start, and a node is
// told apart by its number and address, so the log follows the name.

// raftLabel is the file that says whose log a folder is: 8 bytes of a checksum and a
// protobuf message.
const (
	raftLabel = "dragonboat.ds"
	labelSum  = 8
)

// renameHost makes the log in dir the one of the machine called host. A folder without
// a log is left alone.
func renameHost(dir, host string) error {
	path := filepath.Join(dir, raftLabel)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "read the label of the Raft log")
	}
	var label raftpb.RaftDataStatus
	if len(raw) < labelSum || !bytes.Equal(raw[:labelSum], sumOfLabel(raw[labelSum:])) ||
		label.Unmarshal(raw[labelSum:]) != nil {
		return fault.New(fault.Corruption,
			"the Raft log's label file %s is damaged; restore it, or replace the node", path)
	}
	if label.Hostname == host || label.Hostname == "" {
		return nil
	}
	old, now := filepath.Join(dir, label.Hostname), filepath.Join(dir, host)
	err = os.Rename(old, now)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(now) // it was renamed before, and the label was not written
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "rename the Raft log directory")
	}
	label.Hostname = host
	body, err := label.Marshal()
	if err == nil {
		err = atomicfile.Write(path, append(sumOfLabel(body), body...))
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "write the label of the Raft log")
	}
	return nil
}

func sumOfLabel(b []byte) []byte {
	sum := md5.Sum(b)
	return append([]byte(nil), sum[labelSum:]...)
}
