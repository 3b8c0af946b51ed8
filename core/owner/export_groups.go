package owner

import (
	"bufio"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A user's export includes the rows that the user wrote in groups. These are on the groups' shards,
// so the leader of each produces the entries and streams them to the node that writes the archive.
// Only current memberships count: a former member may not read the group's rows, and admins may
// have changed them since.

// groupRequest asks for the rows that a user wrote in a group.
type groupRequest struct {
	Group ident.GroupID `json:"group"`
	User  ident.UserID  `json:"user"`
	// Grantee is the user's role if rules bind the export.
	Grantee ddl.Grantee `json:"grantee,omitempty"`
}

// groupChunk is a piece of the answer: the start of an entry, some of its content, or the end.
type groupChunk struct {
	Number   int       `json:"number"` // from 0, to detect an answer that starts over
	Entry    string    `json:"entry,omitempty"`
	Compress bool      `json:"compress,omitempty"`
	Content  []byte    `json:"content,omitempty"`
	Manifest *Manifest `json:"manifest,omitempty"` // in the last chunk
}

const chunkBytes = 256 << 10

// exportDocuments adds the owner's documents in stored system tables to an export.
func (o *Owners) exportDocuments(to *ownerdata.Export) (err error) {
	for _, table := range storedstate.Tables(func(k *storedstate.Kind) bool {
		return k.Export == storedstate.ExportedAlways ||
			k.Export == storedstate.ExportedWithGroups && to.WithGroups
	}) {
		switch table {
		case catalog.KeptUsers:
			err = o.exportIdentities(to)
		case catalog.KeptBlocks:
			err = o.exportBlocks(to)
		case catalog.KeptModelUsage:
			err = model.ExportUsage(to, o.shard(to.Owner))
		case catalog.KeptPushSubscriptions:
			err = push.Export(to, o.shard(to.Owner))
		default:
			err = fault.New(fault.Internal, "exports have no format for %s", table.Table().FullName())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Export implements ownerdata.Store.
func (s authorStore) Export(ctx context.Context, to *ownerdata.Export) error {
	if err := s.exportDocuments(to); err != nil || !to.WithGroups {
		return err
	}
	groups, err := s.Groups.List(ctx, group.Asker{User: to.Owner})
	if err != nil {
		return err
	}
	if len(groups) >= group.MaxListed {
		return fault.New(fault.QuotaExceeded, "the user belongs to %d groups or more, which is too many "+
			"for an export; leave some of them", group.MaxListed)
	}
	all := manifestOf(to.Manifest)
	for _, g := range groups {
		req := groupRequest{Group: g.ID, User: to.Owner}
		if to.Grantee != "" {
			req.Grantee = ddl.Grantee(g.Role)
		}
		m, err := copyEntries(s.chunksOf(ctx, req), to)
		if err != nil {
			return err
		}
		all.Groups = append(all.Groups,
			GroupPart{ID: g.ID, Name: g.Name, Role: g.Role, Tables: m.Tables, Files: m.Files,
				Withheld: withheldTables(to.Catalog, req.Grantee)})
	}
	return nil
}

// chunksOf returns the answer to a request. If it fails, the last element is the error.
func (o *Owners) chunksOf(ctx context.Context, req groupRequest) iter.Seq2[groupChunk, error] {
	return func(yield func(groupChunk, error) bool) {
		next, stopped := 0, false
		err := o.groupExports.Each(ctx, []ident.ShardID{o.shard(req.Group.Owner())}, req,
			func(_ ident.ShardID, c groupChunk) error {
				if c.Number != next {
					return fault.New(fault.ForwardFailed, "the leader of group %s changed during the export; "+
						"run it again", req.Group)
				}
				if next++; stopped || !yield(c, nil) {
					stopped = true
					return errEnough
				}
				return nil
			})
		if err != nil && !stopped {
			yield(groupChunk{}, err)
		}
	}
}

// copyEntries adds the entries of an answer to an export, and returns their manifest.
func copyEntries(chunks iter.Seq2[groupChunk, error], to *ownerdata.Export) (*Manifest, error) {
	next, stop := iter.Pull2(chunks)
	defer stop()
	c, err, ok := next()
	for ok && err == nil && c.Manifest == nil {
		failed := to.Entry(c.Entry, c.Compress, func(w io.Writer) error {
			for c, err, ok = next(); ok && len(c.Content) > 0; c, err, ok = next() {
				if _, err := w.Write(c.Content); err != nil {
					return err
				}
			}
			return nil
		})
		if failed != nil {
			return nil, failed
		}
	}
	if !ok {
		err = fault.New(fault.Internal, "the export of a group's rows ended early")
	}
	return c.Manifest, err
}

// exportGroupHere answers a groupRequest on the leader of the group's shard.
func (o *Owners) exportGroupHere(
	ctx context.Context, _ ident.ShardID, req groupRequest, emit func(groupChunk) error,
) error {
	out := &chunkWriter{emit: emit}
	buffer := bufio.NewWriterSize(out, chunkBytes)
	m := &Manifest{Tables: []TableFile{}, Files: []ContentOf{}}
	err := o.exportStores(ctx, &ownerdata.Export{
		Owner: req.Group.Owner(), Author: req.User, Referenced: make(map[string]bool), Manifest: m,
		Grantee: req.Grantee,
		Folder:  "group." + keyspace.EscapePath(string(req.Group)) + "/",
		Entry: func(name string, compress bool, write func(io.Writer) error) error {
			if err := out.send(groupChunk{Entry: name, Compress: compress}); err != nil {
				return err
			}
			return errors.Join(write(buffer), buffer.Flush())
		},
	})
	if err != nil {
		return err
	}
	return out.send(groupChunk{Manifest: m})
}

// chunkWriter sends what is written to it as chunks.
type chunkWriter struct {
	emit func(groupChunk) error
	sent int
}

func (w *chunkWriter) send(c groupChunk) error {
	c.Number = w.sent
	w.sent++
	return w.emit(c)
}

func (w *chunkWriter) Write(p []byte) (n int, err error) {
	for piece := range slices.Chunk(p, chunkBytes) {
		if err := w.send(groupChunk{Content: slices.Clone(piece)}); err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}
