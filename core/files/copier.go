package files

import (
	"context"
	"errors"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// copiesFolder has the files that COPY FILE makes. A copy outlives the erasure of its source's
// owner, so it gets neither the source's folders nor its metadata, which may name that owner.
const copiesFolder = "copies"

// Copier returns the service of COPY FILE. It is for the engine's own use.
func (f *Files) Copier() wiring.FileCopier { return copier{f} }

// copier downloads a file as one owner, and streams it into an upload of another.
type copier struct{ files *Files }

// Stage implements wiring.FileCopier.
func (c copier) Stage(
	ctx context.Context, from, to session.Identity, ns ident.NamespaceID, file string,
) (wiring.StagedFile, error) {
	source, content, err := c.open(ctx, from, ns, file)
	if err != nil {
		return wiring.StagedFile{}, err
	}
	r := &readErrors{Reader: content.Verified()}
	staged, err := c.files.attach(ctx, to, Ref{Namespace: ns, Path: copiesFolder}, source.Name,
		source.Type, source.Size, r, "")
	if err != nil && r.err != nil && !errors.Is(r.err, io.EOF) {
		return wiring.StagedFile{}, c.explainReadError(ctx, from, ns, &source, r.err)
	}
	if err != nil {
		return wiring.StagedFile{}, err
	}
	plan := func() (string, []value.Value, []command.Write, error) {
		t, err := c.files.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
		if err == nil { // the draft of a dropped group would be reported as expired
			err = c.files.Exec.MayUse(to, t, true)
		}
		if err != nil {
			return "", nil, nil, err
		}
		row, beside, err := staged.Plan(false)
		return row.SQL, row.Params, beside, err
	}
	return wiring.StagedFile{ID: staged.ID, Plan: plan, Release: staged.Release,
		Committed: staged.Committed}, nil
}

// open is OpenByID, with an error that names the owner of a missing file.
func (c copier) open(ctx context.Context, id session.Identity, ns ident.NamespaceID, file string) (
	File, *Reader, error,
) {
	found, content, err := c.files.OpenByID(ctx, id, ns, file)
	if fault.Is(err, fault.FileNotFound) {
		err = fault.New(fault.FileNotFound, "no file of %s has the id %q in namespace %s; check "+
			"the id and its owner", detail.Owner(id.Owner()), fault.Excerpt(file, maxExcerpt), ns)
	}
	return found, content, err
}

// explainReadError keeps a source that was removed during the copy from being reported as damaged.
func (c copier) explainReadError(
	ctx context.Context, from session.Identity, ns ident.NamespaceID, source *File, failure error,
) error {
	now, _, err := c.open(ctx, from, ns, source.ID)
	switch {
	case err != nil:
		return err
	case now.Sum != source.Sum:
		return fault.New(fault.TransactionConflict,
			"file %s was replaced while it was being copied; run the statement again", source.ID)
	}
	return failure
}

// Resend implements wiring.FileCopier.
func (c copier) Resend(
	ctx context.Context, owner ident.UserID, ns ident.NamespaceID, file string,
) error {
	if c.files.Tier.Peers == nil {
		return nil
	}
	found, err := c.files.row(ctx, asOwner(owner), ns, "id = $1", file)
	if found == nil || err != nil { // the file may have been deleted since
		return err
	}
	return c.files.ResendAttached(ctx, owner, []string{found.Sum})
}
