package backup

import (
	"context"
	"fmt"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// createFileTables creates the tables of files that the owner's files need. The server creates such
// a table on first use, so a namespace that was dropped and created again may have none.
func (r *rollback) createFileTables(ctx context.Context) error {
	cat := r.Catalog.Snapshot()
	for _, t := range r.fill.tables {
		_, ok := cat.Namespace(t.was.Namespace)
		if !ok || !t.was.ListsFiles() || liveTable(cat, t.was) != nil {
			continue
		}
		has := false
		err := r.fill.inShard(t, r.shard, func(in filledShard) (err error) {
			has, err = r.hasRows(in.view, t.is)
			return err
		})
		if has && err == nil {
			err = r.Run(ctx, session.Identity{Caller: names.RootUser, Role: ident.RoleDBA},
				exec.Request{SQL: ddl.CreateFiles(t.was.Namespace)}, func(res *exec.Result) error {
					_, err := res.Whole(ctx)
					return err
				})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// provideContent makes sure that the owner has an intact content for a file of the backup, and sets
// the row's storage to the one that has it. It returns false if the content was replaced before a
// backup had it, so that the file must be left out.
func (r *rollback) provideContent(
	ctx context.Context, t *ddl.Table, vals []value.Value,
) (bool, error) {
	text := vals[t.Column(ddl.FileSum)].Str()
	sum, err := parseSum(text)
	if err != nil {
		return false, err
	}
	contents := catalog.KeptContents.Of(r.Owner)
	var content files.Content
	seq, err := r.onShard(ctx, r.shard).Get(contents, text, &content)
	switch {
	case err != nil:
	case seq == 0:
		r.staged = append(r.staged, text)
		var found bool
		if found, err = r.fill.storeContent(ctx, t, r.Owner, text); err == nil && !found {
			r.lostFiles[string(t.Namespace)+":"+vals[t.Column(ddl.FilePath)].Text()] = true
			return false, nil
		}
	case !r.intact[text]:
		var ok bool
		if ok, err = hasSum(r.Files.Read(ctx, files.Kept{Content: content}), sum); err == nil && !ok {
			r.notef("the content of file %s was lost or damaged", vals[t.Column(ddl.FilePath)].Text())
			err = r.Files.Repair(ctx, t, r.Owner, text,
				func() (io.Reader, error) { return r.fill.file(ctx, sum) })
		}
	}
	if err == nil {
		_, err = r.onShard(ctx, r.shard).Get(contents, text, &content)
	}
	if err != nil {
		return false, fault.Wrap(fault.CodeOf(err), err, "restore the content of file %s in namespace %s",
			vals[t.Column(ddl.FilePath)].Text(), t.Namespace)
	}
	r.intact[text] = true
	vals[t.Column(ddl.FileStorage)] = value.NewText(string(content.Storage))
	return true, nil
}

// releaseContents lets the sweep remove the contents that a failed restore has stored, unless a row
// uses them.
func (r *rollback) releaseContents(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTimeout)
	defer cancel()
	for _, sum := range r.staged {
		err := r.onShard(ctx, r.shard).Put(ctx, catalog.KeptUploads.Of(r.Owner),
			commit.LoosePrefix+r.Gen.ULID(), commit.Loose{Sum: sum}, 0)
		if err != nil {
			return err
		}
	}
	return nil
}

// addFileNotes adds the documents that a statement would write with a change; see core/commit.
func (b *commandBuilder) addFileNotes(c *rowChange, returns bool) error {
	t, uploads := c.table, catalog.KeptUploads.Of(b.Owner)
	if c.next != nil {
		for i, id := range c.next.vals {
			if t.Columns[i].Type.File && !id.IsNull() {
				if err := b.putDocument(uploads, commit.HeldPrefix+id.Str(), struct{}{}); err != nil {
					return err
				}
			}
		}
	}
	if !t.ListsFiles() {
		return nil
	}
	if c.next != nil {
		if err := b.useContent(c.next.vals[t.Column(ddl.FileSum)].Str()); err != nil {
			return err
		}
	}
	if c.old == nil {
		return nil
	}
	id, sum := c.old.vals[t.Column(ddl.FileID)].Str(), c.old.vals[t.Column(ddl.FileSum)]
	if c.next == nil && !returns {
		if err := b.deleteDocument(uploads, commit.HeldPrefix+id); err != nil {
			return err
		}
	}
	note := commit.Loose{Upload: id}
	if !sum.IsNull() {
		note = commit.Loose{Sum: sum.Str()}
	}
	return b.putDocument(uploads, fmt.Sprintf("%s%s %s", commit.LoosePrefix, id, c.old.seq), note)
}

// useContent changes the document of a content, so that the command conflicts with a sweep that has
// just found it unused.
func (b *commandBuilder) useContent(sum string) error {
	contents := catalog.KeptContents.Of(b.Owner)
	var content files.Content
	seq, err := b.onShard(b.ctx, b.shard).Get(contents, sum, &content)
	if err != nil {
		return err
	}
	if seq == 0 {
		return fault.New(fault.TransactionConflict,
			"the content of a file was deleted as unused during the restore; run the restore again")
	}
	content.Uses++
	w, err := contents.Put(sum, content, seq)
	if err == nil {
		b.addDocument(sum, w)
	}
	return err
}

func (b *commandBuilder) putDocument(k *catalog.Kept, name string, doc any) error {
	seq, err := b.onShard(b.ctx, b.shard).Get(k, name, new(struct{}))
	if err != nil {
		return err
	}
	w, err := k.Put(name, doc, seq)
	if err == nil {
		b.addDocument(name, w)
	}
	return err
}

func (b *commandBuilder) deleteDocument(k *catalog.Kept, name string) error {
	seq, err := b.onShard(b.ctx, b.shard).Get(k, name, new(struct{}))
	if err == nil && seq > 0 {
		b.addDocument(name, k.Delete(name, seq))
	}
	return err
}

// addDocument adds the write of a document, unless the command has one for it.
func (b *commandBuilder) addDocument(name string, w writeset.Write) {
	if !b.documents[name] {
		b.documents[name] = true
		b.append(system.Planned([]writeset.Write{w})...)
	}
}
