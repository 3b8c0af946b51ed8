package storage

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// claimFile says whose a storage is. Without it two databases that were given the
// same bucket would take each other's files for orphans and sweep them.
const claimFile = "kalamdb-storage.json"

// claimFormat is the version of the file's format.
const claimFormat = 1

// claim is the content of claimFile.
type claim struct {
	Format   int             `json:"format"`
	Database string          `json:"database"` // id of the data directory or the cluster
	Storage  ident.StorageID `json:"storage"`
	// Left is the cluster from which a recovered single server took the storage. That cluster knows
	// the server's directory as one of its own, and must not take the storage back.
	Left string `json:"left,omitempty"`
}

func (c claim) sameOwner(other claim) bool {
	c.Left = other.Left
	return c == other
}

// maxClaim bounds the file in bytes.
const maxClaim = 4096

// own returns what claimFile of a storage of ours says.
func (r *Registry) own(id ident.StorageID) claim {
	database := r.Cluster
	if database == "" {
		database = r.DB.ID()
	}
	if database == "" {
		database = memoryType // which lasts no longer than the process
	}
	c := claim{Format: claimFormat, Database: database, Storage: id}
	if r.Cluster == "" && len(r.Was) > 0 {
		c.Left = r.Was[len(r.Was)-1]
	}
	return c
}

// Database returns the name by which storages know this database.
func (r *Registry) Database() string { return r.own("").Database }

// readClaim returns what claimFile says; ok is false when there is none.
func readClaim(ctx context.Context, b object.Bucket) (c claim, ok bool, err error) {
	text, err := object.ReadAll(ctx, b, claimFile, maxClaim)
	switch {
	case fault.Is(err, fault.NotFound):
		return claim{}, false, nil
	case err != nil:
		return claim{}, false, err
	}
	if err := json.Unmarshal(text, &c); err != nil || c.Database == "" {
		return claim{}, false, fault.New(fault.InUse, "the file %s in the storage is invalid; "+
			"delete it if no database uses the storage", claimFile)
	}
	return c, true, nil
}

// whose returns what claimFile says. A claim that this database made under an id that it had
// before is given the one that it has.
func (r *Registry) whose(ctx context.Context, b object.Bucket) (c claim, ok bool, err error) {
	c, ok, err = readClaim(ctx, b)
	if err != nil || !ok || !slices.Contains(r.Was, c.Database) ||
		c.Left != "" && c.Left == r.Cluster {
		return c, ok, err
	}
	c = r.own(c.Storage)
	return c, true, writeClaim(ctx, b, c)
}

func writeClaim(ctx context.Context, b object.Bucket, c claim) error {
	text, err := json.Marshal(c)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode %s", claimFile)
	}
	return object.WriteAll(ctx, b, claimFile, text)
}

// claim makes sure that a storage is that of a row of ours, and says so in it.
func (r *Registry) claim(ctx context.Context, b object.Bucket, id ident.StorageID) error {
	found, ok, err := r.whose(ctx, b)
	if err != nil {
		return err
	}
	own := r.own(id)
	switch {
	case ok && found.Database == own.Database && found.Storage == own.Storage:
		return nil
	case ok && found.Database != own.Database && hasBackups(ctx, b):
		return errForeign
	case ok && found.Database != own.Database && drill.On():
		return fault.New(fault.InUse, "the location belongs to storage %s of another database; "+
			"leave it out of the drill, and a restore puts its tables in storage local", found.Storage)
	case ok && found.Database != own.Database:
		return fault.New(fault.InUse, "the location belongs to storage %s of another database, "+
			"%s; use another prefix, or delete %s there if that database no longer exists",
			found.Storage, found.Database, claimFile)
	case ok && r.exists(found.Storage):
		return fault.New(fault.InUse, "the location belongs to storage %s; use another prefix",
			found.Storage)
	}
	return writeClaim(ctx, b, own)
}

// holds checks that a place is still that of a storage of ours: a disk that is not
// mounted, or a bucket that was made anew, is not.
func (r *Registry) holds(ctx context.Context, b object.Bucket, id ident.StorageID) error {
	found, ok, err := r.whose(ctx, b)
	switch {
	case err != nil:
		return err
	case !ok:
		return fault.New(fault.NotFound, "the location of storage %s has no file %s", id, claimFile)
	case !found.sameOwner(r.own(id)):
		return fault.New(fault.InUse, "the location of storage %s belongs to storage %s of "+
			"database %s; check its uri", id, found.Storage, found.Database)
	}
	return nil
}

func (r *Registry) exists(id ident.StorageID) bool {
	_, _, err := r.get(id)
	return !fault.Is(err, fault.NotFound)
}

// disclaim removes the file by which a storage is ours.
func (r *Registry) disclaim(ctx context.Context, b object.Bucket, id ident.StorageID) error {
	found, ok, err := r.whose(ctx, b)
	if err != nil || !ok || !found.sameOwner(r.own(id)) {
		return err
	}
	return b.Delete(ctx, claimFile)
}
