package raft

import (
	"bytes"
	"crypto/md5" // dragonboat's checksum of its label file; not for security
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// dragonboat stores its files in a folder named after the host, and refuses to open
// them under another host name. A container gets a new host name at each start, and
// we identify a node by its number and address, so we rename the folder.

// raftLabel is the file in which dragonboat records the log's host name. It holds a
// checksum of labelSum bytes, followed by a protobuf message.
const (
	raftLabel = "dragonboat.ds"
	labelSum  = 8
)

// renameHost changes the host name of the Raft log in dir. It does nothing if dir has no log.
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
	err = durable.Rename(old, now)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(now) // an earlier attempt may have crashed after the rename
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "rename the Raft log directory")
	}
	label.Hostname = host
	body, err := label.Marshal()
	if err == nil {
		err = durable.WriteFile(path, append(sumOfLabel(body), body...))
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
