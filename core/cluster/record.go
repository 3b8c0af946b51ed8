package cluster

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// RecordFile is the file of a data directory that says to which cluster it belongs.
const RecordFile = "CLUSTER"

// recordVersion is the version of the file that this package writes.
const recordVersion = 1

// Record is what a data directory remembers of its cluster. See
// docs/format/datadir.md.
type Record struct {
	Format  int          `json:"format"`
	Cluster string       `json:"cluster,omitempty"` // id; "" until it is known
	Node    ident.NodeID `json:"node"`
	// Peers are the data directories of the other nodes it has met, by number.
	Peers map[ident.NodeID]string `json:"peers,omitempty"`
	// Recovery is what has become of taking the directory out of its cluster; "" for a
	// member.
	Recovery Recovery `json:"recovery,omitempty"`
	// Was are the clusters that it was taken out of, the last one last.
	Was []string `json:"was,omitempty"`
}

// Recovery is a state of a data directory that goes on without its cluster.
type Recovery string

// The states.
const (
	Begun Recovery = "begun" // it is not to be started before it has ended
	Alone Recovery = "alone" // it is that of a server alone, with the id of a cluster to be
)

// ReadRecord reads the record of a data directory; the zero Record when it has
// none.
func ReadRecord(dir string) (Record, error) {
	name := filepath.Join(dir, RecordFile)
	raw, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return Record{}, nil
	}
	if err != nil {
		return Record{}, fault.Wrap(fault.Internal, err, "read %s", name)
	}
	var r Record
	if err := json.Unmarshal(raw, &r); err != nil || r.Format < 1 || r.Node == 0 {
		return Record{}, fault.New(fault.Corruption, "%s is damaged; restore it from a backup", name)
	}
	if r.Format > recordVersion {
		return Record{}, fault.New(fault.InvalidParameter,
			"%s has format %d, but this release reads formats up to %d; use a newer release",
			name, r.Format, recordVersion)
	}
	return r, nil
}

// CheckAlone returns why a server without a cluster can't have a data directory.
func CheckAlone(dir string) error {
	r, err := ReadRecord(dir)
	switch {
	case err != nil || r.Cluster == "" || r.Recovery == Alone:
		return err
	case r.Recovery == Begun:
		return errBegun(dir)
	}
	return fault.New(fault.InvalidParameter, "the data directory %s belongs to node %d of a "+
		"cluster, but no cluster is configured, so no other node would see its writes. Restore "+
		"the settings cluster.node, cluster.nodes and cluster.secret. If the other nodes are "+
		"permanently lost, restore these settings and run: kalamdb-server recover --alone",
		dir, r.Node)
}

func errBegun(dir string) error {
	return fault.New(fault.InvalidParameter, "the recovery of data directory %s was interrupted; "+
		"run kalamdb-server recover --alone again", dir)
}

// BeginAlone notes that a data directory is being taken out of its cluster, and gives it the
// id of a new one, so that nodes of the old one have nothing to do with it. It returns the id
// of the old one. The directory is one that CheckAlone refuses. It may be called again until
// EndAlone.
func BeginAlone(dir string, node ident.NodeID, newID func() string) (old string, err error) {
	r, err := ReadRecord(dir)
	switch {
	case err != nil:
		return "", err
	case r.Recovery == Begun:
		return r.Was[len(r.Was)-1], nil
	case r.Node != node:
		return "", otherNode(dir, r.Node, node)
	}
	old = r.Cluster
	r.Cluster, r.Peers, r.Recovery, r.Was = newID(), nil, Begun, append(r.Was, old)
	return old, r.write(dir)
}

// EndAlone makes a data directory that of a server alone.
func EndAlone(dir string) (Record, error) {
	r, err := ReadRecord(dir)
	if err != nil {
		return r, err
	}
	r.Recovery = Alone
	return r, r.write(dir)
}

func (r Record) write(dir string) error {
	r.Format = recordVersion
	raw, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = durable.WriteFile(filepath.Join(dir, RecordFile), append(raw, '\n'))
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "write %s", filepath.Join(dir, RecordFile))
	}
	return nil
}

func (r Record) clone() Record {
	r.Peers = maps.Clone(r.Peers)
	if r.Peers == nil {
		r.Peers = make(map[ident.NodeID]string)
	}
	return r
}
