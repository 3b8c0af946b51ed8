package owner

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/internal/text/filelabel"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// fileImport loads the files of an archive.
type fileImport struct {
	*Owners
	from  *ownerdata.Import
	files []importedFile
}

// importedFile is a file of the archive.
type importedFile struct {
	*ContentOf
	existing *files.File // the owner's file at the same path, nil for none
}

func (f *importedFile) ref() files.Ref { return files.Ref{Namespace: f.Namespace, Path: f.Path} }

// unchanged reports whether the owner already has the file as it is in the archive.
func (f *importedFile) unchanged() bool {
	return f.existing != nil && f.existing.Sum == f.Sum && f.existing.Type == f.Type &&
		(f.Metadata == nil || bytes.Equal(compact(f.existing.Metadata), compact(f.Metadata)))
}

// compact returns a JSON document without the white space and escapes that a manifest changes.
func compact(doc json.RawMessage) json.RawMessage {
	if out, err := json.Marshal(doc); err == nil && doc != nil {
		return out
	}
	return doc
}

// Import implements ownerdata.Store.
func (s fileStore) Import(ctx context.Context, from *ownerdata.Import) ([]ownerdata.Step, error) {
	m := &fileImport{Owners: s.Owners, from: from}
	paths := make(map[files.Ref]bool)
	listed := manifestOf(from.Manifest).Files
	for i := range listed {
		f := importedFile{ContentOf: &listed[i]}
		id := ownerdata.FileID{Namespace: f.Namespace, ID: f.ID}
		if paths[f.ref()] || from.FileIDs[id] != "" {
			return nil, ownerdata.Invalid("it lists the file %.100q twice", f.Path)
		}
		paths[f.ref()] = true
		t, err := s.filesTable(f.Namespace)
		if err == nil && t != nil {
			f.existing, err = s.Files.Stat(ctx, from.Owner, f.ref())
		}
		if err != nil {
			return nil, err
		}
		if from.FileIDs[id] = f.ID; f.existing != nil {
			from.FileIDs[id] = f.existing.ID
		}
		m.files = append(m.files, f)
	}
	nothing := func(context.Context) error { return nil }
	return []ownerdata.Step{
		{Phase: ownerdata.AddFiles, Check: m.check, Apply: m.add, Undo: m.remove},
		{Phase: ownerdata.Overwrite, Check: nothing, Apply: m.overwrite, Undo: m.checkNotOverwritten},
	}, nil
}

// filesTable returns the table of a namespace's files, or nil if it has not been created yet.
func (o *Owners) filesTable(ns ident.NamespaceID) (*ddl.Table, error) {
	t, err := o.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
	switch {
	case fault.Is(err, fault.TableNotFound):
		return nil, nil //nolint:nilnil // the first file creates it
	case err != nil:
		return nil, err
	case !t.ListsFiles():
		return nil, fault.New(fault.Unsupported, "namespace %s has its own table %s, so it can't hold "+
			"the export's files; rename the table", ns, ddl.FilesTable)
	}
	return t, nil
}

// hasFile reports whether an owner has a file with an id.
func (o *Owners) hasFile(ctx context.Context, owner ident.UserID, id ownerdata.FileID) (
	bool, error,
) {
	t, err := o.filesTable(id.Namespace)
	if t == nil || err != nil {
		return false, err
	}
	found, err := o.query(ctx, owner, "SELECT 1 FROM "+nameOf(t)+" WHERE id = $1", text(id.ID))
	return len(found.Rows) > 0, err
}

func (m *fileImport) check(ctx context.Context) error {
	var largest, total int64
	counted := make(map[string]bool) // equal contents are stored once
	for _, f := range m.files {
		if err := m.checkContent(f.ContentOf); err != nil {
			return err
		}
		if f.unchanged() {
			continue
		}
		if len(f.Type) > filelabel.MaxBytes && !m.from.LongKeys {
			return fault.New(fault.InvalidParameter, "the content type of %.100q is longer than %d "+
				"bytes; ask a dba to run the import", f.Path, filelabel.MaxBytes)
		}
		if largest = max(largest, f.Size); !counted[f.Sum] {
			counted[f.Sum], total = true, total+f.Size
		}
		if f.existing != nil {
			continue
		}
		m.from.Growth.Files++
		m.from.Growth.Rows++
		taken, err := m.hasFile(ctx, m.from.Owner, ownerdata.FileID{Namespace: f.Namespace, ID: f.ID})
		if err != nil {
			return err
		}
		if taken {
			return fault.New(fault.DuplicateKey, "id %.100q of the exported file %.100q is "+
				"already used by another file; delete that file, or import as another user",
				f.ID, f.Path)
		}
	}
	if total == 0 {
		return nil
	}
	return m.Files.CheckImport(ctx, m.from.Owner, largest, total)
}

