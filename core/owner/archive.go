package owner

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
)

// ArchiveVersion is that of the archives that this release writes and reads.
const ArchiveVersion = 1

// Manifest lists the contents of an archive; see docs/format/archive.md.
type Manifest struct {
	Version int         `json:"version"`
	Release string      `json:"release"`
	Owner   string      `json:"owner"`
	Group   bool        `json:"group,omitempty"`
	At      time.Time   `json:"at"`
	Tables  []TableFile `json:"tables"`
	Files   []ContentOf `json:"files"`
	Groups  []GroupPart `json:"groups,omitempty"`
	// Withheld names the tables that were left out because the requester may not read them.
	Withheld []string `json:"withheld,omitempty"`
	// Migrating is set if a migration held a lock, so that rows may be only partly filled.
	Migrating bool `json:"migrating,omitempty"`
}

// TableFile is a table in an archive.
type TableFile struct {
	Namespace ident.NamespaceID `json:"namespace"`
	Name      ident.TableName   `json:"name"`
	Create    string            `json:"create"` // the CREATE TABLE statement
	Rows      int64             `json:"rows"`
	NDJSON    string            `json:"ndjson"`
	Parquet   string            `json:"parquet,omitempty"` // "" if there are no rows
	// Standalone is like Create, for a server that has no other tables. Release 0.3 did not write it.
	Standalone string `json:"standalone,omitempty"`
}

// ContentOf is a file in an archive.
type ContentOf struct {
	Namespace ident.NamespaceID `json:"namespace"`
	ID        string            `json:"id"`
	Path      string            `json:"path"`
	Size      int64             `json:"size"`
	Sum       string            `json:"sha256"`
	Type      string            `json:"content_type"`
	Metadata  json.RawMessage   `json:"metadata,omitempty"`
	Entry     string            `json:"entry"`
}

// GroupPart is a user's membership in a group, with the rows and files that the user added to it.
type GroupPart struct {
	ID     ident.GroupID    `json:"id"`
	Name   string           `json:"name,omitempty"`
	Role   ident.MemberRole `json:"role"`
	Tables []TableFile      `json:"tables"`
	Files  []ContentOf      `json:"files"`
	// Withheld is as in Manifest.
	Withheld []string `json:"withheld,omitempty"`
}

// manifestOf returns the Manifest field of an ownerdata.Export or Import.
func manifestOf(field any) *Manifest { return field.(*Manifest) }

const readme = `This is the data of %s %s in KalamDB, as of %s.

Each table is here twice: as NDJSON, one row per line, which any text editor opens, and as
Parquet, for programs. The .sql file next to it creates the table. Uploaded files are in the
folder "files" of their namespace.
%s
To query it with SQL:      kalam open <this file>
To load it into a server:  kalam import <this file>

kalam import takes --url and --user like any other kalam command. The tables must exist on that
server. To verify the unpacked files, run: sha256sum -c SHA256SUMS
`

const readmeGroups = `
The folders group.* hold the rows and files that the user added to groups, such as messages and
imported chats; manifest.json has the names of the groups. Groups that the user has left are not
included. kalam open shows these rows. kalam import leaves them out: they belong to the groups.
`

// Write writes an archive of all that an owner has, whose shard this node leads.
func (o *Owners) Write(ctx context.Context, owner ident.UserID, to io.Writer) error {
	return o.write(ctx, &Export{Owner: owner}, to)
}

func (o *Owners) write(ctx context.Context, e *Export, to io.Writer) error {
	owner, withGroups := e.Owner, !e.OwnOnly
	_, ofGroup := owner.Group()
	m := &Manifest{Version: ArchiveVersion, Release: o.Release, Owner: owner.Shown(), Group: ofGroup,
		At: o.Now().UTC(), Tables: []TableFile{}, Files: []ContentOf{},
		Withheld: withheldTables(o.Catalog.Snapshot(), e.Grantee)}
	m.Migrating = len(o.Catalog.Snapshot().MigrationLocks()) > 0
	w := ownerdata.NewWriter(to, m.At)
	err := o.exportStores(ctx, &ownerdata.Export{
		Owner: owner, WithGroups: withGroups && !ofGroup, Manifest: m, Entry: w.Entry,
		Grantee: e.Grantee,
	})
	if err != nil {
		return err
	}
	kind, groups := "user", ""
	if ofGroup {
		kind = "group"
	} else if withGroups {
		groups = readmeGroups
	}
	return w.Close(m, fmt.Sprintf(readme, kind, m.Owner, m.At.Format(time.RFC3339), groups))
}

// exportStores has all stores add to an export, from one view of this node's data.
func (o *Owners) exportStores(ctx context.Context, to *ownerdata.Export) error {
	to.Catalog, to.View = o.Catalog.Snapshot(), o.DB.View()
	defer to.View.Release()
	for _, s := range o.stores.all() {
		if err := ctx.Err(); err != nil {
			return fault.From(err)
		}
		if err := s.Export(ctx, to); err != nil {
			return err
		}
	}
	return nil
}
