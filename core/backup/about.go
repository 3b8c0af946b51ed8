package backup

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Kind is what a backup has of its scope.
type Kind string

// The kinds of backups.
const (
	Full        Kind = "full"        // all
	Incremental Kind = "incremental" // what has changed since its base
	Log         Kind = "log"         // likewise, of a continuous backup: some of the last seconds
)

// Scope is what is backed up: the database for the zero Scope, a namespace, or what a user or group
// has.
type Scope struct {
	Namespace ident.NamespaceID `json:"namespace,omitempty"`
	Owner     ident.UserID      `json:"owner,omitempty"`
}

// has reports whether rows of a table belong to the scope.
func (s Scope) has(t *ddl.Table) bool {
	rows := storedstate.OfRows(t)
	return t.State == ddl.Ready && rows != nil && s.hasKind(rows) &&
		(s.Namespace == "" || s.Namespace == t.Namespace)
}

// String returns the scope as people read it.
func (s Scope) String() string {
	switch {
	case s.Owner != "":
		return "user " + s.Owner.Shown()
	case s.Namespace != "":
		return "namespace " + string(s.Namespace)
	}
	return "database"
}

// About says what a backup is. It is the first frame of its pack.
type About struct {
	ID      string `json:"id"`
	Kind    Kind   `json:"kind"`
	Base    string `json:"base,omitempty"`   // backup that it goes on from
	Series  string `json:"series,omitempty"` // continuous backup that it belongs to
	Release string `json:"release"`
	Scope
	Database string    `json:"database"` // id of the data directory or the cluster
	Began    time.Time `json:"began"`
	// At is the moment that the backup has. From and To are the seqs of all shards behind which it
	// begins, and up to which it has everything. From lacks the shards that splits have added since.
	At   time.Time   `json:"at"`
	From []clock.Seq `json:"from,omitempty"`
	To   []clock.Seq `json:"to"`
	// InitialShards is the number of user shards before the first split, or 0 if there was none.
	InitialShards int `json:"initial_shards,omitempty"`
	// Exact says that a restore may stop at any moment in it: the parts of a transaction over
	// several shards have one time.
	Exact bool `json:"exact,omitempty"`
	// Counters is set if the backup has AUTO_INCREMENT counters and, for a database, request ids,
	// budgets of models and changed schedules. From release 0.6, a partial one has numbers.
	Counters bool `json:"counters,omitempty"`
	// TableSum is 1 plus the sum of the ids of the scope's tables; 0 in backups of release 0.2.
	TableSum uint64 `json:"table_sum,omitempty"`
	// FlowPositions is set if the backup and its bases record which changes are pending.
	FlowPositions bool `json:"flow_positions,omitempty"`
	// Births has, for each shard that a split has added, the last seq that it has inherited.
	Births map[ident.ShardID]clock.Seq `json:"births,omitempty"`
	// FlowRuns is set if the backup has the unfinished runs and dead letters of flows.
	FlowRuns bool `json:"flow_runs,omitempty"`
	// Leads are the periods in which commit times were ahead of the clock.
	Leads timeguard.Leads `json:"leads,omitempty"`
}

// through returns the time of the last change that the backup may have. Writes that arrive while it
// begins are a little later than At.
func (a *About) through() time.Time { return slices.Max(a.To).Time().UTC() }

// packSuffix ends the names of packs with backups, and filesFolder has what several backups share:
// files of cold rows and contents of files, by their sums.
const (
	packSuffix  = ".backup"
	filesFolder = "files/"
)

// place is where backups are: a folder of a storage.
type place struct {
	object.Bucket
	Storage ident.StorageID
	Folder  string // "" or one that ends with a slash
	key     string // "" for backups that are not encrypted
	*folderState
}

// location identifies a place.
type location struct {
	storage ident.StorageID
	folder  string
}

func (p *place) location() location { return location{p.Storage, p.Folder} }

// backup is one that is open.
type backup struct {
	About
	*pack
	lastShipment clock.Seq // in a merge of a cluster's shipments, the last one to read; 0 for all
}

// open opens the pack with a name in the place's folder, and reads its description.
func (p *place) open(ctx context.Context, name string) (*backup, error) {
	from, err := openPack(ctx, p.Bucket, p.Folder+name, p.key)
	if err != nil {
		return nil, err
	}
	b := &backup{pack: from}
	if len(from.spots) == 0 || from.spots[0].kind != frameAbout {
		return nil, from.damaged("it has no description")
	}
	doc, err := from.framesUpTo(0).frame(0)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(doc, &b.About); err != nil || len(b.To) == 0 {
		return nil, from.damaged("its description is invalid")
	}
	return b, nil
}

// writePack stores a pack with a description and the frames that fill writes, and returns its size.
func (p *place) writePack(ctx context.Context, name string, about *About, version byte,
	fill func(*packWriter) error,
) (size int64, err error) {
	doc, err := json.Marshal(about)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, err, "encode the backup description")
	}
	err = p.Put(ctx, p.Folder+name, func(to io.Writer) error {
		w, err := newPack(to, p.key, version)
		if err == nil {
			err = w.frame(spot{kind: frameAbout}, doc)
		}
		if err == nil {
			err = fill(w)
		}
		if err != nil {
			return err
		}
		defer func() { size = w.at }()
		return w.end()
	})
	return size, err
}

// deleteAll deletes objects by their names in the place's folder.
func (p *place) deleteAll(ctx context.Context, names []string) error {
	return forEach(ctx, names, func(name string) error { return p.Delete(ctx, p.Folder+name) })
}