// checkContent compares a file's entry with the manifest.
func (m *fileImport) checkContent(f *ContentOf) error {
	content, err := m.from.Archive.Open(f.Entry)
	if err != nil {
		return err
	}
	if content.Size() != f.Size {
		return ownerdata.Invalid("%.200s has %d bytes, but the manifest lists %d", f.Entry,
			content.Size(), f.Size)
	}
	if err := files.CheckPath(f.Path); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != f.Sum {
		return fault.New(fault.Corruption, "the file %.100q is damaged in the export; download it again",
			f.Path)
	}
	return nil
}

// put stores a file, unless the owner has changed the one at its path since the import was planned.
func (m *fileImport) put(ctx context.Context, f *importedFile) error {
	content, err := m.from.Archive.Open(f.Entry)
	if err != nil {
		return err
	}
	sent := files.Sent{Ref: f.ref(), Type: f.Type, Metadata: compact(f.Metadata), Keep: f.ID,
		IfNone: f.existing == nil}
	if f.existing != nil {
		sent.IfSum = f.existing.Sum
	}
	if _, err := m.Files.Put(ctx, importer(m.from), sent, f.Size, content); err != nil {
		return err
	}
	return m.from.Progress(0, 0, 1)
}

func (m *fileImport) add(ctx context.Context) (err error) {
	for _, f := range m.files {
		switch {
		case f.existing == nil:
			err = m.put(ctx, &f)
		case f.unchanged():
			err = m.from.Progress(0, 0, 1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// remove deletes the files that the import has created.
func (m *fileImport) remove(ctx context.Context) (err error) {
	for _, f := range m.files {
		t, failed := m.filesTable(f.Namespace)
		var now *files.File
		if t != nil {
			now, failed = m.Files.Stat(ctx, m.from.Owner, f.ref())
		}
		if now != nil && now.Sum == f.Sum && (f.ID == "" || now.ID == f.ID) &&
			!now.Created.Before(m.from.BeganAt) {
			_, failed = m.query(ctx, m.from.Owner, "DELETE FROM "+nameOf(t)+" WHERE id = $1", text(now.ID))
		}
		err = errors.Join(err, failed)
	}
	return err
}

// notRevertedError is the error of an import that could not restore the files it had overwritten.
type notRevertedError struct{ error }

func (e notRevertedError) Unwrap() error { return e.error }

// overwrite replaces the files that differ from the archive's, all or none. It reverts them itself,
// even when ctx has ended, because only this attempt knows their previous state.
func (m *fileImport) overwrite(ctx context.Context) error {
	defer m.Files.Hold()()
	for i, f := range m.files {
		if f.existing == nil || f.unchanged() {
			continue
		}
		if err := m.put(ctx, &f); err != nil {
			if undo := m.revert(context.WithoutCancel(ctx), m.files[:i+1]); undo != nil {
				return notRevertedError{partlyImported(err, undo)}
			}
			return err
		}
	}
	return nil
}

func (m *fileImport) revert(ctx context.Context, list []importedFile) (err error) {
	for _, f := range list {
		if f.existing == nil || f.unchanged() {
			continue
		}
		now, failed := m.Files.Stat(ctx, m.from.Owner, f.ref())
		if now != nil && now.ID == f.existing.ID && now.Sum == f.Sum {
			failed = m.Files.Revert(ctx, m.from.Owner, f.Namespace, f.existing)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// checkNotOverwritten returns an error if a file was overwritten by an attempt that crashed. Its
// previous state is lost, so the import can't be undone.
func (m *fileImport) checkNotOverwritten(context.Context) error {
	for _, f := range m.files {
		if began := m.from.BeganAt; f.unchanged() && f.existing.Created.Before(began) &&
			!f.existing.Updated.Before(began) {
			return fmt.Errorf("the file %.100q was replaced before a restart", f.Path)
		}
	}
	return nil
}
