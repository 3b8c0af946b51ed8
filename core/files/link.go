package files

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/files/filelink"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A link that FILE_URL returns is LinkPath, the file's id, and the query parameter LinkToken.
const (
	LinkPath  = filelink.Path
	LinkToken = filelink.TokenParam
)

// maxID bounds the ids that are looked up, in bytes.
const maxID = 256

// OpenByID is Open for the file with the given id. An unfinished upload is not found.
func (f *Files) OpenByID(
	ctx context.Context, id session.Identity, ns ident.NamespaceID, file string,
) (File, *Reader, error) {
	if file == "" || len(file) > maxID {
		return File{}, nil, fault.New(fault.InvalidParameter, "%q is not a valid file id; take one "+
			"from a FILE column or from %s.%s", fault.Excerpt(file, maxExcerpt), ns, ddl.FilesTable)
	}
	return f.open(ctx, id, Ref{Namespace: ns}, file)
}

// OpenLink is Open for a link that FILE_URL has returned. file and token are the link's two parts.
// The file is read with the rights that the link's creator has now.
func (f *Files) OpenLink(ctx context.Context, file, token string) (File, *Reader, error) {
	if f.Exec.Links == nil {
		return File{}, nil, fault.New(fault.Unsupported, "this database does not support file links")
	}
	link, err := f.Exec.Links.Verify(file, token)
	if err != nil {
		return File{}, nil, err
	}
	if err := f.checkLinkTable(ctx, &link); err != nil {
		return File{}, nil, err
	}
	id, err := f.linkIdentity(ctx, &link)
	if fault.Is(err, fault.PermissionDenied) { // the id came from a profile
		return f.OpenOfUser(ctx, link.Creator, link.Owner, link.Namespace, link.File)
	}
	if err != nil {
		return File{}, nil, err
	}
	found, content, err := f.OpenByID(ctx, id, link.Namespace, link.File)
	if fault.Is(err, fault.PermissionDenied) && id.Group == "" { // a profile needs no grant
		found, content, inProfile := f.OpenOfUser(ctx, id, link.Owner, link.Namespace, link.File)
		if !fault.Is(inProfile, fault.FileNotFound) {
			return found, content, inProfile
		}
	}
	if fault.Is(err, fault.FileNotFound) && link.Creator.Acting() == "" && id.Group == "" {
		// The column _owner of ns.*.t does not distinguish groups from users.
		id = link.Creator
		id.Group = ident.GroupID(link.Owner)
		found, content, inGroup := f.OpenByID(ctx, id, link.Namespace, link.File)
		if !fault.Is(inGroup, fault.GroupNotFound) {
			return found, content, inGroup
		}
	}
	return found, content, err
}

// checkLinkTable fails if the link's table of files was dropped, which Open would create again.
func (f *Files) checkLinkTable(ctx context.Context, link *filelink.Link) error {
	exists := func() bool {
		_, err := f.Catalog.Snapshot().Table(link.Namespace, string(ddl.FilesTable))
		return err == nil
	}
	if exists() {
		return nil
	}
	if err := f.Exec.Reader.CatchUp(ctx); err != nil || exists() {
		return err
	}
	return fault.New(fault.FileNotFound, "file %s does not exist", link.File)
}

// linkIdentity returns the identity with which a link's creator addresses the owner's files.
func (f *Files) linkIdentity(ctx context.Context, link *filelink.Link) (session.Identity, error) {
	id := link.Creator
	if group, ok := link.Owner.Group(); ok {
		id.Group = group
		return id, nil
	}
	if link.Owner == id.User() {
		return id, nil
	}
	// The statement named the owner, as in ns."ana".t. Access rules don't bind a service that does.
	id, err := f.Exec.Accounts.ActAs(ctx, id, string(link.Owner))
	id.ExemptFromRules = true
	return id, err
}
